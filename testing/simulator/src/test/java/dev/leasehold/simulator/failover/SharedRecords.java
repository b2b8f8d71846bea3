// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * The records of the guests as one daemon reaches them, in place of a {@link GuestStore}. Each call
 * goes over the host's path to the lease store. So it may hang, land long after other hosts have
 * written, fail, or fail and take effect all the same.
 */
final class SharedRecords implements GuestRecords {
  /** The replacement of a file writes it, flushes it, renames it, and flushes its directory. */
  private static final int WRITES_OF_RECORD = 4;

  /** The record that a write has replaced, which the caches of other hosts may still have. */
  private record Replaced(Optional<RecordWithArchive> before, FailoverHost writer, long at) {}

  /** The records on the storage. */
  static final class Content {
    private final SortedMap<UUID, RecordWithArchive> guests = new TreeMap<>();
    private final Set<UUID> withdrawn = new HashSet<>();
    private final Set<UUID> damaged = new HashSet<>();
    private final Map<String, Policy> policies = new TreeMap<>();
    private final Map<String, Offer> offers = new TreeMap<>();
    private final Set<UUID> setBack = new HashSet<>();
    private final Map<UUID, Replaced> replaced = new HashMap<>();

    /** Returns the file of a guest as a host with the key reads it. */
    Optional<RecordWithArchive> kept(UUID guest) {
      return Optional.ofNullable(guests.get(guest))
          .filter(_ -> !damaged.contains(guest))
          .map(
              it ->
                  withdrawn.contains(guest)
                      ? new RecordWithArchive(it.record().withdrawn(), it.archive())
                      : it);
    }

    void put(RecordWithArchive kept) {
      UUID guest = kept.record().uuid();
      guests.put(guest, kept);
      withdrawn.remove(guest);
      damaged.remove(guest);
    }

    void remove(UUID guest) {
      guests.remove(guest);
    }

    void damage(UUID guest) {
      damaged.add(guest);
    }

    Policy policy(String what) {
      return policies.getOrDefault(what, Policy.DEFAULT);
    }

    Home.MovePolicies policiesOfMove(GuestRecord before) {
      return new Home.MovePolicies(
          policy(before.uuid().toString()), policy(before.run().machine()));
    }

    String homeOf(GuestRecord record) {
      return Home.nameOf(record, policy(record.uuid().toString()));
    }

    /** Changes a policy, as a command does. */
    void change(String what, UnaryOperator<Policy> change) {
      policies.put(what, change.apply(policy(what)));
    }

    /** Whether a write has ever replaced a record of the guest that its writer had not seen. */
    boolean wasSetBack(UUID guest) {
      return setBack.contains(guest);
    }
  }

  private final World world;
  private final FailoverHost host;
  private final SimStorage storage;
  private final Content content;
  private final BooleanSupplier hasDaemonEnded;

  /** For how long this host uses a listing again, as if no writer had set the change mark. */
  private final long staleFor;

  /** The record of each guest that this daemon has read or written last. */
  private final Map<UUID, Optional<GuestRecord>> seen = new HashMap<>();

  private List<GuestRecord> listed = List.of();
  private long listedUntil;

  SharedRecords(
      World world,
      FailoverHost host,
      SimStorage storage,
      Dice dice,
      BooleanSupplier hasDaemonEnded) {
    this.world = world;
    this.host = host;
    this.storage = storage;
    this.content = world.records();
    this.hasDaemonEnded = hasDaemonEnded;
    this.staleFor = world.driver().staleListings(dice) * World.SECOND;
  }

  private <T> T call(Supplier<T> effect) throws IOException {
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

  /** On slow storage, waits for the further reads and writes that the real store makes. */
  private void awaitIo(int reads, int writes) {
    long nanos = world.faults().slowness(reads, false) + world.faults().slowness(writes, true);
    if (nanos > 0) {
      world.scheduler().waitUntil(world.scheduler().now() + nanos);
    }
  }

  private <T> T callWithKey(Supplier<T> effect) throws IOException {
    List<String> _ = keyIds();
    return call(effect);
  }

  @Override
  public List<String> keyIds() throws ClusterKeyException {
    if (host.traits().contains(FailoverHost.Trait.NO_KEY)) {
      throw new ClusterKeyException("this host has no cluster key");
    }
    return List.of("key");
  }

  @Override
  public List<GuestRecord> records() throws IOException {
    long now = world.scheduler().now();
    if (now >= listedUntil) {
      listedUntil = now + staleFor; // before the listing, so that a change during it is not lost
      List<GuestRecord> before = listed;
      try {
        listed =
            callWithKey(
                () ->
                    content.guests.keySet().stream()
                        .flatMap(it -> content.kept(it).stream())
                        .map(RecordWithArchive::record)
                        .toList());
      } catch (IOException e) {
        listedUntil = 0;
        throw e;
      }
      awaitIo(1 + (int) listed.stream().filter(it -> !before.contains(it)).count(), 0);
    }
    return listed;
  }

  @Override
  public Optional<RecordWithArchive> kept(UUID guest) throws IOException {
    if (host.traits().contains(FailoverHost.Trait.SLOW_READS)) {
      world.scheduler().waitUntil(world.scheduler().now() + 8 * World.SECOND);
    }
    if (world.guest(guest).has(Vm.Trait.UNREADABLE_RECORD)) {
      throw new IOException("its record cannot be read");
    }
    Optional<RecordWithArchive> stored = callWithKey(() -> throughCache(guest));
    seen.put(guest, stored.map(RecordWithArchive::record));
    if (stored.map(RecordWithArchive::record).filter(listed::contains).isEmpty()) {
      listedUntil = 0;
    }
    return stored;
  }

  private Optional<RecordWithArchive> throughCache(UUID guest) {
    return Optional.ofNullable(content.replaced.get(guest))
        .filter(_ -> host.traits().contains(FailoverHost.Trait.CACHED_READS))
        .filter(it -> !it.writer().equals(host) && world.scheduler().now() - it.at() < World.SECOND)
        .map(Replaced::before)
        .orElseGet(() -> content.kept(guest));
  }

  @Override
  public Optional<GuestRecord> record(UUID guest) throws IOException {
    return kept(guest).map(RecordWithArchive::record);
  }

  /** Replaces a record, whatever it has become since the writer read it. */
  @Override
  public void keep(GuestRecord record, GuestArchive archive) throws IOException {
    Vm guest = world.guest(record.uuid());
    if (guest.has(Vm.Trait.UNWRITABLE_RECORD)) {
      throw new IOException("the storage has failed");
    }
    Optional<GuestRecord> read = seen.getOrDefault(record.uuid(), Optional.empty());
    guest.checkHome(read, record);
    long delay = world.driver().delayOfWrite(host, guest);
    if (delay > 0) {
      world.scheduler().waitUntil(world.scheduler().now() + delay);
    }
    awaitIo(0, WRITES_OF_RECORD - 1);
    listedUntil = 0;
    boolean _ =
        callWithKey(
            () -> {
              host.log("record " + brief(record));
              if (!read.equals(content.kept(record.uuid()).map(RecordWithArchive::record))) {
                content.setBack.add(record.uuid());
                world.count("write over an unseen record");
              }
              content.replaced.put(
                  record.uuid(),
                  new Replaced(content.kept(record.uuid()), host, world.scheduler().now()));
              content.put(new RecordWithArchive(record, archive));
              guest.isRecordedWith(SimArchive.of(archive, world).firmware());
              return true;
            });
    seen.put(record.uuid(), Optional.of(record));
    awaitIo(1, 1);
    listedUntil = 0;
  }

  @Override
  public void withdraw(UUID guest) throws IOException {
    boolean _ = call(() -> content.guests.containsKey(guest) && content.withdrawn.add(guest));
    listedUntil = 0;
  }

  @Override
  public void remove(UUID guest) throws IOException {
    boolean _ = call(() -> content.guests.remove(guest) != null);
    world.guest(guest).losesRecord();
    listedUntil = 0;
  }

  @Override
  public boolean hasFile(UUID guest) throws IOException {
    return call(() -> content.guests.containsKey(guest));
  }

  @Override
  public boolean hasForeignKey(UUID guest) throws IOException {
    return keyIds().isEmpty();
  }

  @Override
  public Policy policy(String what) throws IOException {
    return callWithKey(() -> content.policy(what));
  }

  /** Takes no time. The delay of the write that follows stands for these reads, too. */
  @Override
  public Home.MovePolicies policiesOfMove(GuestRecord before) {
    return content.policiesOfMove(before);
  }

  @Override
  public Map<String, Policy> policies() throws IOException {
    return callWithKey(() -> new TreeMap<>(content.policies));
  }

  /** Publishes that this host has checked all guests that it knows, and has no veto. */
  void offer(Member me, MemoryCapacity room, List<Integer> agents) throws IOException {
    Optional<FailoverObstacle> doubt =
        Optional.of(FailoverObstacle.of("the bridge or interface br7 is missing").asDoubt())
            .filter(_ -> host.traits().contains(FailoverHost.Trait.DOUBTS));
    Verdicts verdicts =
        Verdicts.of(records().stream().map(it -> Verdicts.StartVerdict.on(it, doubt)).toList());
    Offer offer =
        new Offer(
            host.machine(),
            host.toString(),
            me,
            world.now(),
            room,
            host.traits().contains(FailoverHost.Trait.FENCE_COMMAND),
            verdicts,
            List.of(),
            Optional.empty(),
            agents);
    var _ = callWithKey(() -> Optional.ofNullable(content.offers.put(host.machine(), offer)));
  }

  @Override
  public List<Offer> offers() throws IOException {
    return callWithKey(() -> List.copyOf(content.offers.values()));
  }

  static String brief(GuestRecord record) {
    return "%s of %s pid %d, end %s, versions %s, tried %s, starter %s, firmware %s"
        .formatted(
            record.guest().name(),
            record.run().member(),
            record.run().pid(),
            record.run().end(),
            record.leases().stream().map(RecordedLease::lver).toList(),
            record.tried(),
            record.starter().map(Member::toString).orElse("none"),
            record
                .firmware()
                .map(it -> it.host() + " pid " + it.run().pid() + (it.isFinal() ? " final" : ""))
                .orElse("none"));
  }
}
