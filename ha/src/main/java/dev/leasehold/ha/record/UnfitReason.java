// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import java.util.Optional;
import java.util.stream.Stream;

/**
 * Why the record of a guest might not name the images with its newest data. No host restarts the
 * guest from such a record.
 *
 * @param message the cause as a clause for people
 */
public record UnfitReason(Kind kind, String message) {
  /** A block copy or an active commit was under way. */
  public static final UnfitReason IN_BLOCK_JOB =
      new UnfitReason(Kind.BLOCK_JOB, "a block job was changing its disks");

  /** The guest has run since the record was written; see {@link GuestRecords#withdraw}. */
  public static final UnfitReason WITHDRAWN =
      new UnfitReason(Kind.WITHDRAWN, "it has run on a host that could not update its record");

  /** The causes that the code tells apart. */
  public enum Kind {
    BLOCK_JOB,
    WITHDRAWN,
    /** The guest has a disk with which no restart is possible. */
    DISK
  }

  /** Returns the cause for a guest that has a disk with which no restart is possible. */
  public static UnfitReason ofDisk(String message) {
    return new UnfitReason(Kind.DISK, message);
  }

  /** Parses the field of a record, which has only the words. */
  static Optional<UnfitReason> parse(String field) {
    return Stream.of(IN_BLOCK_JOB, WITHDRAWN, ofDisk(field))
        .filter(it -> !field.isEmpty() && it.message.equals(field))
        .findFirst();
  }
}
