// SPDX-License-Identifier: Apache-2.0

/**
 * The commands that administer what all hosts of a cluster share: {@code key}, {@code stores},
 * {@code settings}, {@code maintenance} and {@code cleanup}. They work on the lease store, and must
 * not call libvirt.
 */
@NullMarked
package dev.leasehold.cli.cluster;

import org.jspecify.annotations.NullMarked;
