// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.libvirt.check.LockSocket;
import dev.leasehold.report.Report;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * Watches whether libvirt on this host starts guests without leases, or cannot reach the daemon,
 * for the report, the events and the other hosts. The daemon never hears of such starts.
 */
public final class UnprotectedLibvirt extends Service {
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

  /** Asking systemd starts a process, so a healthy host asks only at every twelfth poll. */
  private static final int POLLS_PER_SOCKET_CHECK = 12;

  private final LeaseholdConfig config;
  private final BooleanSupplier asksVirtlockd;
  private final Supplier<Optional<Problem>> findDenial;
  private long polls;
  private boolean wasFound;
  private volatile boolean isVirtlockds;
  private volatile Optional<Problem> denial = Optional.empty();
  private volatile boolean isConfirmed;
  private volatile boolean usesSanlockPlugin;

  /** Creates the watch on this host's libvirt. */
  public UnprotectedLibvirt(DaemonContext context, LeaseholdConfig config) {
    this(context, config, LockSocket::isVirtlockds, LockSocket::denied);
  }

  UnprotectedLibvirt(
      DaemonContext context,
      LeaseholdConfig config,
      BooleanSupplier asksVirtlockd,
      Supplier<Optional<Problem>> findDenial) {
    super(context, "lock manager check");
    this.config = config;
    this.asksVirtlockd = asksVirtlockd;
    this.findDenial = findDenial;
  }

  /** A daemon that runs beside the host's daemon is not responsible for the host's libvirt. */
  @Override
  public void start() {
    if (context.environment().ownsState()) {
      repeat("leasehold-lock-manager", POLL_INTERVAL, this::poll);
    }
  }

  @Override
  public void report(Report.Builder report) {
    problem().ifPresent(report::addProblem);
    denial.ifPresent(report::addProblem);
  }

  /** Reads libvirt's files anew, so that {@code status} is right at once after their repair. */
  private Optional<Problem> problem() {
    return isVirtlockds
        ? Optional.of(LockSocket.VIRTLOCKD_ANSWERS)
        : servesLibvirt() ? LockSocket.unasked(config) : Optional.empty();
  }

  /**
   * Whether libvirt is meant to ask this daemon. Without the virtlockd socket that is assumed only
   * once the lease store is joined, as libvirt's sanlock plugin has the daemon do.
   */
  private boolean servesLibvirt() {
    return context.environment().ownsState()
        && (config.virtlockdSocket().isPresent()
            || context
                .store()
                .filter(joined -> joined.spec().path().equals(config.lockspacePath()))
                .isPresent());
  }

  /**
   * Checks libvirt. The other hosts learn of the problem only if two polls in a row find it,
   * because {@code leasehold setup} starts the daemon a moment before it configures libvirt. Only
   * one thread may call this method.
   */
  void poll() {
    usesSanlockPlugin = LockSocket.usesSanlockPlugin();
    if (polls++ % POLLS_PER_SOCKET_CHECK == 0 || isVirtlockds || denial.isPresent()) {
      isVirtlockds = asksVirtlockd.getAsBoolean();
      // The check connects to the socket, which would make systemd start the daemon behind it.
      denial = isVirtlockds || isClosed() ? Optional.empty() : findDenial.get();
    }
    Optional<Problem> found = problem();
    isConfirmed = wasFound && found.isPresent();
    wasFound = found.isPresent();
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
