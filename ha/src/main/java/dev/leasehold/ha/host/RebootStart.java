// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.GuestRecord;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Optional;

/**
 * Chooses how a host starts a guest again that it has stopped in order to reboot. Unlike a
 * failover, this uses the persistent definition, so that pending changes take effect, and it
 * restores the memory that libvirt-guests has saved.
 */
enum RebootStart {
  /** The persistent guest is started, with the memory that was saved at the shutdown, if any. */
  RESTORE,
  /** The persistent guest is booted, and its stale saved memory is discarded. */
  BOOT,
  /** The guest is transient, and is created from its record as in a failover. */
  CREATE;

  /** Where libvirt keeps the files of {@code virsh managedsave}. */
  static final Path SAVED = Path.of("/var/lib/libvirt/qemu/save");

  /** The file of a guest's saved memory, whether it exists or not. */
  static Path memoryOf(String guest) {
    return SAVED.resolve(guest + ".save");
  }

  /**
   * Chooses the start of the guest of a record.
   *
   * @throws IOException if the guest is transient, and its record might not name the images with
   *     its newest data
   */
  static RebootStart of(GuestRecord record) throws IOException {
    String name = record.guest().name();
    if (GuestFiles.uuidOf(name).equals(Optional.of(record.uuid()))) {
      Optional<Instant> saved = GuestFiles.changed(memoryOf(name));
      return of(saved, record.run().disksSince());
    }
    if (!record.isConsistent() || !record.guest().unfitReason().isEmpty()) {
      throw new IOException(
          "it is transient, and its record may not name the images that have its data; follow"
              + " guest_down in troubleshooting.md");
    }
    return CREATE;
  }

  /**
   * Chooses the start of a persistent guest. Memory state that was saved before the guest's last
   * run is stale: the guest has run since without it, for example after a failover. Its restore
   * would be refused, so it is discarded.
   */
  static RebootStart of(Optional<Instant> saved, Instant lastRun) {
    return saved.filter(lastRun::isAfter).isPresent() ? BOOT : RESTORE;
  }
}
