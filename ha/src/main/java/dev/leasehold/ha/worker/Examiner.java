// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestRecords;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.recorder.EvidenceReader;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.rules.Action;
import dev.leasehold.ha.rules.Examination;
import dev.leasehold.ha.rules.LeaseEvidence;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Makes the {@link Examination} of one guest ({@link Action#EXAMINE}). Blocks on storage. */
record Examiner(Ports ports, GuestLedger ledger) {

  /**
   * Examines the guest.
   *
   * @param stopped a run that this host has stopped in an outage, to examine in place of the record
   */
  Examination examine(Optional<GuestRecord> stopped, MembershipView hosts) {
    long at = ports.nanos();
    try {
      return stopped.isPresent() ? ofOutage(stopped.get(), hosts, at) : ofRecord(hosts, at);
    } catch (IOException | RuntimeException e) {
      if (e instanceof RuntimeException bug) {
        ports.reportBug("the examination of guest " + ledger.uuid(), bug);
      }
      return withoutLeases(
          at, stopped.or(ledger::record), Examination.RecordFile.READ, Optional.of(Reason.of(e)));
    }
  }

  private Examination withoutLeases(
      long at, Optional<GuestRecord> record, Examination.RecordFile file, Optional<String> fault) {
    return new Examination(
        at,
        ports.nanos(),
        record,
        file,
        Examination.Policies.DEFAULT,
        LeaseEvidence.NONE,
        false,
        false,
        Optional.empty(),
        fault);
  }

  private Examination ofOutage(GuestRecord run, MembershipView hosts, long at) throws IOException {
    boolean isTakenInHand =
        definedDisks(run)
            .filter(it -> Set.copyOf(it).equals(Set.copyOf(run.guest().disks())))
            .isEmpty();
    LeaseEvidence leases = EvidenceReader.read(run, hosts, ports.cluster());
    return new Examination(
        at,
        ports.nanos(),
        Optional.of(run),
        Examination.RecordFile.READ,
        Examination.Policies.DEFAULT,
        leases,
        isTakenInHand,
        false,
        Optional.empty(),
        Optional.empty());
  }

  private Examination ofRecord(MembershipView hosts, long at) throws IOException {
    GuestRecords store = ports.store();
    Optional<GuestRecord> stored = Optional.empty();
    Examination.RecordFile file;
    try {
      stored = ledger.read();
      file = ledger.fileOf(stored);
    } catch (ClusterKeyException e) {
      file =
          store.hasFile(ledger.uuid())
              ? Examination.RecordFile.LOCKED
              : Examination.RecordFile.MISSING;
    }
    if (stored.isEmpty()) {
      return withoutLeases(at, stored, file, Optional.empty());
    }
    GuestRecord record = stored.get();
    Examination.Policies policies =
        new Examination.Policies(
            store.policy(record.uuid().toString()),
            store.policy(record.run().machine()),
            store.policy(ports.machine()));
    LeaseEvidence leases = EvidenceReader.read(record, hosts, ports.cluster());
    // A destination whose CPUs have never run leaves the leases untouched.
    boolean mayHaveMigrated =
        (record.run().end() == End.MIGRATED || !leases.coversAll(record))
            && !record.hasRestartAttempt()
            && record.run().end() != End.ON_PURPOSE;
    boolean isTakenInHand = leases.liveSuccessors().isEmpty() && isTakenInHand(record);
    Optional<GuestRecord> arrived = mayHaveMigrated ? arrived(record, hosts) : Optional.empty();
    // Without a fencing, the leases outlast those locks. A lock is then that of a living process.
    boolean isImageLocked =
        record.run().end() == End.NONE
            && hosts.liveness(record.run().member()) == Liveness.FENCED
            && record.wantsFailover()
            && !leases.inUse()
            && ports.starts().isImageLocked(record);
    return new Examination(
        at,
        ports.nanos(),
        stored,
        file,
        policies,
        leases,
        isTakenInHand,
        isImageLocked,
        arrived,
        Optional.empty());
  }

  /** See {@link Examination#arrived}. */
  private Optional<GuestRecord> arrived(GuestRecord record, MembershipView hosts)
      throws IOException {
    Optional<UnrecordedArrival> found =
        UnrecordedArrival.find(record, ports.store().arrivals(record.uuid()), ports.cluster());
    if (found.isEmpty()) {
      return Optional.empty();
    }
    Run run = found.get().run();
    if (record.isOf(run.machine(), run.id())) {
      // A destination that was recorded while it was only unresponsive may have got further since.
      return Optional.of(record.withLeases(found.get().leases())).filter(it -> !it.equals(record));
    }
    boolean isHere = run.member().equals(hosts.me());
    Liveness liveness = hosts.liveness(run.member());
    boolean canRecordItself =
        isHere
            ? ports.processes().isAlive(record.uuid(), run.pid())
            : !liveness.isGone() && liveness != Liveness.UNRESPONSIVE;
    if (canRecordItself) {
      return Optional.empty();
    }
    return Optional.of(
        record.arrivedAt(
            run,
            found.get().leases(),
            ports.definitionOf(record).filter(_ -> isHere),
            Home.next(record, run.machine(), run.host(), false, ports.store()::policiesOfMove)));
  }

  /** See {@link Examination#isTakenInHand}. */
  private boolean isTakenInHand(GuestRecord record) throws IOException {
    if (!ports.ranHere(record)
        || !record.wantsFailover()
        || record.run().end() == End.DRAINED
        || record.run().end() == End.MIGRATED
        || record.run().isArrival()
        || record.leftovers().wasRemoved(ports.machine(), ports.definitionOf(record))) {
      return false;
    }
    List<String> now = definedDisks(record).orElse(List.of());
    return !now.equals(record.guest().disks())
        && !ports.definitions().disksDefinedIn(ledger.archive()).orElse(now).equals(now);
  }

  /** Returns the disks of this host's definition; empty unless it has the recorded name. */
  private Optional<List<String>> definedDisks(GuestRecord record) {
    String name = record.guest().name();
    return ports
        .definitionOf(record)
        .filter(it -> it.name().equals(name))
        .map(Definition.Local::disks);
  }
}
