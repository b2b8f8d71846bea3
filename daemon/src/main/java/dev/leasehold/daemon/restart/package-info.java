// SPDX-License-Identifier: Apache-2.0

/**
 * The daemon's part in {@code restart_guests} (docs/restarts.md): keeps the records of this host's
 * guests, shows the world to {@link dev.leasehold.libvirt.restart.Restarter}, and starts what that
 * chooses with {@code virsh}. It must not decide which guest is started.
 */
@NullMarked
package dev.leasehold.daemon.restart;

import org.jspecify.annotations.NullMarked;
