// SPDX-License-Identifier: Apache-2.0
/**
 * The protocol of libvirt's {@code lockd} driver: its bytes ({@code .rpc}) and its server ({@code
 * .server}). These packages translate calls, and must decide nothing about leases.
 */
@NullMarked
package dev.leasehold.libvirt.virtlockd;

import org.jspecify.annotations.NullMarked;
