// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.ha.record.RunId;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.leases.Guest;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * The port to the QEMU processes of this host. It uses only the kernel, libvirt's events and this
 * host's own files, so it keeps working while the shared storage hangs. Thread-safe.
 */
public interface LocalProcesses {

  /**
   * A process that has run, and has exited.
   *
   * @param last the process as it was described last
   */
  record Exit(GuestProcess last, Instant at) {}

  /**
   * The processes at one moment.
   *
   * @param running the same list as before if nothing has changed
   * @param exits the processes that have exited since the last poll
   */
  record Poll(List<GuestProcess> running, List<Exit> exits) {}

  /** Lists the processes. */
  Poll poll();

  /** Describes a process as it is now; empty if it has exited, or libvirt does not describe it. */
  Optional<GuestProcess> find(Guest guest);

  /** Whether a guest with this UUID and name has any process now. */
  boolean hasProcess(UUID guest, String name);

  /**
   * Whether a process is alive, even if libvirt does not describe it. A hostile one can block this.
   */
  boolean isAlive(UUID guest, int pid);

  /** Returns the pid of a process, with its start time unless it has exited. */
  RunId idOf(Guest guest);

  /** Makes sure that {@link #poll} reports the exit of a process that is about to be recorded. */
  void watch(GuestProcess process);

  /** Says why a process has exited; empty while libvirt has yet to say that. */
  Optional<GuestWatch.Ending> endingOf(Guest exited);

  /** Returns why libvirt has halted guests. */
  Map<Guest, Halt> halts();

  /**
   * Whether a person has suspended a guest. A suspension for a shutdown of the host does not count.
   */
  boolean isSuspendedByUser(GuestProcess process);

  /** Whether this host is being shut down or rebooted. */
  boolean isHostShuttingDown();

  /** Returns this host's memory outside its pools of huge pages, in MiB. */
  long installedMemory();

  /** Kills a process, and does not wait for its exit. */
  void kill(Guest guest);
}
