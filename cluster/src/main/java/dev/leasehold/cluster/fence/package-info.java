// SPDX-License-Identifier: Apache-2.0

/**
 * Fences unresponsive hosts whose disks are wanted, if {@code fence_command} is configured. This
 * package decides when to run the command, and on which host; {@link
 * dev.leasehold.lease.FencedHost} frees the leases. It does all I/O through ports, so that the
 * simulator plays it.
 */
@NullMarked
package dev.leasehold.cluster.fence;

import org.jspecify.annotations.NullMarked;
