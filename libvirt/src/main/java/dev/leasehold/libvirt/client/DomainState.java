// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import java.util.Optional;

/** What libvirt says of one guest, with the reason as far as Leasehold tells reasons apart. */
public enum DomainState {
  /** The guest's CPUs run. */
  RUNNING,
  /** A person, a job of libvirt or the guest itself has stopped the CPUs. */
  PAUSED,
  /** QEMU has paused the guest because the storage of one of its disks is full. */
  PAUSED_BY_LACK_OF_SPACE,
  /** QEMU has paused the guest because a read or a write has failed for another cause. */
  PAUSED_BY_IO_ERROR,
  /** QEMU has paused the guest because the guest's own watchdog has fired. */
  PAUSED_BY_WATCHDOG,
  /** The guest's kernel has panicked, and its QEMU process is still there. */
  PANICKED,
  /** The guest has powered off, or a signal has ended its QEMU. Its events or log tell which. */
  SHUT_DOWN,
  /** The guest was destroyed, saved or reverted. */
  ENDED_BY_COMMAND,

  /** The guest has migrated to another host. */
  MIGRATED,

  /** The guest's last start has failed, or it has not arrived in a migration. */
  START_FAILED,
  /** The guest's QEMU has crashed or was killed. */
  CRASHED,
  /** The guest has no process, and libvirt cannot say why, or does not know the guest. */
  UNKNOWN;

  /** Whether libvirt believes that the guest has a process. */
  public boolean hasProcess() {
    return this == RUNNING || this == PAUSED || halt().isPresent();
  }

  /** Returns why the guest is halted; empty if it is not. */
  public Optional<Halt> halt() {
    return switch (this) {
      case PAUSED_BY_LACK_OF_SPACE -> Optional.of(Halt.NO_SPACE);
      case PAUSED_BY_IO_ERROR -> Optional.of(Halt.IO_ERROR);
      case PAUSED_BY_WATCHDOG -> Optional.of(Halt.WATCHDOG);
      case PANICKED -> Optional.of(Halt.PANIC);
      case RUNNING, PAUSED, SHUT_DOWN, ENDED_BY_COMMAND, MIGRATED, START_FAILED, CRASHED, UNKNOWN ->
          Optional.empty();
    };
  }
}
