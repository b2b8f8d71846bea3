// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;

/** What a lease and its holders' hosts together make of it. */
enum LeaseState {
  /** Nobody holds it. */
  FREE,
  /** One holder alone. */
  EXCLUSIVE,
  /** Holders that share it. */
  SHARED,
  /** Whoever held it has ended, and others may take it at a known time. */
  KEPT,
  /** It was taken away; its file is about to be removed. */
  CLEARED,
  /** Its file cannot be used. */
  DAMAGED;

  /** In one word. */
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
