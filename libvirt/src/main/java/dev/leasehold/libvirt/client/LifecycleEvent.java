// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

/** The lifecycle events of libvirt that Leasehold tells apart (docs/spec/libvirt-api.md). */
public enum LifecycleEvent {
  /** The guest has a new process. */
  STARTED,
  /** The guest has a new process, which waits for a migration. */
  ARRIVING,
  /** The guest's CPUs run. */
  RESUMED,
  /** A person or a job of libvirt has stopped the guest's CPUs. */
  SUSPENDED,
  /** An I/O error, the guest's watchdog or a panic has stopped the guest's CPUs. */
  HALTED,
  /** The guest has powered off. Its process is still there. */
  SHUTDOWN_BY_GUEST,
  /** QEMU has got a signal, from libvirt or from a stranger. Its process is still there. */
  SHUTDOWN_BY_HOST,
  /** The process has ended after one of the two shutdowns, and no command of libvirt ended it. */
  STOPPED_AFTER_SHUTDOWN,
  /** The process has ended because the guest was destroyed, saved or reverted. */
  STOPPED_BY_COMMAND,

  /** The process has ended because the guest has migrated to another host. */
  STOPPED_BY_MIGRATION,
  /** The process has ended by a crash, by SIGKILL, or because its incoming migration has failed. */
  STOPPED_BY_FAILURE
}
