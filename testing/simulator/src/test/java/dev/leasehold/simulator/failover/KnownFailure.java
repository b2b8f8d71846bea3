// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.simulator.kernel.Invariant;
import java.util.Locale;

/**
 * A fault of the product that the checks find, and that is not fixed yet. The check that finds a
 * violation also tells whether it has one of these causes, and the run then goes on. The test of
 * seeds counts them. A scenario must have the line {@code known-failure INVARIANT CAUSE} for each.
 *
 * <p>Some scenario must show each of them. So the fix of a fault fails a test until its constant is
 * deleted here.
 */
enum KnownFailure {
  /** {@code status --monitor} says OK while its host has not confirmed that the guests run. */
  UNCONFIRMED_STATE(Invariant.FALSE_GREEN),

  /** A host that has missed its own renewals dates another host's last heartbeat all the same. */
  HEARTBEAT_AFTER_A_GAP(Invariant.FALSE_ABSENCE),

  /**
   * A host that has missed its own renewals misstates how long a dead host was silent before its
   * guest was restarted.
   */
  SILENCE_AFTER_A_GAP(Invariant.FALSE_RESTART),

  /**
   * A write of {@code leasehold fenced} lands after its victim has joined again and died again. It
   * replaces the last heartbeat, so nothing proves the second death.
   */
  LATE_FENCING_WRITE(Invariant.STAYS_DOWN),

  /**
   * After a {@link #LATE_FENCING_WRITE}, the hosts may fail to report the second death and the
   * guests that are down.
   */
  DEATH_HIDDEN_BY_FENCING(Invariant.UNTOLD);

  private final Invariant invariant;

  KnownFailure(Invariant invariant) {
    this.invariant = invariant;
  }

  Invariant invariant() {
    return invariant;
  }

  /** Returns the line of a scenario file that marks it with this failure. */
  String mark() {
    return "known-failure " + invariant + " " + name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
