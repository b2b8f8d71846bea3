// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import java.util.Locale;

/** The state of a lease, judged by its file and by the hosts of its holders. */
enum LeaseState {
  /** Nobody holds the lease. */
  FREE,
  /** One holder has the lease exclusively. */
  EXCLUSIVE,
  /** The holders share the lease. */
  SHARED,
  /** The holder has ended without releasing the lease, which others may take at a known time. */
  KEPT,
  /** The lease is marked as cleared, and its file is about to be removed. */
  CLEARED,
  /** The lease file cannot be used. */
  DAMAGED;

  /** The state as one word. */
  String text() {
    return name().toLowerCase(Locale.ROOT);
  }

  static LeaseState of(LeaseLine lease, View view) {
    if (lease.fault().isPresent()) {
      return DAMAGED;
    }
    if (lease.cleared()) {
      return CLEARED;
    }
    LeaseState state = FREE;
    for (HolderLine holder : lease.holders()) {
      Holding holding = view.holding(holder);
      if (holding.holds() && !holder.shared()) {
        return EXCLUSIVE;
      }
      if (holding.holds()) {
        state = SHARED;
      } else if (holding.isKept() && state == FREE) {
        state = KEPT;
      }
    }
    return state;
  }
}
