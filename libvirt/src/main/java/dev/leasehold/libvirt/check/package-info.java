// SPDX-License-Identifier: Apache-2.0

/**
 * The checks of {@code leasehold check}: what is wrong with the setup of this host, and how to fix
 * it.
 *
 * <p>This package joins no lockspace and takes no lease. It writes only a probe file in the lease
 * directory, which it removes.
 */
@NullMarked
package dev.leasehold.libvirt.check;

import org.jspecify.annotations.NullMarked;
