// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.ondisk.ShellWord;
import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** Why the CPUs of a guest that still has its process are stopped, although no person wanted it. */
public enum Halt {
  /** A write has failed because the storage is full. */
  NO_SPACE,
  /** A read or a write has failed for another cause. */
  IO_ERROR,
  /** The guest's own watchdog has fired, and its action is {@code pause}. */
  WATCHDOG,
  /** The guest's kernel has panicked, and libvirt preserves the guest or dumps its memory. */
  PANIC,
  /** libvirt has paused the guest for a job such as a migration, and has not resumed it. */
  NOT_RESUMED;

  /** Whether the storage of one of the guest's disks has caused the halt. */
  public boolean isStorageFault() {
    return this == NO_SPACE || this == IO_ERROR;
  }

  /** Returns the name as events and records have it, such as {@code no_space}. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** Parses the result of {@link #text}; empty for a cause that only a later version knows. */
  public static Optional<Halt> of(String text) {
    return Arrays.stream(values()).filter(cause -> cause.text().equals(text)).findFirst();
  }

  /**
   * Returns the cause and what to do about it, in words for people.
   *
   * @param guest the name of the guest
   * @param host the name of the guest's host. On another host, {@code virsh} would act on a stale
   *     copy of the guest, if that host has one
   * @param hasHa whether the guest has high availability
   */
  public String message(String guest, String host, boolean hasHa) {
    String name = ShellWord.of(guest);
    String run = "run on host " + host + ": ";
    String resume = run + "virsh resume " + name;
    return switch (this) {
      case NO_SPACE ->
          "the storage of one of its disks is full; free some space, and "
              + (hasHa ? "the guest is resumed within a minute" : resume);
      case IO_ERROR -> "one of its disks has an I/O error; repair the storage, and " + resume;
      case WATCHDOG ->
          "its own watchdog has fired; to reboot the guest, which discards its memory, %1$svirsh reset %2$s; virsh resume %2$s"
              .formatted(run, name);
      case PANIC ->
          "its kernel has panicked, and its on_crash may restart it; otherwise, to boot it anew, which discards its memory, %1$svirsh destroy %2$s; virsh start %2$s"
              .formatted(run, name);
      case NOT_RESUMED ->
          "libvirt has not resumed it after a migration, snapshot, save or dump; to learn whether its memory is stale, and what to do, %sleasehold why %s"
              .formatted(run, name);
    };
  }
}
