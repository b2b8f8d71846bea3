// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.rules.Decision;
import java.util.Optional;
import java.util.UUID;

/** What the {@link StartQueue} needs to know of one guest. No method blocks on shared storage. */
interface StartCandidate {

  UUID uuid();

  /** Returns the last decision about the guest; empty before its first round. */
  Optional<Decision> decision();

  /** Whether Leasehold is starting the guest on this host. */
  boolean isStarting();

  /** Whether a start that a person has asked for waits for its memory. */
  boolean isStartRequested();

  /** Returns the guest's shared record, as far as this host knows it. */
  Optional<GuestRecord> record();

  String name();

  /** Returns the MiB that the guest takes of a host's memory; 0 if that is not known. */
  long memory();

  /**
   * Returns the MiB that no other guest may take. A guest that is about to come back to this host
   * keeps its memory, because its start does not ask for room.
   */
  long reservedMemory();

  /** Whether this host is to start the guest at boot, or after an outage. */
  boolean isStartPending();

  /** Whether a mount or a device that this host's definition of the guest needs is missing. */
  boolean lacksStorage();

  /**
   * Whether the guest is to be started because this host has booted or rejoined, and not in a
   * failover.
   */
  boolean startsAtBoot();

  /** Returns the guest's process on this host. */
  Optional<GuestProcess> process();

  /** Returns the guest's position in {@code restart_first}; the lowest is started first. */
  int rank();
}
