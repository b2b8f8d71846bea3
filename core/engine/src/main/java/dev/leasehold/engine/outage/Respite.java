// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.outage;

import java.time.Duration;

/**
 * How much longer than usual this host waits for another host, because of that host's {@link
 * OutageTerms} or of a promise to it.
 *
 * @param extra is added to 8 io timeouts after its last renewal; negative for a fast failover
 * @param promised for how long a promise of this host still runs that goes beyond those 8 io
 *     timeouts
 * @param isSpared whether the host may be riding out an outage, so that it must not be fenced
 */
public record Respite(Duration extra, Duration promised, boolean isSpared) {
  /** For a host that states no terms. */
  public static final Respite NONE = new Respite(Duration.ZERO, Duration.ZERO, false);
}
