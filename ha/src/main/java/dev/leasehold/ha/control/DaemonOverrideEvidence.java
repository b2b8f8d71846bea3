// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HolderNote;
import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/** The evidence for an {@link OverrideCheck}, as the daemon reads it from the storage. */
record DaemonOverrideEvidence(
    Ports ports,
    ClusterSnapshot snapshot,
    UUID guest,
    Map<RecordedLease, List<OverrideCheck.Holder>> leases)
    implements OverrideCheck.Evidence {
  /** A host may record the end of a guest this long before it has released the leases. */
  private static final Duration RELEASE = Duration.ofSeconds(5);

  /** Says where the guest of an operation runs or may run; empty if it provably runs nowhere. */
  static Optional<String> refusal(Operation operation) throws IOException {
    long since = operation.ports.nanos();
    while (true) {
      GuestRecord record =
          operation.readRecord().orElseThrow(() -> new IOException("the guest has no record"));
      DaemonOverrideEvidence holders =
          read(operation.ports, operation.freshSnapshot().orElseThrow(), record);
      Optional<String> refusal = new OverrideCheck(record, holders).refusal();
      if (refusal.isEmpty() || record.run().end() == End.NONE || operation.isOver(since, RELEASE)) {
        return refusal;
      }
    }
  }

  private static DaemonOverrideEvidence read(
      Ports ports, ClusterSnapshot snapshot, GuestRecord record) throws IOException {
    Map<RecordedLease, List<OverrideCheck.Holder>> leases = new HashMap<>();
    for (RecordedLease lease : record.leases()) {
      Optional<LeaseVersion.WithBallot> state = ports.cluster().wholeLease(lease.name());
      if (state.isPresent()) {
        List<HolderNote> notes = ports.cluster().notes(lease.name());
        LeaseVersion leader = state.get().leader();
        Stream<Member> owner = Stream.of(leader).filter(it -> !it.free()).map(LeaseVersion::owner);
        leases.put(
            lease,
            Stream.concat(
                    owner.filter(
                        it ->
                            mayBeGuest(
                                record,
                                it,
                                notes.stream().filter(note -> note.lver() == leader.lver()))),
                    state.get().sharers().stream()
                        .filter(
                            it ->
                                mayBeGuest(record, it, notes.stream().filter(HolderNote::shared))))
                .map(it -> holder(snapshot.facts(), it))
                .toList());
      }
    }
    return new DaemonOverrideEvidence(ports, snapshot, record.uuid(), leases);
  }

  /** A holder counts unless its note names another guest or a command. */
  private static boolean mayBeGuest(GuestRecord record, Member host, Stream<HolderNote> notes) {
    return notes
        .filter(it -> it.hostId() == host.hostId() && it.generation() == host.generation())
        .max(Comparator.comparingLong(HolderNote::lver))
        .map(it -> it.guestUuid().equals(Optional.of(record.uuid())))
        .orElse(true);
  }

  private static OverrideCheck.Holder holder(FailoverFacts facts, Member member) {
    String host =
        facts.offers().stream()
            .filter(it -> it.member().hostId() == member.hostId())
            .map(GuestStore.Offer::host)
            .findFirst()
            .orElse("id " + member.hostId());
    boolean hasWatchdog =
        facts.records().stream()
            .anyMatch(it -> it.run().member().equals(member) && it.run().watchdog());
    return new OverrideCheck.Holder(member, host, hasWatchdog);
  }

  @Override
  public Liveness liveness(Member host) {
    return snapshot.hosts().liveness(host);
  }

  @Override
  public Optional<List<OverrideCheck.Holder>> holders(RecordedLease lease) {
    return Optional.ofNullable(leases.get(lease));
  }

  @Override
  public boolean hasOutlived(GuestRecord.Run run) {
    if (run.machine().equals(ports.settings().machine())) {
      return !ports.processes().isAlive(guest, run.pid());
    }
    return snapshot
        .facts()
        .offerOf(run.machine())
        .map(GuestStore.Offer::member)
        .filter(
            now ->
                now.hostId() == run.member().hostId()
                    ? now.generation() > run.member().generation()
                    : liveness(now) == Liveness.ALIVE)
        .isPresent();
  }
}
