// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.JoinOptions.OnLoss;
import dev.leasehold.engine.Lease;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LeaseRefusedException;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/**
 * One host of the verification. It contends for a lease, writes a heartbeat sector, and watches the
 * sectors of all other hosts.
 */
final class Participant implements AutoCloseable {
  private static final int MAX_PAUSE_MILLIS = 10;
  private static final double MAX_DRIFT = 0.01;
  private static final Duration PROOF_TIMEOUT = Duration.ofSeconds(30);

  private final RendezvousDirectory session;
  private final Results results;
  private final LeaseManager manager;
  private final Duration ioTimeout;
  private final Random random = new Random();
  private final Map<Long, Seen> seen = new ConcurrentHashMap<>();
  private final long hostId;
  private volatile long sections;
  private volatile Optional<SectionLog> proof = Optional.empty();

  /** The last stamp of a host, and how often its stamp was seen to change. */
  private record Seen(Stamp last, long changes, ClockRate clock) {}

  /** Joins the lockspace, which takes two io timeouts. */
  Participant(RendezvousDirectory session, int ioTimeout, Results results) throws Failure {
    this.session = session;
    this.results = results;
    this.ioTimeout = Duration.ofSeconds(ioTimeout);
    Name name = Name.ofOwner(UUID.randomUUID() + "." + HostName.current());
    this.manager = HostPorts.engine(EngineConfig.of(name).withIoTimeout(ioTimeout));
    boolean joined = false;
    try {
      session.make(manager);
      JoinOptions how = JoinOptions.DEFAULT.withOnLoss(OnLoss.TELL_THEN_KILL);
      String path = session.lockspace();
      LockspaceView view =
          manager
              .lockspaces()
              .addLockspace(RendezvousDirectory.LOCKSPACE, path, 0, AutoHostId.ANY, how);
      this.hostId = view.spec().hostId();
      joined = true;
    } catch (LeaseException e) {
      throw Faults.of(session.lockspace(), e);
    } finally {
      if (!joined) {
        manager.close();
      }
    }
  }

  long hostId() {
    return hostId;
  }

  /** How many critical sections this participant has seen. */
  long sections() {
    return sections;
  }

  /** The log of all critical sections, as it was read once more at the end; empty before that. */
  Optional<SectionLog> proof() {
    return proof;
  }

  /** Starts the threads for the heartbeat and for the lease. */
  void start() {
    results.start(this::runHeartbeat);
    results.start(this::contend);
  }

  /** Keeps writing this host's sector, and reads all sectors through a second open file. */
  private void runHeartbeat() throws UnsafeStorageException, InterruptedException {
    int place = (int) (hostId % RendezvousDirectory.SLOTS);
    try (StampFile writer = session.open(RendezvousDirectory.SectorFile.BOARD, results);
        StampFile reader = session.open(RendezvousDirectory.SectorFile.BOARD, results)) {
      for (long number = 1; !results.isOver(); number++) {
        Stamp stamp = new Stamp(Stamp.ALIVE, number, hostId, sections, System.nanoTime());
        writer.write(place, stamp);
        Stamp[] found = reader.read(0, RendezvousDirectory.SLOTS);
        observe(found, System.nanoTime());
        if (!found[place].equals(stamp)) {
          throw new UnsafeStorageException(
              Check.VISIBILITY,
              "number %d was written, and a read that began after it found number %d"
                  .formatted(number, found[place].number()));
        }
        Thread.sleep(random.nextInt(MAX_PAUSE_MILLIS));
      }
    }
  }

  /** The number of hosts whose sectors were seen to change, including this one. */
  int hosts() {
    return (int) seen.values().stream().filter(host -> host.changes() > 1).count();
  }

  /**
   * Checks and records the stamps that one read has found in all sectors.
   *
   * @param at the time after that read, in nanoseconds of this host's clock
   */
  private void observe(Stamp[] sectors, long at) throws UnsafeStorageException {
    for (Stamp stamp : sectors) {
      if (stamp.equals(Stamp.TORN)) {
        throw new UnsafeStorageException(
            Check.SECTOR_ATOMICITY, "a read found parts of two writes in one sector");
      } else if (!stamp.equals(Stamp.NONE)) {
        add(stamp, at);
      }
    }
  }

  private void add(Stamp stamp, long at) throws UnsafeStorageException {
    Seen host = seen.getOrDefault(stamp.owner(), new Seen(Stamp.NONE, 0, new ClockRate()));
    Stamp last = host.last();
    if (stamp.number() < last.number() && stamp.nanos() <= last.nanos()) {
      throw new UnsafeStorageException(
          Check.VISIBILITY,
          "host %d was seen at number %d, and later at %d"
              .formatted(stamp.owner(), last.number(), stamp.number()));
    }
    if (stamp.number() != last.number()) {
      host.clock().seen(stamp.nanos(), at);
      seen.put(stamp.owner(), new Seen(stamp, host.changes() + 1, host.clock()));
    }
  }

  /**
   * Compares the clocks of the other hosts with this host's clock.
   *
   * @param ours the host ids of this process
   */
  void compareClocks(Set<Long> ours) {
    List<String> rates = new ArrayList<>();
    // The delay until a stamp is seen varies with the speed of the storage.
    long slowest = results.writes.slowestNanos() + results.reads.slowestNanos();
    seen.forEach((hostId, host) -> {
      Optional<ClockRate.Rate> found = host.clock().rate();
      if (ours.contains(hostId) || found.isEmpty()) {
        return;
      }
      double drift = found.get().drift();
      double unsure = 2.0 * slowest / found.get().nanos() + 0.002;
      String rate =
          String.format(
              Locale.ROOT, "host id %d %+.2f %% (± %.2f)", hostId, drift * 100, unsure * 100);
      rates.add(rate);
      if (Math.abs(drift) > MAX_DRIFT + unsure) {
        results.failed(Check.CLOCKS, rate);
      }
    });
    if (rates.isEmpty()) {
      results.add(Check.CLOCKS, Results.Outcome.SKIPPED, "no other host took part");
    } else {
      results.ok(Check.CLOCKS, String.join(", ", rates));
    }
  }

  /**
   * Acquires the lease as often as possible. At the end it reads once more what all hosts have
   * written under the lease.
   */
  private void contend() throws UnsafeStorageException, InterruptedException {
    try (StampFile file = session.open(RendezvousDirectory.SectorFile.JOURNAL, results);
        LeaseSession holder = manager.session(HolderLabel.command("verify-storage"))) {
      SectionLog log = new SectionLog(file);
      while (!results.isOver() && !log.isFull()) {
        underLease(holder, lease -> log.section(hostId, lease.lver()));
        sections = log.sections();
        Thread.sleep(random.nextInt(MAX_PAUSE_MILLIS));
      }
      SectionLog all = new SectionLog(file);
      long limit = System.nanoTime() + PROOF_TIMEOUT.toNanos();
      while (!underLease(holder, _ -> all.readOn())) {
        if (System.nanoTime() > limit) {
          throw new UnsafeStorageException(
              Check.LEASES, "not acquired within " + PROOF_TIMEOUT.toSeconds() + " s at the end");
        }
        Thread.sleep(random.nextInt(MAX_PAUSE_MILLIS));
      }
      proof = Optional.of(all);
    } catch (LeaseException e) {
      throw new UnsafeStorageException(Check.LEASES, e.detail());
    }
  }

  /** A critical section, which only one host may be in at a time. */
  private interface Section {
    void run(Lease lease) throws UnsafeStorageException, InterruptedException;
  }

  /**
   * Runs a section under the lease.
   *
   * @return false if another host has the lease, or an I/O took too long; the latter calls for a
   *     larger io timeout, but makes no lease unsafe
   */
  private boolean underLease(LeaseSession holder, Section section)
      throws UnsafeStorageException, LeaseException, InterruptedException {
    long begin = System.nanoTime();
    Lease lease;
    try {
      lease = holder.acquire(request());
    } catch (LeaseRefusedException e) {
      boolean harmless =
          switch (e.code()) {
            case ACQUIRE_OWNED_RETRY, AIO_TIMEOUT -> true;
            // An I/O of the ballot is harmless if it was too late, but not if it failed.
            case DBLOCK_READ, DBLOCK_WRITE -> System.nanoTime() - begin >= ioTimeout.toNanos();
            default -> Faults.exitCode(e.code()) == ExitCode.LEASE_BUSY;
          };
      if (!harmless) {
        throw new UnsafeStorageException(Check.LEASES, e.detail());
      }
      return false;
    }
    section.run(lease);
    lease.ensureValid();
    release(lease);
    return true;
  }

  /**
   * Releases the lease. The engine completes a release that times out, before it grants the lease
   * again.
   */
  private static void release(Lease lease) throws LeaseException {
    try {
      lease.release();
    } catch (LeaseException e) {
      if (e.code() != ErrorCode.AIO_TIMEOUT) {
        throw e;
      }
    }
  }

  private LeaseRequest request() {
    ResourceId id = new ResourceId(RendezvousDirectory.LOCKSPACE, Name.of("contended"));
    ResourceLocation where = ResourceLocation.of(id, DiskLocation.of(session.lease()));
    return LeaseRequest.of(where, HoldMode.EXCLUSIVE)
        .creating(CreatePolicy.DEFAULT.withMinHosts(RendezvousDirectory.SLOTS));
  }

  @Override
  public void close() {
    manager.close();
  }
}
