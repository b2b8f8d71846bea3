// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.recorder;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.LeaseVersion.WithBallot;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.rules.LeaseEvidence;
import dev.leasehold.ha.rules.LeaseEvidence.LaterUse;
import dev.leasehold.ha.rules.LeaseEvidence.Reading;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Reads the leases of a guest from the storage, and returns them as {@link LeaseEvidence}. */
public final class EvidenceReader {

  private EvidenceReader() {}

  /** Reads the leases of a record. Blocks on storage. */
  public static LeaseEvidence read(GuestRecord record, MembershipView hosts, StoreWatch store)
      throws IOException {
    Map<RecordedLease, Reading> states = new LinkedHashMap<>();
    for (RecordedLease lease : record.leases()) {
      Optional<WithBallot> state = store.wholeLease(lease.name());
      if (state.isPresent()) {
        states.put(lease, read(record, lease, state.get(), store));
      }
    }
    return LeaseEvidence.of(record, hosts, states);
  }

  /** Reads the holder notes of a lease, if it may have had a later owner. */
  private static Reading read(
      GuestRecord record, RecordedLease lease, WithBallot state, StoreWatch store)
      throws IOException {
    if (state.newest().lver() <= lease.lver() && !record.hasRestartAttempt()) {
      return new Reading(state, List.of(), LaterUse.UNKNOWN);
    }
    List<HolderNote> notes = store.notes(lease.name());
    return new Reading(state, notes, laterUse(record, lease, state.newest(), notes, store));
  }

  private static LaterUse laterUse(
      GuestRecord record,
      RecordedLease lease,
      LeaseVersion newest,
      List<HolderNote> notes,
      StoreWatch store)
      throws IOException {
    Optional<HolderNote> exclusive = notes.stream().filter(it -> !it.shared()).findFirst();
    Optional<HolderNote> own =
        exclusive.filter(it -> it.guestUuid().equals(Optional.of(record.uuid())));
    // A guest that has shared the disk has an overlay on it, which a restart would destroy.
    boolean hasOverlay =
        notes.stream()
            .filter(it -> it.lver() > lease.lver())
            .flatMap(it -> it.guestUuid().stream())
            .anyMatch(other -> !other.equals(record.uuid()));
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
      return !record.hasRestartAttempt() && writer.get().since().isAfter(record.run().disksSince())
          ? LaterUse.GUEST_HAS_RUN
          : LaterUse.UNKNOWN;
    }
    // A start replaces the note of an earlier writer. Only a person may decide that.
    long latestOwn = record.hasRestartAttempt() ? lease.lver() + 1 : Long.MAX_VALUE;
    // sanlock's daemon writes no notes, so at least the newest version must have one. The note
    // of a handover share names a version that another host can still get.
    return notes.stream()
                .anyMatch(
                    it -> it.lver() == newest.lver() && LeaseEvidence.isOf(newest.owner(), it))
            && own.filter(it -> it.lver() <= latestOwn).isPresent()
        ? LaterUse.HARMLESS
        : LaterUse.UNKNOWN;
  }
}
