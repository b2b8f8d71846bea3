// SPDX-License-Identifier: Apache-2.0

/**
 * Fences unresponsive hosts whose disks are wanted, if {@code fence_command} is configured. This
 * package decides when to run the command, and on which host; {@link
 * dev.leasehold.lease.FencedHost} frees the leases.
 */
@NullMarked
package dev.leasehold.daemon.fence;

import org.jspecify.annotations.NullMarked;
