// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.engine.port.Watchdog;

/**
 * The watchdog of a host that has none: nothing is armed, and its description says so. A lost lease
 * is then guarded only by killing its holders (docs/spec/algorithms.md 1.3, last sentence).
 * Thread-safe.
 */
public final class NoWatchdog implements Watchdog {

  /** Creates an instance; it has no state. */
  public NoWatchdog() {}

  @Override
  public boolean protects() {
    return false;
  }

  @Override
  public String description() {
    return "none: this host is not reset when holders of a lost lease cannot be killed;"
        + " leases are guarded by killing only";
  }

  @Override
  public Test open(String name) {
    return Unarmed.INSTANCE;
  }
}
