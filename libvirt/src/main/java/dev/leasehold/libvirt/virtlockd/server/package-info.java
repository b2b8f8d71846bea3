// SPDX-License-Identifier: Apache-2.0
/**
 * The socket at which libvirt's unmodified {@code lockd} driver asks for leases, in the place of
 * virtlockd (docs/spec/libvirt-lockd.md): who may connect, what each procedure means, and the
 * errors that {@code virsh} shows.
 */
@NullMarked
package dev.leasehold.libvirt.virtlockd.server;

import org.jspecify.annotations.NullMarked;
