// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.linux.SystemProgram;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Asks systemd whether this host is being shut down or rebooted. A guest that ends then was stopped
 * by libvirt-guests, by systemd or by this daemon, and not by a person. Thread-safe.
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
    boolean isStopping =
        programs
            .run("systemctl", "show", "--property=SystemState", "--value")
            .equals(Optional.of(List.of("stopping")));
    if (isStopping) {
      confirmedAt = Optional.of(now);
    }
    return isStopping;
  }
}
