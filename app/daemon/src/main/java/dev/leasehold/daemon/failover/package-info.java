// SPDX-License-Identifier: Apache-2.0

/**
 * The daemon's part in {@code restart_guests} (docs/guide/high-availability.md): keeps the records
 * of this host's guests, implements the port of {@link dev.leasehold.guests.failover.Restarter},
 * and starts the guests that it chooses through the port {@link
 * dev.leasehold.guests.libvirt.Libvirt}. It must not decide which guest is started.
 */
@NullMarked
package dev.leasehold.daemon.failover;

import org.jspecify.annotations.NullMarked;
