// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import java.time.Duration;

/**
 * What the daemon has seen of another host. It reads that host's record at each of its own
 * renewals.
 *
 * @param generation the generation in the record at the last read
 * @param timestamp the timestamp in the record at the last read, by that host's clock
 * @param changing whether the daemon ever saw the record change; if not, it has been unchanged
 *     since the daemon joined
 * @param readAgo how long ago the last read was
 * @param changedAgo how long ago the daemon found the record changed
 * @param respite how much longer than usual the daemon waits for the host, because of the waiting
 *     times that the host has published for a storage outage
 * @param promised the time that is left of a promise to wait for the host during a storage outage
 * @param fireTimeout the watchdog timeout in seconds that the daemon assumes for the host
 */
public record DaemonSighting(
    long generation,
    long timestamp,
    boolean changing,
    Duration readAgo,
    Duration changedAgo,
    Duration respite,
    Duration promised,
    int fireTimeout) {

  /**
   * Converts the engine's view of a host whose record it has read.
   *
   * @param bootSeconds the present time by CLOCK_BOOTTIME
   */
  public static DaemonSighting of(HostView host, long bootSeconds) {
    return new DaemonSighting(
        host.generation(),
        host.timestamp(),
        host.timestamp() != 0 && host.state() != HostState.UNKNOWN,
        Duration.ofSeconds(Math.max(0, bootSeconds - host.lastCheck())),
        Duration.ofSeconds(Math.max(0, bootSeconds - host.lastLive())),
        host.respite().extra(),
        host.respite().promised(),
        host.fireTimeout());
  }
}
