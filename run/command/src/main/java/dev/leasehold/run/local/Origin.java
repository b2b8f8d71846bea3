// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.HostPorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;

/**
 * The boot and pid namespace in which a run was started. They tell whether its process ids and
 * times are valid for this process.
 *
 * @param suspendedSeconds how long the host had been suspended since its boot, within a second
 * @param pidNamespace the namespace of the process ids (inode number of /proc/self/ns/pid)
 */
public record Origin(String bootId, long suspendedSeconds, long pidNamespace) {
  /** The origin of a run that this process starts now. */
  static Origin now() {
    return new Origin(HostPorts.processes().bootId(), suspendedByNow(), ownPidNamespace());
  }

  /** Whether this host has not been rebooted since the run started. */
  boolean isThisBoot() {
    return bootId.equals(HostPorts.processes().bootId());
  }

  /** Whether this process is in the run's pid namespace. */
  public boolean isThisPidNamespace() {
    return pidNamespace == ownPidNamespace();
  }

  /** Seconds for which this host has been suspended since the run started. */
  long suspendedSince() {
    return Math.max(0, suspendedByNow() - suspendedSeconds);
  }

  /** Seconds of suspension since the boot: CLOCK_BOOTTIME minus CLOCK_MONOTONIC. */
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
