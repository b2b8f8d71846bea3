// SPDX-License-Identifier: Apache-2.0

/**
 * Starts guests again that were lost with their host (docs/restarts.md).
 *
 * <p>The leases say which guests are lost. A {@link dev.leasehold.guests.failover.GuestRecord}
 * beside them says what each guest is, and which leases it had. {@link
 * dev.leasehold.guests.failover.Restarter} decides who starts what, and touches the world through a
 * port only.
 *
 * <p>Nothing here gives a lease, and nothing here asks libvirt: it may be waiting for our answer.
 */
@NullMarked
package dev.leasehold.guests.failover;

import org.jspecify.annotations.NullMarked;
