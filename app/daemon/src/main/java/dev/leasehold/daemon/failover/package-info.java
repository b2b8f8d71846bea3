// SPDX-License-Identifier: Apache-2.0

/**
 * The daemon's part in {@code restart_guests} (docs/restarts.md): keeps the records of this host's
 * guests, shows the world to {@link dev.leasehold.guests.failover.Restarter}, and starts what that
 * chooses with {@code virsh}. It must not decide which guest is started.
 */
@NullMarked
package dev.leasehold.daemon.failover;

import org.jspecify.annotations.NullMarked;
