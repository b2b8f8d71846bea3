// SPDX-License-Identifier: Apache-2.0
/**
 * The leases of a guest's QEMU process: which it needs, when it gets them and gives them up, and
 * why a start is refused, with a message that says what to do.
 *
 * <p>This package must know nothing of sockets or their protocols, and nothing of stores but what
 * {@link dev.leasehold.cluster.Cluster} answers.
 */
@NullMarked
package dev.leasehold.libvirt.leases;

import org.jspecify.annotations.NullMarked;
