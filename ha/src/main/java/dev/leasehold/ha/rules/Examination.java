// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.Policy;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * What a controller has read about its guest from the storage, past all caches. No guest is started
 * by the snapshot alone, which may be some seconds old. Immutable.
 *
 * @param at when the reading began, by the boot-time clock
 * @param endedAt when the reading ended
 * @param record the record that was examined
 * @param isTakenInHand whether an administrator has undefined the guest on this host, which is its
 *     last one, or has given it another name or other disks
 * @param isImageLocked whether its host is fenced, and a file server still has a lock on one of its
 *     images
 * @param arrived the record that the guest should have instead, because it has migrated to a
 *     process that cannot record it any more
 * @param fault why the storage could not be read; the other components are then empty
 */
public record Examination(
    long at,
    long endedAt,
    Optional<GuestRecord> record,
    RecordFile file,
    Policies policies,
    LeaseEvidence leases,
    boolean isTakenInHand,
    boolean isImageLocked,
    Optional<GuestRecord> arrived,
    Optional<String> fault) {

  /** This long after the end of its examination, a guest that still waits is examined again. */
  static final Duration FRESH = Duration.ofSeconds(3);

  /** The outcome of reading a guest's record. */
  public enum RecordFile {
    READ,
    MISSING,
    /** This host has no cluster key, or another key than the record is sealed with. */
    LOCKED,
    /** The file is damaged, forged, or older than a file that this host has seen. */
    REFUSED
  }

  /** The policies of a guest, of its last host, and of this host. */
  public record Policies(Policy ofGuest, Policy ofItsHost, Policy ofThisHost) {
    /** The policies of a cluster in which no administrator has decided anything. */
    public static final Policies DEFAULT =
        new Policies(Policy.DEFAULT, Policy.DEFAULT, Policy.DEFAULT);

    /** Returns the end of the longest pause of failover among these policies. */
    Optional<Instant> pausedUntil(Instant now) {
      return Stream.of(ofGuest, ofItsHost, ofThisHost)
          .flatMap(policy -> policy.pauseAt(now).stream())
          .max(Comparator.naturalOrder());
    }

    /** Whether HA was switched off for a guest. A guest that a drain hands over needs no HA. */
    boolean isHaOff(GuestRecord record) {
      return record.run().end() != End.DRAINED && ofGuest.isHaOff();
    }
  }

  /** Whether the storage or the cluster key has kept this host from reading the guest's leases. */
  public boolean hasFailed() {
    return fault.isPresent() || file == RecordFile.LOCKED;
  }
}
