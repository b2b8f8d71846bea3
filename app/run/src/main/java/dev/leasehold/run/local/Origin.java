// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.HostPorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;

/**
 * Where a run was started: that tells whether its process ids and times mean anything here.
 *
 * @param suspendedSeconds how long the host had been suspended since its boot, within a second
 * @param pidNamespace in which the process ids are (inode number of /proc/self/ns/pid)
 */
public record Origin(String bootId, long suspendedSeconds, long pidNamespace) {
  /** Of a run that this process starts now. */
  static Origin now() {
    return new Origin(HostPorts.processes().bootId(), suspendedByNow(), ownPidNamespace());
  }

  /** Whether this host has not been booted since. */
  boolean isThisBoot() {
    return bootId.equals(HostPorts.processes().bootId());
  }

  /** Whether this process knows processes by the same numbers. */
  public boolean isThisPidNamespace() {
    return pidNamespace == ownPidNamespace();
  }

  /** Seconds for which this host has been suspended since. */
  long suspendedSince() {
    return Math.max(0, suspendedByNow() - suspendedSeconds);
  }

  /** The difference of the two clocks. */
  private static long suspendedByNow() {
    long sinceBoot = Duration.ofNanos(HostPorts.clock().bootNanos()).toSeconds();
    return Math.max(0, sinceBoot - HostPorts.clock().monotonicSeconds());
  }

  private static long ownPidNamespace() {
    try {
      return (long) Files.getAttribute(Path.of("/proc/self/ns/pid"), "unix:ino");
    } catch (IOException e) {
      throw new IllegalStateException("/proc is not mounted", e);
    }
  }
}
