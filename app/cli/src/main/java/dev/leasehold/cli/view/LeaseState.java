// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;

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

  static LeaseState of(LeaseLine lease, Function<HolderLine, Holding> holdings) {
    if (lease.fault().isPresent()) {
      return DAMAGED;
    }
    if (lease.cleared()) {
      return CLEARED;
    }
    List<Holding> all = lease.holders().stream().map(holdings).toList();
    List<Holding> held = all.stream().filter(Holding::holds).toList();
    if (held.isEmpty()) {
      return all.stream().anyMatch(Holding::isKept) ? KEPT : FREE;
    }
    return held.stream().allMatch(one -> one.holder().shared()) ? SHARED : EXCLUSIVE;
  }
}
