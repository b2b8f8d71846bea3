// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.ha.ports.FirmwareFiles.Copy;
import dev.leasehold.libvirt.leases.Guest;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The port to this host's notes of which firmware files its guests have left behind. They tell a
 * <i>leftover</i> of an earlier run, which a start replaces silently, from a file that somebody has
 * placed ({@code PlacedFirmware}). The notes outlast a boot. A note that cannot be written is
 * logged, and its file may later be taken for a placed one. Thread-safe.
 */
public interface FirmwareNotes {

  /**
   * Notes that a process is going to write to these files, so that any change of them is its own.
   */
  void noteUse(Guest process, List<Copy> files);

  /**
   * Notes the files that were in use as leftovers, unless the guest still has a process. Does not
   * block, and costs nothing if no file is in use.
   */
  void noteEndOfUse(UUID guest);

  /** Notes files as leftovers, because the guest's record has their content. */
  void noteLeftovers(List<Copy> files);

  /** Whether a file is in use by the guest, or has not changed since it was noted as a leftover. */
  boolean isLeftover(UUID guest, Copy file);

  /**
   * Copies a file to where libvirt never deletes it, and returns the path of the copy; empty if the
   * file cannot be copied.
   */
  Optional<String> keepCopy(UUID guest, Copy file);
}
