// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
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

  /** The causes that the code tells apart. Records store these names. */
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

  /**
   * Reads the reason in the fields of a record. A kind of a later version still vetoes a restart.
   */
  static Optional<UnfitReason> in(Fields record) throws DamagedRecordException {
    String message = record.text("unfit");
    if (message.isEmpty()) {
      return Optional.empty();
    }
    String kind = record.find("unfit_kind").orElseGet(() -> kindOfVersion060(message).name());
    return Optional.of(
        Stream.of(IN_BLOCK_JOB, WITHDRAWN)
            .filter(it -> it.kind.name().equals(kind))
            .findFirst()
            .orElseGet(() -> ofDisk(message)));
  }

  /** Version 0.6.0 stores no kind. These are its messages, so they must never be reworded. */
  private static Kind kindOfVersion060(String message) {
    return switch (message) {
      case "a block job was changing its disks" -> Kind.BLOCK_JOB;
      case "it has run on a host that could not update its record" -> Kind.WITHDRAWN;
      default -> Kind.DISK;
    };
  }
}
