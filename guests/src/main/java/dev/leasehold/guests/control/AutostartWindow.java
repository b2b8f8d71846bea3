// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.control;

import java.time.Duration;
import java.util.Optional;

/** The time in which libvirt does its own autostart, and answers nobody. Thread-safe. */
final class AutostartWindow {
  /**
   * How long libvirt's whole autostart waits until this host has joined its stores. A join usually
   * takes two io timeouts, and systemd gives libvirt 90 s to start.
   */
  private static final Duration WAIT = Duration.ofSeconds(45);

  /** For this long, the silence of libvirt is not reported as a fault. */
  private static final Duration LONGEST = Duration.ofMinutes(10);

  private final Ports ports;
  private final long createdAt;
  private Optional<Long> firstAskedAt = Optional.empty();

  AutostartWindow(Ports ports) {
    this.ports = ports;
    this.createdAt = ports.nanos();
  }

  /**
   * Whether a guest that libvirt's autostart is starting may wait longer for this host to join its
   * store. All such guests share one waiting time, which begins with the first call.
   */
  synchronized boolean mayWait() {
    long now = ports.nanos();
    firstAskedAt = firstAskedAt.or(() -> Optional.of(now));
    return now - firstAskedAt.orElseThrow() < WAIT.toNanos();
  }

  /**
   * Whether libvirt may be busy with its autostart.
   *
   * @param isAnyDue whether a guest is yet to be started by its autostart
   */
  synchronized boolean mayBeOpen(boolean isAnyDue) {
    return !ports.starts().hasLibvirtAnswered()
        && (firstAskedAt.isPresent() || isAnyDue)
        && ports.nanos() - firstAskedAt.orElse(createdAt) < LONGEST.toNanos();
  }
}
