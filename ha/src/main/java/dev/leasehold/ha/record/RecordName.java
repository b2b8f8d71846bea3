// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import java.util.Arrays;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The name of one of a guest's files in the lease store: {@code record-UUID-EPOCH-ID}, with a
 * suffix for its role. Whoever can write to the storage can choose any name, so only the file's
 * seal proves that a host has written it.
 *
 * @param id is random, so that no two processes ever write the same file
 */
record RecordName(UUID guest, long epoch, String id, Role role) {
  static final String PREFIX = "record-";

  private static final String UNCONVERTED_PREFIX = "guest-";
  private static final String GUEST = "([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})";
  private static final Pattern UNCONVERTED_SHAPE = Pattern.compile(UNCONVERTED_PREFIX + GUEST);
  private static final Pattern SHAPE =
      Pattern.compile(PREFIX + GUEST + "-(0|[1-9][0-9]{0,17})-([0-9a-f]{8})(|-[a-z]+)");

  /** What a file is for. */
  enum Role {
    /** A record with its archive. */
    RECORD(""),
    /**
     * A record of version 0.5.0, named {@code guest-UUID}, which is refused unread. Version 0.6.0
     * has converted such a file only on the guest's last host, and a backup can bring one back.
     */
    UNCONVERTED(""),
    /** Names the version that a host had seen before an older record appeared. */
    SEEN("-seen"),
    /** Announces the destination of a migration. */
    ARRIVAL("-arrival"),
    /** An empty file without a seal, which withdraws the guest's record from failover. */
    WITHDRAWAL("-withdrawn");

    private final String suffix;

    Role(String suffix) {
      this.suffix = suffix;
    }
  }

  /** Returns the name of the file in which the given version of a guest's record is stored. */
  static RecordName ofRecord(UUID guest, RecordVersion version) {
    return new RecordName(guest, version.epoch(), version.id(), Role.RECORD);
  }

  static RecordName unconverted(UUID guest) {
    return new RecordName(guest, 0, "", Role.UNCONVERTED);
  }

  /** Parses a name; empty if it has another shape. */
  static Optional<RecordName> of(String name) {
    Matcher unconverted = UNCONVERTED_SHAPE.matcher(name);
    if (unconverted.matches()) {
      return Optional.of(unconverted(UUID.fromString(unconverted.group(1))));
    }
    Matcher parts = SHAPE.matcher(name);
    if (!parts.matches()) {
      return Optional.empty();
    }
    UUID guest = UUID.fromString(parts.group(1));
    return Arrays.stream(Role.values())
        .filter(role -> role != Role.UNCONVERTED && role.suffix.equals(parts.group(4)))
        .findFirst()
        .map(role -> new RecordName(guest, Long.parseLong(parts.group(2)), parts.group(3), role));
  }

  /** Returns the name as the storage has it. */
  String text() {
    return role == Role.UNCONVERTED
        ? UNCONVERTED_PREFIX + guest
        : PREFIX + guest + "-" + epoch + "-" + id + role.suffix;
  }
}
