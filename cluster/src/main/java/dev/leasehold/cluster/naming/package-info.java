// SPDX-License-Identifier: Apache-2.0

/**
 * Derives the names of a disk's leases from its path (docs/spec/libvirt-sanlock.md 4, and {@code
 * lease_identity} in docs/reference/configuration.md).
 *
 * <p>This package examines disks, never leases, and changes nothing.
 */
@NullMarked
package dev.leasehold.cluster.naming;

import org.jspecify.annotations.NullMarked;
