// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * The place of one write in the order of a guest's records. No clock takes part in that order.
 * docs/tla/GuestRecords.tla is its model. The components are compared in the order in which they
 * stand.
 *
 * @param epoch rises with each run of the guest. Only the holder of the guest's leases begins an
 *     epoch, so nothing that is written late about an earlier run can hide a later run
 * @param rank the version of a lease of the run that has begun the epoch. Two runs get the same
 *     epoch if the first one's record lands late, and the second run then has the higher rank
 * @param revision rises with each write within an epoch, and leaps with a stop
 * @param precedence decides between two writes that were derived from the same record
 * @param id the random id of the file, which decides if nothing else does
 */
record RecordVersion(long epoch, long rank, long revision, int precedence, String id)
    implements Comparable<RecordVersion> {

  /** The version of a guest that has no record. It is lower than each other version. */
  static final RecordVersion NONE = new RecordVersion(0, 0, 0, 0, "");

  /**
   * What a stop adds to the revision. No series of writes that have missed the stop can overtake
   * it, so a guest that a person has stopped is never started.
   */
  private static final long LEAP_OF_STOP = 1L << 40;

  /** An end with an unknown cause may have been a stop, but it gives way to a known stop. */
  private static final long LEAP_OF_UNKNOWN_END = 1L << 20;

  /** The precedence of a record whose guest still runs. */
  private static final int UPDATE = 0;

  /**
   * The precedence of an update that replaces the file from which it was derived. If that write
   * lands late, it gives way to the update of the daemon that has replaced its writer after a
   * restart, which has a file of its own and the newer firmware state. The model leaves that tie to
   * the id, and so covers both outcomes.
   */
  private static final int UPDATE_IN_PLACE = -1;

  private static final Comparator<RecordVersion> ORDER =
      Comparator.comparingLong(RecordVersion::epoch)
          .thenComparingLong(RecordVersion::rank)
          .thenComparingLong(RecordVersion::revision)
          .thenComparingInt(RecordVersion::precedence)
          .thenComparing(RecordVersion::id);

  /** Returns the version of the first record of an epoch. */
  static RecordVersion first(long epoch, long rank, GuestRecord record, String id) {
    return new RecordVersion(epoch, rank, 0, precedenceOf(record), id);
  }

  /** Returns the version of a record that was derived from the record with this version. */
  RecordVersion next(GuestRecord record, String fileId) {
    long step =
        switch (record.run().end()) {
          case ON_PURPOSE -> LEAP_OF_STOP;
          case UNKNOWN -> LEAP_OF_UNKNOWN_END;
          default -> 1;
        };
    int ofRecord = precedenceOf(record);
    boolean yields = ofRecord == UPDATE && fileId.equals(id);
    return new RecordVersion(
        epoch, rank, revision + step, yields ? UPDATE_IN_PLACE : ofRecord, fileId);
  }

  /**
   * Returns the rank of a run. It comes from a lease that the run's predecessor had too, because
   * the versions of different leases cannot be compared.
   */
  static long rankOf(GuestRecord run, Optional<GuestRecord> predecessor) {
    List<String> inherited =
        predecessor.stream().flatMap(it -> it.leases().stream()).map(RecordedLease::name).toList();
    return run.leases().stream()
        .filter(lease -> inherited.contains(lease.name()))
        .findFirst()
        .or(() -> run.leases().stream().findFirst())
        .map(RecordedLease::lver)
        .orElse(0L);
  }

  /**
   * An end wins against an update of the running guest. A restart wins against both, because the
   * guest's former host can write again, whereas a restart that is under way cannot.
   */
  private static int precedenceOf(GuestRecord record) {
    if (record.hasRestartAttempt()) {
      return 2;
    }
    return record.run().end() == End.NONE ? UPDATE : 1;
  }

  boolean isAfter(RecordVersion other) {
    return compareTo(other) > 0;
  }

  @Override
  public int compareTo(RecordVersion other) {
    return ORDER.compare(this, other);
  }

  Fields putInto(Fields fields) {
    return fields
        .put("epoch", epoch)
        .put("rank", rank)
        .put("revision", revision)
        .put("precedence", precedence)
        .put("id", id);
  }

  static RecordVersion in(Fields fields) throws DamagedRecordException {
    return new RecordVersion(
        fields.get("epoch", Long::parseLong),
        fields.get("rank", Long::parseLong),
        fields.get("revision", Long::parseLong),
        fields.get("precedence", Integer::parseInt),
        fields.text("id"));
  }
}
