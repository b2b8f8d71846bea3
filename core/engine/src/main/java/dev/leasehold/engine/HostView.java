// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.outage.Respite;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;

/**
 * One host of a lockspace as it was last seen. All times except {@code timestamp} are whole seconds
 * of our own boot-time clock; 0 means never.
 *
 * @param hostId the host id whose sector was read
 * @param ownerId as the record says; normally the host id, 0 if it was never used
 * @param generation rises with every join of that host
 * @param ownerName the host's name
 * @param timestamp in seconds of that host's own clock; 0 if it has left
 * @param ioTimeout that host's io timeout in seconds
 * @param firstCheck when we first read its record
 * @param lastCheck when we last read its record
 * @param lastLive when we last saw its record change
 * @param lastRequest when we last accepted a request from it
 * @param state the verdict at the time of the call
 * @param declaredDead whether it was declared dead
 * @param neverExpires whether its leases become free only when it is declared dead or releases them
 * @param fireTimeout the watchdog fire timeout in seconds by which that host is waited for, as far
 *     as it is known
 * @param respite how much longer than 8 io timeouts plus the fire timeout it is waited for
 */
public record HostView(
    long hostId,
    long ownerId,
    long generation,
    Name ownerName,
    long timestamp,
    int ioTimeout,
    long firstCheck,
    long lastCheck,
    long lastLive,
    long lastRequest,
    HostState state,
    boolean declaredDead,
    boolean neverExpires,
    int fireTimeout,
    Respite respite) {

  /** Returns the host's id and its generation. */
  public Member member() {
    return new Member(hostId, generation);
  }
}
