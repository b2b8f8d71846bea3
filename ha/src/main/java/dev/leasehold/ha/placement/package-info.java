// SPDX-License-Identifier: Apache-2.0

/**
 * Which host can take which guest. The failover check, a failover, a drain and a start all ask
 * {@link dev.leasehold.ha.placement.Placement}, so they cannot differ.
 *
 * <p>This package must do no I/O.
 */
@NullMarked
package dev.leasehold.ha.placement;

import org.jspecify.annotations.NullMarked;
