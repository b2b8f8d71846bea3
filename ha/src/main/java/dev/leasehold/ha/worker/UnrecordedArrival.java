// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.LeaseVersion.WithBallot;
import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.rules.LeaseEvidence;
import dev.leasehold.ondisk.HolderNote;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * The destination of a migration that has got a guest's leases after the recorded run. Its sealed
 * announcement says which process that is, and whether a watchdog guards it. The leases say whether
 * the migration has come so far, since a failed migration is announced too.
 *
 * @param leases the recorded leases, in the versions that this process has got. Whatever others
 *     have done with the leases since is left for {@link LeaseEvidence} to find
 */
record UnrecordedArrival(Run run, List<RecordedLease> leases) {

  /** What was read of one recorded lease. */
  private record Trace(RecordedLease lease, WithBallot state, List<HolderNote> notes) {

    /** Returns the version for which a process has asked after the recorded one; 0 if none. */
    long versionAskedBy(Run run) {
      long ballot = state.newestBallots().getOrDefault(run.member().hostId(), 0L);
      boolean isOfOtherProcess = !notesOf(run, false).isEmpty() && notesOf(run, true).isEmpty();
      return ballot > lease.lver() && !isOfOtherProcess ? ballot : 0;
    }

    /**
     * Returns the lease in a later version only if that has gone to the process. A process that
     * fails in its first ballot leaves no note.
     */
    RecordedLease asHeldBy(Run run) {
      LeaseVersion newest = state.newest();
      boolean hasOwned =
          newest.owner().equals(run.member())
              && newest.lver() > lease.lver()
              && (newest.lver() == lease.lver() + 1 || !notesOf(run, true).isEmpty())
              && notesOf(run, false).isEmpty();
      return hasOwned ? lease.with(newest.lver()) : lease;
    }

    /** Returns the later notes of a process, or else those of the other processes of its host. */
    private List<HolderNote> notesOf(Run run, boolean isOwn) {
      return notes.stream()
          .filter(it -> it.hostId() == run.member().hostId() && it.lver() > lease.lver())
          .filter(it ->
              isOwn == (it.generation() == run.member().generation() && it.pid() == run.pid()))
          .toList();
    }
  }

  /** Finds the last of the announced processes that has asked for a lease. Blocks on storage. */
  static Optional<UnrecordedArrival> find(GuestRecord record, List<Run> announced, StoreWatch store)
      throws IOException {
    List<Trace> traces = new ArrayList<>();
    for (RecordedLease lease : announced.isEmpty() ? List.<RecordedLease>of() : record.leases()) {
      Optional<WithBallot> state = store.wholeLease(lease.name());
      if (state.isEmpty()) {
        return Optional.empty();
      }
      traces.add(new Trace(lease, state.get(), store.notes(lease.name())));
    }
    return announced.stream()
        .filter(run -> progressOf(run, traces) > 0)
        .max(
            Comparator.comparingLong((Run run) -> progressOf(run, traces))
                .thenComparing(Run::since))
        .map(run ->
            new UnrecordedArrival(run, traces.stream().map(it -> it.asHeldBy(run)).toList()));
  }

  /** Returns by how many versions a process has gone beyond the recorded run. */
  private static long progressOf(Run run, List<Trace> traces) {
    return traces.stream()
        .mapToLong(it -> it.versionAskedBy(run) - it.lease().lver())
        .max()
        .orElse(0);
  }
}
