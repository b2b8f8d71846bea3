// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.linux.SystemProgram;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Asks logind and systemd whether this host is being shut down or rebooted. A guest that ends then
 * was stopped by libvirt-guests, by libvirt's {@code auto_shutdown} settings, by systemd or by this
 * daemon, and not by a person. Thread-safe.
 */
final class SystemShutdown {
  /**
   * How long the answer "the host is shutting down" is cached. That answer is not final, because a
   * shutdown can be cancelled.
   */
  private static final Duration REMEMBERED = Duration.ofSeconds(10);

  private final SystemProgram programs;
  private final LongSupplier nanos;
  private volatile Optional<Long> confirmedAt = Optional.empty();

  SystemShutdown(SystemProgram programs, LongSupplier nanos) {
    this.programs = programs;
    this.nanos = nanos;
  }

  /**
   * Whether the shutdown has begun. Returns false if systemd does not answer, because a guest that
   * a person has stopped must never be started.
   */
  boolean hasBegun() {
    long now = nanos.getAsLong();
    if (confirmedAt.filter(at -> now - at < REMEMBERED.toNanos()).isPresent()) {
      return true;
    }
    // logind is asked first, because it stops answering when systemd begins to stop the units.
    boolean isStopping = isPreparing() || isStoppingUnits();
    if (isStopping) {
      confirmedAt = Optional.of(now);
    }
    return isStopping;
  }

  /** Whether logind is waiting for the programs that delay a shutdown, as libvirt does. */
  private boolean isPreparing() {
    return programs
        .run(
            "busctl",
            "--auto-start=no",
            "get-property",
            "org.freedesktop.login1",
            "/org/freedesktop/login1",
            "org.freedesktop.login1.Manager",
            "PreparingForShutdown")
        .equals(Optional.of(List.of("b true")));
  }

  private boolean isStoppingUnits() {
    return programs
        .run("systemctl", "show", "--property=SystemState", "--value")
        .equals(Optional.of(List.of("stopping")));
  }
}
