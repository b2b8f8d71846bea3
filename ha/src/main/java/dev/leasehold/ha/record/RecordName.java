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

  /**
   * The file names of Leasehold 0.5.0 contain no id, so such a {@link FormerRecord} gets this one
   * in its name and in its {@link RecordVersion}.
   */
  static final String FORMER_ID = "former";

  private static final String GUEST = "([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})";
  private static final Pattern FORMER_SHAPE = Pattern.compile("(guest-|withdrawn-)" + GUEST);
  private static final Pattern SHAPE =
      Pattern.compile(PREFIX + GUEST + "-(0|[1-9][0-9]{0,17})-([0-9a-f]{8})(|-[a-z]+)");

  /** What a file is for. */
  enum Role {
    /** A record with its archive. */
    RECORD(""),
    /** Names the version that a host had seen before an older record appeared. */
    SEEN("-seen"),
    /** Announces the destination of a migration. */
    ARRIVAL("-arrival"),
    /** An empty file without a seal, which withdraws the guest's record from failover. */
    WITHDRAWAL("-withdrawn"),
    /** A record of Leasehold 0.5.0 ({@link FormerRecord}), named {@code guest-UUID}. */
    FORMER("guest-"),
    /** The {@link #WITHDRAWAL} of Leasehold 0.5.0: an empty file named {@code withdrawn-UUID}. */
    FORMER_WITHDRAWAL("withdrawn-");

    /** The suffix of the name, or its prefix if the role is one of version 0.5.0. */
    private final String affix;

    Role(String affix) {
      this.affix = affix;
    }

    boolean isFormer() {
      return this == FORMER || this == FORMER_WITHDRAWAL;
    }

    boolean isWithdrawal() {
      return this == WITHDRAWAL || this == FORMER_WITHDRAWAL;
    }

    private static Optional<Role> of(String affix) {
      return Arrays.stream(values()).filter(it -> it.affix.equals(affix)).findFirst();
    }
  }

  /** Returns the name of the file in which the given version of a guest's record is stored. */
  static RecordName ofRecord(UUID guest, RecordVersion version) {
    return version.id().equals(FORMER_ID)
        ? former(guest, Role.FORMER)
        : new RecordName(guest, version.epoch(), version.id(), Role.RECORD);
  }

  static RecordName former(UUID guest, Role role) {
    return new RecordName(guest, 0, FORMER_ID, role);
  }

  /** Parses a name; empty if it has another shape. */
  static Optional<RecordName> of(String name) {
    Matcher former = FORMER_SHAPE.matcher(name);
    if (former.matches()) {
      return Role.of(former.group(1)).map(role -> former(UUID.fromString(former.group(2)), role));
    }
    Matcher parts = SHAPE.matcher(name);
    if (!parts.matches()) {
      return Optional.empty();
    }
    UUID guest = UUID.fromString(parts.group(1));
    return Role.of(parts.group(4))
        .map(role -> new RecordName(guest, Long.parseLong(parts.group(2)), parts.group(3), role));
  }

  /** Returns the name as the storage has it. */
  String text() {
    return role.isFormer()
        ? role.affix + guest
        : PREFIX + guest + "-" + epoch + "-" + id + role.affix;
  }
}
