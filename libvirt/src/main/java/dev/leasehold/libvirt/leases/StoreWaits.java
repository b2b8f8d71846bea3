// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * Fits the waits of a guest to how the lease store answers this host's renewals. No wait of this
 * class decides about safety. Thread-safe.
 */
record StoreWaits(LeaseManager manager, DiskLeases.World world) {
  /** A release or a conversion of a lease takes at most this many reads and writes in a row. */
  private static final int TRANSFERS = 6;

  /** Several hosts that share one backing file at the same moment need several ballots each. */
  private static final int CONTENDED_TRANSFERS = 100;

  /** Within this many io timeouts, a renewal shows an outage, or a failed release is repeated. */
  private static final int IO_TIMEOUTS = 4;

  private static final Duration RETRY_DELAY = Duration.ofMillis(500);

  /** A change of leases that may be repeated after it has failed. */
  @FunctionalInterface
  interface Change {
    void make(boolean isRepeated) throws LeaseFailure;
  }

  /** How long another host may need to give a lease up. */
  Duration releaseTime() {
    return latency().multipliedBy(TRANSFERS);
  }

  /** How long a lease may be busy with a ballot or a release of another holder on this host. */
  Duration changeTime() {
    return latency().multipliedBy(CONTENDED_TRANSFERS);
  }

  private Duration latency() {
    return store().map(it -> manager.lockspaces().latency(it.spec().name())).orElse(Duration.ZERO);
  }

  /**
   * Makes a change, and repeats it through an outage of the store for as long as this host keeps
   * its leases. Right after an outage any failure is repeated, because the lease may only be in use
   * by this host's own unfinished attempt.
   */
  void throughOutage(Change change, BooleanSupplier isWanted) throws LeaseFailure {
    Optional<Long> troubledAt = Optional.empty();
    while (true) {
      try {
        change.make(troubledAt.isPresent());
        return;
      } catch (LeaseFailure e) {
        long now = world.clock().bootNanos();
        Optional<LockspaceView> store = store();
        // A single file that fails for good must not keep the guest waiting forever.
        boolean isFirstHang = e.kind() == LeaseFailure.Kind.HANGS && troubledAt.isEmpty();
        if (isFirstHang || store.flatMap(LockspaceView::lastResult).isPresent()) {
          troubledAt = Optional.of(now);
        }
        long settling =
            Duration.ofSeconds(store.map(LockspaceView::ioTimeout).orElse(0)).toNanos()
                * IO_TIMEOUTS;
        if (troubledAt.filter(at -> now - at < settling).isEmpty() || !isWanted.getAsBoolean()) {
          throw e;
        }
        world.tasks().sleep(RETRY_DELAY);
      }
    }
  }

  private Optional<LockspaceView> store() {
    return manager.lockspaces().all().stream()
        .filter(it -> StoreAddress.isStore(it.spec().name().toString()) && !it.dead())
        .findFirst();
  }
}
