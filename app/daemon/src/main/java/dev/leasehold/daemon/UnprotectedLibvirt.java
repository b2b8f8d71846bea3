// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.ProblemText;
import dev.leasehold.guests.check.LockSocket;
import java.util.Optional;

/**
 * Watches whether libvirt on this host starts guests without leases, for the report, the events and
 * the other hosts. Only one thread may call {@link #poll}.
 */
final class UnprotectedLibvirt {
  private final DaemonContext context;
  private final LeaseholdConfig config;
  private boolean wasFound;
  private volatile boolean isConfirmed;
  private volatile boolean usesSanlockPlugin;

  UnprotectedLibvirt(DaemonContext context, LeaseholdConfig config) {
    this.context = context;
    this.config = config;
  }

  /**
   * Returns the problem as it is now, so that {@code status} is right at once after a repair. A
   * daemon that runs beside the host's daemon is not responsible for the host's libvirt.
   */
  Optional<Problem> problem() {
    if (!context.environment().ownsState()) {
      return Optional.empty();
    }
    return LockSocket.unasked(config)
        .map(
            found ->
                ProblemKind.LIBVIRT_UNPROTECTED
                    .problem()
                    .because(found.words())
                    .with(Field.REMEDY, found.remedy()));
  }

  /**
   * Records the beginning and the end of the problem as events. Two polls in a row must find it,
   * because {@code leasehold setup} starts the daemon a moment before it configures libvirt.
   */
  void poll() {
    usesSanlockPlugin = LockSocket.usesSanlockPlugin();
    Optional<Problem> found = problem();
    isConfirmed = wasFound && found.isPresent();
    wasFound = found.isPresent();
    if (found.isEmpty()) {
      context.events().libvirtProtected();
    } else if (isConfirmed) {
      context.events().libvirtUnprotected(ProblemText.sentence(found.get()));
    }
  }

  /** Whether network disks get leases, which sanlock's plugin never asks for. Does not block. */
  boolean leasesNetworkDisks() {
    return !usesSanlockPlugin;
  }

  /** Whether the last two polls have found the problem. Does not block. */
  boolean isConfirmed() {
    return isConfirmed;
  }
}
