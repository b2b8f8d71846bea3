// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.ProblemText;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.daemon.verdict.HostStanding;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.guests.domain.DomainStatus;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.GuestRecord.Run;
import dev.leasehold.guests.failover.GuestRecord.Traits;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.ThisMachine;
import dev.leasehold.guests.leases.DiskLeases;
import dev.leasehold.guests.leases.Guest;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Keeps the records of this host's guests up to date, and refuses a start by a definition that is
 * older than the record. A record names a lease before the guest is told that it has it, so no
 * guest writes to a disk that its record does not know. Thread-safe; blocks on storage.
 */
final class GuestKeeper implements DiskLeases.Witness {
  /** So often a record is read again: a late write of another host may have replaced it. */
  private static final Duration CHECK = Duration.ofSeconds(20);

  private final DaemonContext context;
  private final LeaseholdConfig config;
  private final GuestStore store;
  private final ThisMachine machine;
  private final LocalGuests local;
  private final Map<UUID, Object> locks = new ConcurrentHashMap<>();

  /** The records by which this host is starting lost guests. */
  private final Map<UUID, GuestRecord> begun = new ConcurrentHashMap<>();

  /** Why the record of a guest could not be written. */
  private final Map<UUID, Problem> faults = new ConcurrentHashMap<>();

  /** What the other hosts know of the guests that are here. */
  private final Map<UUID, GuestRecord> written = new ConcurrentHashMap<>();

  /** What the files of each guest came to when they were packed last. */
  private final Map<UUID, Packing> packings = new ConcurrentHashMap<>();

  /** Each archive takes some MiB of the heap, and many guests may start at once. */
  private final Semaphore archives = new Semaphore(2, true);

  /**
   * @param version see {@link GuestFiles#version}
   * @param fault see {@link GuestFiles.Packed#fault}
   */
  private record Packing(List<Object> version, long digest, Optional<String> fault) {}

  /** Of {@link #follow} alone. */
  private final Map<UUID, Followed> followed = new HashMap<>();

  private record Followed(List<Object> version, Optional<GuestRecord> record, long at) {}

  GuestKeeper(
      DaemonContext context,
      LeaseholdConfig config,
      GuestStore store,
      ThisMachine machine,
      LocalGuests local) {
    this.context = context;
    this.config = config;
    this.store = store;
    this.machine = machine;
    this.local = local;
  }

  // ---- while libvirt waits for a lease ----

  @Override
  public void starts(Guest guest, DomainStatus status) throws LeaseFailure {
    Optional<GuestRecord> last;
    try {
      last = store.record(guest.uuid());
    } catch (ClusterKeyException e) {
      return; // disk leases need no key, and the status says that it is missing
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "what guest %s ran with last cannot be read in %s: %s; look at the storage"
              .formatted(guest.name(), config.diskLeaseDir(), Reason.of(e)));
    }
    Optional<String> older = last.flatMap(it -> it.refusal(guest.name(), status.domain()));
    if (older.isPresent()) {
      throw LeaseFailure.unavailable(older.get());
    }
  }

  @Override
  public void got(Guest guest, String disk) throws LeaseFailure {
    Optional<GuestRecord> restart = Optional.ofNullable(begun.get(guest.uuid()));
    if (restart.isPresent() && !Restarter.follows(restart.get(), held(leases(), guest.pid()))) {
      begun.remove(guest.uuid());
      throw LeaseFailure.unavailable(
          "somebody else has had disk %s since guest %s was lost; start it by hand if it is to run"
              .formatted(disk, guest.name()));
    }
    try {
      if (keep(guest).filter(record -> isOf(record, guest.pid())).isPresent()) {
        begun.remove(guest.uuid());
      }
    } catch (IOException e) {
      fault(guest, e);
      withdraw(guest, disk, e);
    }
  }

  /** A guest may run without a record, but not with one by which another host would start it. */
  private void withdraw(Guest guest, String disk, IOException why) throws LeaseFailure {
    try {
      synchronized (lock(guest.uuid())) {
        if (mayStartByRecord(guest)) {
          store.remove(guest.uuid());
          written.remove(guest.uuid());
        }
      }
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "disk %s cannot be noted for the other hosts in %s: %s; look at the storage"
              .formatted(disk, config.diskLeaseDir(), Reason.of(why)));
    }
  }

  /** Other hosts may believe a record that this host cannot read. */
  private boolean mayStartByRecord(Guest guest) throws IOException {
    Optional<GuestRecord> known;
    try {
      known = store.record(guest.uuid());
    } catch (ClusterKeyException e) {
      known = Optional.empty();
    }
    return known.isPresent()
        ? isOf(known.get(), guest.pid()) || known.get().tried()
        : store.hasFile(guest.uuid());
  }

  // ---- later ----

  /** Writes the records that have changed. By one thread, about once a second. */
  void follow() {
    List<GuestFiles> guests = local.look();
    Set<UUID> all = guests.stream().map(GuestFiles::uuid).collect(Collectors.toSet());
    followed.keySet().retainAll(all);
    faults.keySet().retainAll(all);
    written.keySet().retainAll(all);
    packings.keySet().retainAll(all);
    List<LeaseSnapshot> leases = leases();
    for (GuestFiles files : guests) {
      if (files.status().isStarting()) {
        continue; // it has leases, but the start may still fail
      }
      Guest guest = new Guest(files.uuid(), files.name(), files.pid());
      List<Object> version =
          List.of(files.version(), held(leases, guest.pid()), context.watchdog().protects());
      long now = context.clock().bootNanos();
      Optional<Followed> same =
          Optional.ofNullable(followed.get(guest.uuid()))
              .filter(it -> it.version().equals(version));
      if (same.isPresent() && now - same.get().at() < CHECK.toNanos()) {
        continue;
      }
      Optional<GuestRecord> record = Optional.empty();
      try {
        record = store.record(guest.uuid());
        if (record.isEmpty() || !record.equals(same.flatMap(Followed::record))) {
          record = keep(guest);
        }
      } catch (IOException | RuntimeException e) { // one guest does not hold up the others
        record = Optional.empty();
        fault(guest, e);
      }
      followed.put(guest.uuid(), new Followed(version, record, now));
    }
  }

  /**
   * While this host's leases are lost: kills guests that others are going to start, and that the
   * loss does not end because they have no lease any more. No I/O.
   */
  void endLeftOvers() {
    List<GuestFiles> guests = local.look();
    Optional<LossReport> loss =
        HostStanding.openLoss(LossReport.in(config.lockspacePath(), context.restart().losses()));
    if (loss.isEmpty()) {
      return;
    }
    List<LeaseSnapshot> leases = leases();
    for (GuestFiles guest : guests) {
      boolean wasTold =
          loss.get().holders().stream().anyMatch(holder -> holder.process().pid() == guest.pid());
      // It has moved to a disk that needs no lease, or lost its last one, unseen by other hosts.
      boolean runsOn =
          Optional.ofNullable(written.get(guest.uuid()))
              .filter(record -> isOf(record, guest.pid()) && record.isWhole())
              .filter(record -> loss.get().member().equals(Optional.of(record.run().member())))
              .filter(record -> record.guest().unfit().isEmpty())
              .isPresent();
      if (config.restarts().wants(guest.autostart())
          && runsOn
          && !wasTold
          && !guest.status().isSuspended()
          && held(leases, guest.pid()).isEmpty()) {
        local.kill(guest);
      }
    }
  }

  /** Returns the record that the guest has afterwards. */
  private Optional<GuestRecord> keep(Guest guest) throws IOException {
    synchronized (lock(guest.uuid())) {
      Optional<GuestRecord> stored = store.record(guest.uuid());
      // If somebody has removed or replaced the record, the history of the guest is still known.
      Optional<GuestRecord> before =
          stored.or(() -> Optional.ofNullable(written.get(guest.uuid())));
      Optional<GuestFiles> found = files(guest);
      Optional<Member> me = member();
      if (found.isEmpty() || me.isEmpty()) {
        return stored;
      }
      GuestFiles files = found.get();
      List<RecordedLease> leases = held(leases(), guest.pid());
      boolean hasAll =
          !leases.isEmpty()
              && leases.stream().map(RecordedLease::disk).toList().containsAll(files.disks());
      Optional<GuestRecord> own = before.filter(record -> isOf(record, guest.pid()));
      Optional<GuestRecord> sameDisks = own.filter(it -> it.guest().disks().equals(files.disks()));
      // Without its leases a guest may be somebody else's. But a paused one can get a snapshot.
      if (!hasAll && (own.isEmpty() || sameDisks.isPresent() || files.status().migrates())) {
        return stored;
      }
      Instant now = context.clock().wallTime();
      Function<Packing, GuestRecord> recordOf =
          packing ->
              new GuestRecord(
                  traits(files, before, packing),
                  new Run(
                      machine.id(),
                      machine.name(),
                      hasAll ? me.get() : own.orElseThrow().run().member(),
                      context.watchdog().protects(),
                      context.options().watchdogFireTimeout(),
                      guest.pid(),
                      before
                          .map(GuestRecord::run)
                          .filter(run -> run.machine().equals(machine.id()))
                          .map(Run::since)
                          .orElse(now),
                      sameDisks.map(it -> it.run().noted()).orElse(now)),
                  hasAll ? leases : own.orElseThrow().leases(),
                  before.map(GuestRecord::restarts).orElse(List.of()),
                  false,
                  Optional.empty());
      Packing packing = storeIfChanged(files, stored, recordOf, hasAll);
      packing
          .fault()
          .ifPresentOrElse(
              fault -> fault(guest, "it has " + fault), () -> faults.remove(guest.uuid()));
      GuestRecord record = recordOf.apply(packing);
      written.put(guest.uuid(), record);
      return Optional.of(record);
    }
  }

  /**
   * Writes the record of a guest, unless the storage has it already. The files are packed only if
   * that is needed, because a start calls this once for each disk.
   */
  private Packing storeIfChanged(
      GuestFiles files,
      Optional<GuestRecord> stored,
      Function<Packing, GuestRecord> recordOf,
      boolean hasAllLeases)
      throws IOException {
    List<Object> version = files.version();
    Packing last = packings.get(files.uuid());
    if (last != null
        && last.version().equals(version)
        && last.fault().isEmpty()
        && stored.equals(Optional.of(recordOf.apply(last)))) {
      return last;
    }
    archives.acquireUninterruptibly();
    try {
      GuestFiles.Packed packed = files.pack();
      Packing packing = new Packing(version, packed.archive().digest(), packed.fault());
      GuestRecord record = recordOf.apply(packing);
      if (!stored.equals(Optional.of(record))) {
        if (hasAllLeases) {
          local.runs(files);
        }
        store.keep(record, packed.archive());
      }
      packings.put(files.uuid(), packing);
      return packing;
    } finally {
      archives.release();
    }
  }

  private Traits traits(GuestFiles files, Optional<GuestRecord> before, Packing packing) {
    return new Traits(
        files.uuid(),
        files.name(),
        config.restarts().wants(files.autostart()) && !files.status().isSuspended(),
        files.autostart(),
        files.memory(),
        files.disks(),
        files.domain().networkDisks(),
        files.below(),
        before.map(record -> record.leftFor(files.disks())).orElse(List.of()),
        GuestFiles.devices(files.disks()),
        packing.fault().orElseGet(() -> files.bound(config)),
        files.unfit(),
        packing.digest());
  }

  /** See {@link Restarter.Site#replace}. */
  boolean replace(GuestRecord before, GuestRecord after) throws IOException {
    synchronized (lock(before.uuid())) {
      Optional<GuestStore.Kept> kept = store.kept(before.uuid());
      if (kept.isEmpty() && store.record(before.uuid()).isPresent()) {
        throw new IOException("its kept definition is damaged; start it by hand");
      }
      if (kept.filter(it -> it.record().equals(before)).isEmpty()) {
        return false;
      }
      store.keep(after, kept.get().archive());
      return true;
    }
  }

  /** Puts a record back that was replaced for a start which has failed after all. */
  void putBack(GuestStore.Kept lost) throws IOException {
    GuestRecord record = lost.record();
    synchronized (lock(record.uuid())) {
      if (GuestFiles.of(record.guest().name()).isEmpty()
          && store
              .record(record.uuid())
              .filter(
                  now -> !now.tried() && record.starter().equals(Optional.of(now.run().member())))
              .filter(now -> Restarter.follows(record, now.leases()))
              .isPresent()) {
        store.keep(record, lost.archive());
      }
    }
  }

  /** The next start of this guest is that of a lost one, by this record. */
  void expect(GuestRecord record) {
    begun.put(record.uuid(), record);
  }

  /** libvirt has answered. */
  void expectNoMore(GuestRecord record) {
    begun.remove(record.uuid(), record);
  }

  /** Which guests would not run again, because their records are missing. */
  List<Problem> problems() {
    return faults.values().stream()
        .sorted(Comparator.comparing(it -> it.get(Field.GUEST)))
        .toList();
  }

  private void fault(Guest guest, Exception why) {
    if (!(why instanceof ClusterKeyException)) { // that is reported once, and not for each guest
      fault(guest, Reason.of(why));
    }
  }

  private void fault(Guest guest, String why) {
    Problem problem =
        ProblemKind.DEFINITION_NOT_KEPT
            .problem()
            .with(Field.GUEST, guest.name())
            .with(Field.STORE, config.diskLeaseDir())
            .because(why);
    if (!problem.equals(faults.put(guest.uuid(), problem))) {
      context.log().warn(ProblemText.sentence(problem));
    }
  }

  private Object lock(UUID guest) {
    return locks.computeIfAbsent(guest, _ -> new Object());
  }

  private static Optional<GuestFiles> files(Guest guest) {
    return GuestFiles.of(guest.name())
        .filter(files -> files.uuid().equals(guest.uuid()) && files.pid() == guest.pid());
  }

  private boolean isOf(GuestRecord record, int pid) {
    return record.run().machine().equals(machine.id()) && record.run().pid() == pid;
  }

  /** What this host is in the lease directory, while its leases there are good. */
  Optional<Member> member() {
    try {
      Lockspaces lockspaces = context.manager().lockspaces();
      lockspaces.ensureValid(FailoverService.LOCKSPACE);
      return lockspaces
          .find(FailoverService.LOCKSPACE)
          .filter(space -> !space.missing())
          .map(space -> new Member(space.spec().hostId(), space.generation()));
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }

  private List<LeaseSnapshot> leases() {
    return context.manager().leases().snapshot().leases();
  }

  private static List<RecordedLease> held(List<LeaseSnapshot> leases, int pid) {
    return leases.stream()
        .filter(lease -> lease.mode() == HoldMode.EXCLUSIVE && lease.granted())
        .filter(lease -> lease.holders().stream().anyMatch(share -> share.pid() == pid))
        .filter(lease -> lease.where().id().lockspace().sameName(FailoverService.LOCKSPACE))
        .flatMap(
            lease ->
                lease.diskPath().stream()
                    .map(
                        disk ->
                            new RecordedLease(
                                lease.where().id().resource() + "", disk, lease.lver())))
        .sorted(Comparator.comparing(RecordedLease::name))
        .toList();
  }
}
