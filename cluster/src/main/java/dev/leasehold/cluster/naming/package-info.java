// SPDX-License-Identifier: Apache-2.0

/**
 * Derives the names of a disk's leases from its path and from its identity
 * (docs/spec/libvirt-sanlock.md 4, docs/decisions/0063-a-disk-is-known-by-what-it-is.md).
 *
 * <p>This package examines disks, never leases, and changes nothing.
 */
@NullMarked
package dev.leasehold.cluster.naming;

import org.jspecify.annotations.NullMarked;
