// SPDX-License-Identifier: Apache-2.0

/**
 * Disks as users name them, and the lease directory with the names of the leases in it. The
 * directory has the layout of libvirt's sanlock plugin (docs/spec/libvirt-sanlock.md section 4).
 */
@NullMarked
package dev.leasehold.console.disk;

import org.jspecify.annotations.NullMarked;
