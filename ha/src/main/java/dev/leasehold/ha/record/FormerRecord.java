// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.util.Optional;
import java.util.UUID;

/**
 * A guest's record as Leasehold 0.5.0 writes it: one file that all hosts replace, with a serial
 * number from the clock. This version only reads such a file, and removes it with its first write
 * for that guest. Hosts of 0.5.0 then see no record of the guest, and so do not act on an old one.
 * This class can go once an upgrade from 0.5.0 is no longer supported.
 */
record FormerRecord(GuestRecord record, GuestArchive archive, long serial) {
  static final String PREFIX = "guest-";
  static final String WITHDRAWN = "withdrawn-";

  static String nameOf(UUID guest) {
    return PREFIX + guest;
  }

  /** Returns the guest that a name with the {@link #PREFIX} stands for, if there is one. */
  static Optional<UUID> guestOf(String name) {
    try {
      return Optional.of(UUID.fromString(name.substring(PREFIX.length())))
          .filter(guest -> nameOf(guest).equals(name));
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  static Optional<FormerRecord> read(SealedFiles files, UUID guest, boolean withArchive)
      throws IOException {
    Optional<SealedFiles.Unsealed> file = files.read(nameOf(guest), withArchive);
    if (file.isEmpty()) {
      return Optional.empty();
    }
    Fields head = RecordFormat.KIND.decode(file.get().head());
    GuestRecord record = RecordFormat.parse(head);
    return Optional.of(
        new FormerRecord(
            SealedFiles.exists(files.directory(), WITHDRAWN + guest) ? record.withdrawn() : record,
            new GuestArchive(file.get().body()),
            SerialMemory.serialIn(head)));
  }

  /**
   * Whether this record is newer than one in the present format, because the guest has been on a
   * host of 0.5.0 since. The source of a migration writes its end after the destination's record,
   * but with an older version of a lease. Without a common lease, only the clocks can tell.
   *
   * @param replaced the highest serial number that the writers of the other record have seen
   */
  boolean isNewerThan(GuestRecord other, long replaced) {
    for (GuestRecord.RecordedLease own : record.leases()) {
      for (GuestRecord.RecordedLease its : other.leases()) {
        if (own.name().equals(its.name())) {
          return serial > replaced && own.lver() >= its.lver();
        }
      }
    }
    return serial > replaced && record.run().disksSince().isAfter(other.run().disksSince());
  }

  /**
   * Writes a guest's record in the format of 0.5.0, over its existing file. The recovery of a site
   * needs this, because it runs without a daemon and so cannot add a file to a lease device.
   */
  static void rewrite(SealedFiles files, GuestRecord next, GuestArchive archive, long serial)
      throws IOException {
    Fields head = RecordFormat.fields(next).put("serial", serial);
    files.write(nameOf(next.uuid()), RecordFormat.KIND.encode(head), archive.bytes());
  }

  /** Keeps hosts of 0.5.0 from restarting a guest, if it has a record that they can read. */
  static void withdraw(Records directory, UUID guest) throws IOException {
    if (SealedFiles.exists(directory, nameOf(guest))) {
      directory.replace(WITHDRAWN + guest, new byte[0]);
    }
  }

  static void remove(Records directory, UUID guest) throws IOException {
    directory.remove(nameOf(guest));
    directory.remove(WITHDRAWN + guest);
  }
}
