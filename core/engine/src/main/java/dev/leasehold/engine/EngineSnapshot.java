// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.ondisk.Name;
import java.util.List;

/**
 * The engine's lockspaces, leases and holders at one moment.
 *
 * @param hostName the name in this engine's host leases
 * @param bootId identity of this boot of the host
 * @param watchdogProtects whether this host has a watchdog that can reset it
 * @param watchdogArmed for how many lockspaces a reset is armed now
 * @param lockspaces the joined lockspaces, then those being removed, then those being added
 * @param resources holders and leases
 */
public record EngineSnapshot(
    Name hostName,
    String bootId,
    boolean watchdogProtects,
    int watchdogArmed,
    List<LockspaceView> lockspaces,
    ResourceSnapshot resources) {

  /** Copies the list. */
  public EngineSnapshot {
    lockspaces = List.copyOf(lockspaces);
  }
}
