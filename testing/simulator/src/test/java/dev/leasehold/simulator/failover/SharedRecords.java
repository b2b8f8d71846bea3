// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.host.RememberedRefusals;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.GuestRecords.RecordsAndPolicies;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.Requests;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The real {@link GuestStore} of one daemon, with the checks and the faults that concern whole
 * records. Each access to a file goes over the host's path to the lease store. So it may hang,
 * fail, fail and take effect all the same, or land long after its host has died.
 */
final class SharedRecords implements GuestRecords {
  /** The replacement of a file writes it, flushes it, renames it, and flushes its directory. */
  private static final int WRITES_OF_RECORD = 4;

  private final World world;
  private final FailoverHost host;
  private final SimStorage storage;
  private final BooleanSupplier hasDaemonEnded;
  private final GuestStore store;

  SharedRecords(
      World world,
      SimDaemon daemon,
      SimStorage storage,
      Dice dice,
      BooleanSupplier hasDaemonEnded) {
    this.world = world;
    this.host = daemon.host();
    this.storage = storage;
    this.hasDaemonEnded = hasDaemonEnded;
    this.store =
        new GuestStore(
            new Path(),
            this::key,
            new LocalDisk.UntilEnd(host.seenRecords(), hasDaemonEnded),
            () -> Optional.of(Share.CLUSTER),
            world.records()::nextId);
    boolean losesMarks = world.driver().losesChangeMarks(dice);
    store.preparePolling(
        daemon.clock()::bootNanos,
        mark -> {
          if (!losesMarks) {
            daemon.spawn("mark", mark::run);
          }
        });
  }

  private ClusterKey key() throws ClusterKeyException {
    if (host.traits().contains(FailoverHost.Trait.NO_KEY)) {
      throw new ClusterKeyException("this host has no cluster key");
    }
    return Share.KEY;
  }

  /** The host's path to the files of the {@link Share}. */
  private final class Path implements Records {
    private SortedMap<String, Share.Content> files(String prefix) {
      return world.records().seenBy(host).subMap(prefix, prefix + Character.MAX_VALUE);
    }

    @Override
    public Optional<byte[]> read(String name) throws IOException {
      return call(() -> Optional.ofNullable(files(name).get(name)).map(Share.Content::bytes));
    }

    @Override
    public List<String> names(String prefix) throws IOException {
      return call(() -> List.copyOf(files(prefix).keySet()));
    }

    @Override
    public SortedMap<String, String> stamps(String prefix) throws IOException {
      return call(() -> {
        SortedMap<String, String> stamps = new TreeMap<>();
        files(prefix).forEach((name, content) -> stamps.put(name, content.stamp()));
        return stamps;
      });
    }

    @Override
    public void replace(String name, byte[] content) throws IOException {
      long slowness = world.faults().slowness(WRITES_OF_RECORD, true);
      if (slowness > 0) {
        world.scheduler().waitUntil(world.scheduler().now() + slowness);
      }
      change(name, Optional.of(content));
    }

    @Override
    public void remove(String name) throws IOException {
      if (host.traits().contains(FailoverHost.Trait.HANGING_REMOVALS)
          && files(name).containsKey(name)) {
        world.scheduler().waitUntil(world.scheduler().now() + 60 * World.SECOND);
        throw new IOException("the guard is in use");
      }
      change(name, Optional.empty());
    }

    private void change(String name, Optional<byte[]> content) throws IOException {
      Runnable landing = () -> world.records().lands(host, name, content);
      Optional<World.LateWrite> late =
          Share.guestOf(name).flatMap(guest -> world.driver().lateWrite(host, world.guest(guest)));
      boolean _ =
          call(() -> {
            late.ifPresentOrElse(it -> world.scheduler().after(it.delay(), landing), landing);
            return true;
          });
      if (late.filter(World.LateWrite::isGivenUp).isPresent()) {
        throw new IOException("the storage has not answered");
      }
      late.ifPresent(it -> world.scheduler().waitUntil(world.scheduler().now() + it.delay() + 1));
    }

    @Override
    public boolean rename(String from, String to) {
      throw new UnsupportedOperationException("only a change of the key renames a file");
    }

    @Override
    public String describe(String name) {
      return name;
    }

    private <T> T call(Supplier<T> effect) throws IOException {
      while (host.traits().contains(FailoverHost.Trait.HANGING_RECORDS)) {
        world.scheduler().waitUntil(world.scheduler().now() + World.SECOND);
      }
      if (hasDaemonEnded.getAsBoolean()) {
        throw new IOException("the daemon has ended");
      }
      List<T> result = new ArrayList<>();
      try {
        storage.callWithoutDeadline("records", () -> result.add(effect.get()));
      } catch (StorageException e) {
        throw new IOException("the storage has failed", e);
      }
      return result.getFirst();
    }
  }

  private void beforeRead(UUID guest) throws IOException {
    if (host.traits().contains(FailoverHost.Trait.SLOW_READS)) {
      world.scheduler().waitUntil(world.scheduler().now() + 8 * World.SECOND);
    }
    if (world.guest(guest).has(Vm.Trait.UNREADABLE_RECORD)) {
      throw new IOException("its record cannot be read");
    }
  }

  private void beforeWrite(Optional<GuestRecord> read, GuestRecord next) throws IOException {
    Vm guest = world.guest(next.uuid());
    if (guest.has(Vm.Trait.UNWRITABLE_RECORD)) {
      throw new IOException("the storage has failed");
    }
    guest.checkHome(read, next);
    guest.isRecordedAs(next);
    if (next.run().end() == GuestRecord.End.ON_PURPOSE
        && guest.isDown()
        && Stream.of(Request.Kind.STOP, Request.Kind.FORGET, Request.Kind.FETCH, Request.Kind.START)
            .anyMatch(it -> world.commands().isOpen(it, guest, host))) {
      guest.isTakenInHand();
    }
  }

  @Override
  public Optional<RecordWithArchive> kept(UUID guest) throws IOException {
    beforeRead(guest);
    return store.kept(guest);
  }

  @Override
  public Optional<GuestRecord> record(UUID guest) throws IOException {
    beforeRead(guest);
    return store.record(guest);
  }

  @Override
  public boolean recordRun(Optional<GuestRecord> read, GuestRecord next, GuestArchive archive)
      throws IOException {
    beforeWrite(read, next);
    return store.recordRun(read, next, archive);
  }

  @Override
  public boolean amend(GuestRecord read, GuestRecord next, GuestArchive archive)
      throws IOException {
    beforeWrite(Optional.of(read), next);
    if (next.isForgotten() && !read.isForgotten()) {
      world.guest(next.uuid()).isForgotten();
    }
    if (next.run().isArrival() && !read.run().isArrival()) {
      world.count(
          "arrival: recorded "
              + (host.machine().equals(next.run().machine()) ? "by its host" : "by another host"));
    }
    return store.amend(read, next, archive);
  }

  @Override
  public boolean recordDefinition(GuestRecord first, GuestArchive archive) throws IOException {
    beforeWrite(Optional.empty(), first);
    boolean isWritten = store.recordDefinition(first, archive);
    world.count("definition: " + (isWritten ? "recorded" : "declined"));
    return isWritten;
  }

  @Override
  public void remove(UUID guest) throws IOException {
    world.guest(guest).losesRecord();
    store.remove(guest);
  }

  @Override
  public void announceArrival(UUID guest, GuestRecord.Run arrival) throws IOException {
    store.announceArrival(guest, arrival);
  }

  @Override
  public List<GuestRecord.Run> arrivals(UUID guest) throws IOException {
    return store.arrivals(guest);
  }

  @Override
  public void tidy(String machine) throws IOException {
    store.tidy(machine);
  }

  @Override
  public void withdraw(UUID guest) throws IOException {
    store.withdraw(guest);
  }

  @Override
  public List<String> keyIds() throws ClusterKeyException {
    return store.keyIds();
  }

  @Override
  public List<GuestRecord> records() throws IOException {
    return store.records();
  }

  @Override
  public RecordsAndPolicies recordsAndPolicies() throws IOException {
    return store.recordsAndPolicies();
  }

  @Override
  public boolean hasFile(UUID guest) throws IOException {
    return store.hasFile(guest);
  }

  @Override
  public boolean hasForeignKey(UUID guest) throws IOException {
    return store.hasForeignKey(guest);
  }

  @Override
  public Policy policy(String what) throws IOException {
    return store.policy(what);
  }

  @Override
  public Map<String, Policy> policies() throws IOException {
    return store.policies();
  }

  Requests requests() {
    return store.requests();
  }

  /** Publishes that this host has checked all guests that it knows, and has no veto. */
  void offer(
      Member me,
      MemoryCapacity room,
      List<Integer> agents,
      Bulletin bulletin,
      RememberedRefusals refusals)
      throws IOException {
    Optional<FailoverObstacle> doubt =
        Optional.of(FailoverObstacle.of("the bridge or interface br7 is missing").asDoubt())
            .filter(_ -> host.traits().contains(FailoverHost.Trait.DOUBTS));
    List<Verdicts.StartVerdict> found = new ArrayList<>();
    for (GuestRecord guest : records()) {
      Optional<FailoverObstacle> obstacle = doubt;
      if (guest.run().machine().equals(host.machine())) {
        refusals.noteOwnRun(guest);
      } else if (host.refusals().read(guest.uuid().toString()).isPresent()) {
        obstacle = store.kept(guest.uuid()).flatMap(it -> refusals.orRefusal(doubt, it));
      }
      found.add(Verdicts.StartVerdict.on(guest, obstacle));
    }
    Verdicts verdicts = Verdicts.of(found);
    Offer offer =
        new Offer(
            host.machine(),
            host.toString(),
            me,
            host.now(),
            room,
            host.traits().contains(FailoverHost.Trait.FENCE_COMMAND),
            verdicts,
            List.of(),
            Optional.empty(),
            agents,
            bulletin);
    store.offer(offer);
  }

  @Override
  public List<Offer> offers() throws IOException {
    return store.offers();
  }

  static String brief(GuestRecord record) {
    return "%s of %s pid %d, end %s, versions %s, tried %s, starter %s, firmware %s, wish %s"
        .formatted(
            record.guest().name(),
            record.run().member(),
            record.run().pid(),
            record.run().end() + (record.run().isArrival() ? " of an arrival" : ""),
            record.leases().stream().map(RecordedLease::lver).toList(),
            record.hasRestartAttempt(),
            record.starter().map(Member::toString).orElse("none"),
            record
                .firmware()
                .map(it -> it.host() + " pid " + it.run().pid() + (it.isFinal() ? " final" : ""))
                .orElse("none"),
            record.wish().map(Object::toString).orElse("none"));
  }
}
