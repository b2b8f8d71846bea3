// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.LeaseVersion.WithBallot;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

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
 * such as a crash or a failed restart, the guest was stopped on purpose.
 *
 * @param untouched the untouched leases, in their present versions
 * @param inUse whether a host that is not known to be dead holds one of the guest's leases
 * @param isStillHeld whether the recorded run holds one of its leases
 * @param wasUsedElsewhere whether a lease was last held by a host other than the recorded one and
 *     this one. The guest may have run there under another UUID, or without a record
 * @param isSettled whether a person is known to have stopped or started the guest: the recorded run
 *     has released its leases without another explanation, or a later process of the guest has run
 */
public record LeaseEvidence(
    List<RecordedLease> untouched,
    boolean inUse,
    boolean isStillHeld,
    boolean wasUsedElsewhere,
    boolean isSettled) {
  /** The evidence of a guest whose leases were not read. */
  static final LeaseEvidence NONE = new LeaseEvidence(List.of(), false, false, false, false);

  /** What the holders of a lease have done since the recorded run. */
  enum LaterUse {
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
  record Reading(WithBallot state, LaterUse use) {}

  /** Reads the leases of a record. Blocks on storage. */
  static LeaseEvidence read(GuestRecord record, MembershipView hosts, StoreWatch store)
      throws IOException {
    Map<RecordedLease, Reading> states = new LinkedHashMap<>();
    for (RecordedLease lease : record.leases()) {
      Optional<WithBallot> state = read(record, lease, store);
      if (state.isPresent()) {
        states.put(
            lease, new Reading(state.get(), laterUse(record, lease, state.get().newest(), store)));
      }
    }
    return of(record, hosts, states);
  }

  /**
   * Reads a lease. Its leader record is enough, unless a restart may have left an unfinished
   * ballot, or the lease has another version than the recorded one.
   */
  private static Optional<WithBallot> read(
      GuestRecord record, RecordedLease lease, StoreWatch store) throws IOException {
    if (record.tried()) {
      return store.wholeLease(lease.name());
    }
    Optional<LeaseVersion> leader = store.leader(lease.name());
    return leader.filter(it -> it.lver() != lease.lver()).isPresent()
        ? store.wholeLease(lease.name())
        : leader.map(it -> new WithBallot(it, Optional.empty(), List.of()));
  }

  private static LaterUse laterUse(
      GuestRecord record, RecordedLease lease, LeaseVersion newest, StoreWatch store)
      throws IOException {
    if (newest.lver() <= lease.lver() && !record.tried()) {
      return LaterUse.UNKNOWN;
    }
    List<HolderNote> notes = store.notes(lease.name());
    Optional<HolderNote> exclusive = notes.stream().filter(it -> !it.shared()).findFirst();
    Optional<HolderNote> own =
        exclusive.filter(it -> it.guestUuid().equals(Optional.of(record.uuid())));
    // A guest that has shared the disk has an overlay on it, which a restart would destroy.
    boolean hasOverlay =
        notes.stream()
            .anyMatch(
                it ->
                    it.lver() > lease.lver()
                        && it.guestUuid()
                            .filter(other -> !other.equals(record.uuid()))
                            .isPresent());
    if (hasOverlay
        || (own.isEmpty() && exclusive.filter(it -> it.lver() >= lease.lver()).isPresent())) {
      return LaterUse.OTHER_WRITER;
    }
    Optional<LastWriter> writer =
        store.lastWriter(lease.name()).filter(it -> it.guest().equals(record.uuid()));
    if (writer.isEmpty() || newest.lver() <= lease.lver()) {
      return LaterUse.UNKNOWN;
    }
    if (!record.run().id().isWriter(record.run().host(), writer.get())) {
      // A restart that fails at the last moment has made itself the last writer, too.
      return !record.tried() && writer.get().since().isAfter(record.run().noted())
          ? LaterUse.GUEST_HAS_RUN
          : LaterUse.UNKNOWN;
    }
    // A start replaces the note of an earlier writer. Only a person may decide that.
    long latestOwn = record.tried() ? lease.lver() + 1 : Long.MAX_VALUE;
    // sanlock's daemon writes no notes, so at least the newest version must have one.
    return notes.stream().anyMatch(it -> it.lver() == newest.lver())
            && own.filter(it -> it.lver() <= latestOwn).isPresent()
        ? LaterUse.HARMLESS
        : LaterUse.UNKNOWN;
  }

  /** Judges the leases of a record that still exist. */
  static LeaseEvidence of(
      GuestRecord record, MembershipView hosts, Map<RecordedLease, Reading> states) {
    End end = record.run().end();
    boolean isExplained = record.tried() || end.isUnintended() || end == End.STORE_LOST;
    List<RecordedLease> stillHeld =
        states.entrySet().stream()
            .filter(
                it ->
                    it.getValue()
                        .state()
                        .newest()
                        .equals(new LeaseVersion(record.run().member(), it.getKey().lver(), false)))
            .map(Map.Entry::getKey)
            .toList();
    List<RecordedLease> untouched = new ArrayList<>();
    boolean inUse = false;
    boolean hasRun = false;
    boolean hasReleasedAll = !states.isEmpty();
    boolean wasUsedElsewhere = false;
    for (Map.Entry<RecordedLease, Reading> found : states.entrySet()) {
      RecordedLease lease = found.getKey();
      WithBallot state = found.getValue().state();
      LaterUse use = found.getValue().use();
      LeaseVersion newest = state.newest();
      boolean mayBeHeld = !newest.free() && !hosts.liveness(newest.owner()).isGone();
      long lastHost = state.leader().owner().hostId();
      wasUsedElsewhere |=
          use != LaterUse.HARMLESS
              && lastHost != record.run().member().hostId()
              && hosts.me().hostId() != lastHost;
      // A lease file that was removed and created again starts at version 1. So the same version
      // stands for the recorded run only if the lease also has the recorded owner.
      boolean isRecordedVersion =
          newest.lver() == lease.lver()
              && (record.tried() || newest.owner().equals(record.run().member()));
      boolean isNext = newest.lver() == lease.lver() + 1;
      boolean isStarters = isNext && record.starter().equals(Optional.of(newest.owner()));
      // The write of a ballot can land after its host has recorded that the restart failed.
      boolean isAbandoned = isNext && state.leader().lver() == lease.lver() && !mayBeHeld;
      boolean isUntouched =
          use != LaterUse.OTHER_WRITER
              && (stillHeld.contains(lease)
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
          (isUntouched ? record.tried() : use == LaterUse.UNKNOWN && newest.lver() > lease.lver())
              && hosts.me().equals(newest.owner());
      inUse |= mayBeHeld && state.ballot().isEmpty() && !isLeftToThisHost;
      inUse |= state.sharers().stream().anyMatch(host -> !hosts.liveness(host).isGone());
    }
    return new LeaseEvidence(
        untouched,
        inUse,
        !stillHeld.isEmpty(),
        wasUsedElsewhere,
        (hasRun || hasReleasedAll)
            && untouched.isEmpty()
            && states.size() == record.leases().size());
  }

  /** Whether all leases of a record are untouched. */
  boolean coversAll(GuestRecord record) {
    return untouched.size() == record.leases().size();
  }
}
