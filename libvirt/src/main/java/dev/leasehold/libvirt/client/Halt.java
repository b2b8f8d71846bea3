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
  PANIC;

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
   * @param hasHa whether the guest has high availability
   */
  public String message(String guest, boolean hasHa) {
    String name = ShellWord.of(guest);
    return switch (this) {
      case NO_SPACE ->
          "the storage of one of its disks is full; free some space, and "
              + (hasHa ? "the guest is resumed within a minute" : "run: virsh resume " + name);
      case IO_ERROR ->
          "one of its disks has an I/O error; repair the storage, and run: virsh resume " + name;
      case WATCHDOG ->
          "its own watchdog has fired; examine the guest, and run: virsh reset %1$s; virsh resume %1$s"
              .formatted(name);
      case PANIC ->
          "its kernel has panicked; unless its on_crash restarts it, examine it, and run: virsh destroy %1$s; virsh start %1$s"
              .formatted(name);
    };
  }
}
