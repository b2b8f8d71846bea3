// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import java.time.Duration;

/**
 * How much longer than usual this host waits for another host, because of that host's {@link
 * OutageTerms} or of a promise to it.
 *
 * @param extra the time that is added to the usual wait; negative for a fast failover
 * @param promised the remaining time of this host's promise to it; zero unless the promise lasts
 *     beyond 8 io timeouts after its last renewal
 * @param isSpared whether the host must not be fenced, because it may be surviving a storage
 *     outage, or the storage may have split
 * @param isSplit whether the storage has split, so that no host counts as dead
 */
public record Respite(Duration extra, Duration promised, boolean isSpared, boolean isSplit) {
  /** For a host that states no terms. */
  public static final Respite NONE = new Respite(Duration.ZERO, Duration.ZERO, false, false);
}
