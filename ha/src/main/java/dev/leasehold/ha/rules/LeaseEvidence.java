// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.LeaseVersion.WithBallot;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HolderNote;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * What the leases say about a guest's record.
 *
 * <p>A lease is <i>untouched</i> if no guest has used it since the recorded run, and the run has
 * not released it on purpose. That is so if the run still has it, or if the host that tried to
 * restart the guest (the record's starter) has acquired it: the record would have been replaced if
 * the guest had run then. After a failed restart, it is also so if the next version has only a
 * ballot that its host has abandoned: a lease is granted only after its leader record is written.
 * Finally it is so if the holder notes show that the later versions went to shared holders, such as
 * a backup, or to a start of this very guest whose CPUs have never run.
 *
 * <p>A lease that is free in the recorded version needs an explanation. Unless the record has one,
 * such as a crash or a failed restart, a person may have stopped the guest.
 *
 * <p>In a migration the recorded run shares its leases, which counts as having them. The share of
 * the destination does not raise the version, so any other host's ballot after that handover means
 * that the guest may have run there. A <i>successor</i> is another host that has got a lease after
 * the recorded run and still has it, unless its note names another holder than this guest.
 *
 * @param untouched the untouched leases, in their present versions
 * @param inUse whether a host that is not known to be dead holds one of the guest's leases
 * @param isStillHeld whether the recorded run holds one of its leases
 * @param wasUsedElsewhere whether a lease was last held by a host other than the recorded one and
 *     this one. The guest may have run there under another UUID, or without a record
 * @param hasEndedUnrecorded whether the recorded run has released its leases without an
 *     explanation, or a later process of the guest has run
 * @param liveSuccessors the successors that are not known to be dead
 * @param isLostUnrecorded whether the guest may have been lost on a host that had not recorded it
 */
public record LeaseEvidence(
    List<RecordedLease> untouched,
    boolean inUse,
    boolean isStillHeld,
    boolean wasUsedElsewhere,
    boolean hasEndedUnrecorded,
    List<Member> liveSuccessors,
    boolean isLostUnrecorded) {
  /** The evidence of a guest whose leases were not read. */
  public static final LeaseEvidence NONE =
      new LeaseEvidence(List.of(), false, false, false, false, List.of(), false);

  /** What the holders of a lease have done since the recorded run. */
  public enum LaterUse {
    /** There was no such holder, or the lease does not say who it was. */
    UNKNOWN,
    /** Another guest has used the disk, or a command has had it for itself. */
    OTHER_WRITER,
    /** Only shared holders have had the lease, or starts of this guest that never ran. */
    HARMLESS,
    /** A later process of this guest has run on the disk. */
    GUEST_HAS_RUN
  }

  /** What was read of one lease. */
  public record Reading(WithBallot state, List<HolderNote> notes, LaterUse use) {
    private List<Member> successors(GuestRecord record, RecordedLease lease) {
      Optional<UUID> guest = Optional.of(record.uuid());
      return state.holdersAfter(lease.lver()).stream()
          .filter(host -> !host.equals(record.run().member()))
          .filter(
              host -> newestNote(host, lease).map(it -> it.guestUuid().equals(guest)).orElse(true))
          .toList();
    }

    private Optional<HolderNote> newestNote(Member host, RecordedLease lease) {
      return laterNotes(host, lease).max(Comparator.comparingLong(HolderNote::lver));
    }

    private Stream<HolderNote> laterNotes(Member host, RecordedLease lease) {
      return notes.stream().filter(it -> isOf(host, it) && it.lver() > lease.lver());
    }

    /** Whether the recorded run has the recorded version of a lease, or a share of it. */
    private boolean isHeld(GuestRecord record, RecordedLease lease) {
      Member recorded = record.run().member();
      LeaseVersion newest = state.newest();
      boolean isOwner = newest.owner().equals(recorded);
      return newest.lver() == lease.lver()
          && (state.sharers().contains(recorded)
              ? isOwner || record.run().isArrival()
              : isOwner && !newest.free());
    }

    /** Whether a host shares the lease, or has shared it for this guest before a conversion. */
    private boolean isDestination(Member host, GuestRecord record, RecordedLease lease) {
      return state.sharers().contains(host)
          || laterNotes(host, lease)
              .anyMatch(it -> it.shared() && it.guestUuid().equals(Optional.of(record.uuid())));
    }

    /**
     * Whether another host may have taken a share of the recorded version, even if it has released
     * that share since. A failed restart leaves the same trace, and the record explains it.
     */
    private boolean mayBeHandedOver(GuestRecord record, RecordedLease lease) {
      Member source = record.run().member();
      return !record.hasRestartAttempt()
          && state.leader().lver() == lease.lver()
          && (state.leader().free() || state.sharers().contains(source))
          && state.wasAskedForAfter(lease.lver(), source);
    }
  }

  /** Whether a host has written a holder note in this generation. */
  public static boolean isOf(Member host, HolderNote note) {
    return note.hostId() == host.hostId() && note.generation() == host.generation();
  }

  /** Judges the leases of a record that still exist. */
  public static LeaseEvidence of(
      GuestRecord record, MembershipView hosts, Map<RecordedLease, Reading> states) {
    End end = record.run().end();
    Member recorded = record.run().member();
    boolean isArrival = record.run().isArrival();
    // The destination of a migration may have died when it had got only some of its leases.
    boolean isExplained =
        record.hasRestartAttempt()
            || (end.isUnintended() && end != End.UNKNOWN)
            || end == End.STORE_LOST
            || (isArrival
                && states.entrySet().stream()
                    .anyMatch(it -> it.getValue().isHeld(record, it.getKey())));
    List<Member> successors = new ArrayList<>();
    List<RecordedLease> untouched = new ArrayList<>();
    boolean isAnyHeld = false;
    boolean isAnyHandedOver = false;
    boolean inUse = false;
    boolean hasRun = false;
    boolean hasReleasedAll = !states.isEmpty();
    boolean wasUsedElsewhere = false;
    for (Map.Entry<RecordedLease, Reading> found : states.entrySet()) {
      RecordedLease lease = found.getKey();
      Reading reading = found.getValue();
      WithBallot state = reading.state();
      LaterUse use = reading.use();
      LeaseVersion newest = state.newest();
      List<Member> later = reading.successors(record, lease);
      successors.addAll(later);
      boolean isHandedOver =
          reading.mayBeHandedOver(record, lease)
              || later.stream().anyMatch(host -> reading.isDestination(host, record, lease));
      isAnyHandedOver |= reading.mayBeHandedOver(record, lease);
      boolean isHeld = !isHandedOver && reading.isHeld(record, lease);
      isAnyHeld |= isHeld;
      boolean mayBeHeld = !newest.free() && !hosts.liveness(newest.owner()).isGone();
      long lastHost = state.leader().owner().hostId();
      wasUsedElsewhere |=
          isHandedOver
              || (use != LaterUse.HARMLESS
                  && !(isArrival && newest.lver() == lease.lver())
                  && lastHost != recorded.hostId()
                  && hosts.me().hostId() != lastHost);
      // A lease file that was removed and created again starts at version 1. So the same version
      // stands for the recorded run only if the lease also has the recorded owner.
      boolean isRecordedVersion =
          newest.lver() == lease.lver()
              && (record.hasRestartAttempt() || isArrival || newest.owner().equals(recorded));
      boolean isNext = newest.lver() == lease.lver() + 1;
      boolean isStarters = isNext && record.starter().equals(Optional.of(newest.owner()));
      // The write of a ballot can land after its host has recorded that the restart failed.
      boolean isAbandoned = isNext && state.leader().lver() == lease.lver() && !mayBeHeld;
      boolean isUntouched =
          use != LaterUse.OTHER_WRITER
              && !isHandedOver
              && (isHeld
                  || (isExplained && isRecordedVersion)
                  || isAbandoned
                  || isStarters
                  || use == LaterUse.HARMLESS);
      hasRun |= use == LaterUse.GUEST_HAS_RUN;
      // One free lease proves no stop: a failed start can have released it.
      hasReleasedAll &= isRecordedVersion && !isExplained;
      if (isUntouched) {
        untouched.add(lease.with(newest.lver()));
      }
      // Another host's ballot can complete the acquisition of a start that has failed here. Then
      // nobody has the lease, and only this host can acquire it.
      boolean isLeftToThisHost =
          (isUntouched
                  ? record.hasRestartAttempt()
                  : use == LaterUse.UNKNOWN && newest.lver() > lease.lver())
              && hosts.me().equals(newest.owner());
      inUse |= mayBeHeld && state.ballot().isEmpty() && !isLeftToThisHost;
      inUse |= state.sharers().stream().anyMatch(host -> !hosts.liveness(host).isGone());
    }
    List<Member> live = successors.stream().filter(it -> !hosts.liveness(it).isGone()).toList();
    boolean isLostUnrecorded =
        live.isEmpty() && (!successors.isEmpty() || (isAnyHandedOver && end != End.ON_PURPOSE));
    boolean hasEndedUnrecorded =
        (hasRun || hasReleasedAll)
            && untouched.isEmpty()
            && !isAnyHandedOver
            && !isLostUnrecorded
            && states.size() == record.leases().size();
    return new LeaseEvidence(
        untouched, inUse, isAnyHeld, wasUsedElsewhere, hasEndedUnrecorded, live, isLostUnrecorded);
  }

  /** Whether a successor has died since the leases were read. */
  boolean isOutdated(MembershipView hosts) {
    return liveSuccessors.stream().anyMatch(it -> hosts.liveness(it).isGone());
  }

  /** Whether all leases of a record are untouched. */
  public boolean coversAll(GuestRecord record) {
    return untouched.size() == record.leases().size();
  }
}
