// SPDX-License-Identifier: Apache-2.0

/**
 * Failover: restarts the guests that were lost with their host (docs/guide/high-availability.md).
 *
 * <p>The leases say which guests are lost. A {@link dev.leasehold.guests.failover.GuestRecord}
 * beside them says what each guest is, and which leases it had. {@link
 * dev.leasehold.guests.failover.Restarter} decides which host starts which guest, and does all I/O
 * through a port.
 *
 * <p>This package grants no lease. Only the failover check calls libvirt, and only with questions.
 */
@NullMarked
package dev.leasehold.guests.failover;

import org.jspecify.annotations.NullMarked;
