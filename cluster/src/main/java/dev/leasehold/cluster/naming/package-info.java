// SPDX-License-Identifier: Apache-2.0

/**
 * Derives the names of a disk's leases from its path (docs/spec/libvirt-sanlock.md 4,
 * docs/internals/design.md "Aliases").
 *
 * <p>This package examines disks, never leases, and changes nothing.
 */
@NullMarked
package dev.leasehold.cluster.naming;

import org.jspecify.annotations.NullMarked;
