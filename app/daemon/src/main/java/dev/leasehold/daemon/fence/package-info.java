// SPDX-License-Identifier: Apache-2.0

/**
 * Has hosts switched off that are silent and whose disks are wanted, if a command for that is
 * configured. It decides when to ask and who asks; how leases are freed is in {@link
 * dev.leasehold.lease.FencedHost}.
 */
@NullMarked
package dev.leasehold.daemon.fence;

import org.jspecify.annotations.NullMarked;
