// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecords;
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
      return new Examination(
          at,
          stopped.or(ledger::record),
          Examination.RecordFile.READ,
          Examination.Policies.DEFAULT,
          LeaseEvidence.NONE,
          false,
          Optional.of(Reason.of(e)));
    }
  }

  private Examination ofOutage(GuestRecord run, MembershipView hosts, long at) throws IOException {
    boolean isTakenInHand =
        definedDisks(run)
            .filter(it -> Set.copyOf(it).equals(Set.copyOf(run.guest().disks())))
            .isEmpty();
    return new Examination(
        at,
        Optional.of(run),
        Examination.RecordFile.READ,
        Examination.Policies.DEFAULT,
        LeaseEvidence.read(run, hosts, ports.cluster()),
        isTakenInHand,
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
      return new Examination(
          at,
          stored,
          file,
          Examination.Policies.DEFAULT,
          LeaseEvidence.NONE,
          false,
          Optional.empty());
    }
    GuestRecord record = stored.get();
    Examination.Policies policies =
        new Examination.Policies(
            store.policy(record.uuid().toString()),
            store.policy(record.run().machine()),
            store.policy(ports.settings().machine()));
    return new Examination(
        at,
        stored,
        file,
        policies,
        LeaseEvidence.read(record, hosts, ports.cluster()),
        isTakenInHand(record),
        Optional.empty());
  }

  /** See {@link Examination#isTakenInHand}. */
  private boolean isTakenInHand(GuestRecord record) throws IOException {
    if (!record.run().machine().equals(ports.settings().machine())
        || !record.wantsFailover()
        || record.run().end() == End.DRAINED
        || record
            .leftovers()
            .wasRemoved(
                record.run().machine(),
                ports.definitions().find(record.uuid(), record.guest().name()))) {
      return false;
    }
    List<String> now = definedDisks(record).orElse(List.of());
    return !now.equals(record.guest().disks())
        && ports
            .definitions()
            .disksDefinedIn(ledger.archive())
            .filter(then -> !then.equals(now))
            .isPresent();
  }

  /** Returns the disks of this host's definition; empty unless it has the recorded name. */
  private Optional<List<String>> definedDisks(GuestRecord record) {
    String name = record.guest().name();
    return ports
        .definitions()
        .find(record.uuid(), name)
        .filter(it -> it.name().equals(name))
        .map(Definition.Local::disks);
  }
}
