// SPDX-License-Identifier: Apache-2.0

/**
 * The work that an administrator orders: the drain that empties a host, the migration of a guest,
 * the retirement of a host (docs/guide/maintenance.md), and the recovery of a site
 * (docs/guide/recovery.md).
 *
 * <p>This package must not print or ask anything itself. It grants no lease: a guest that it moves
 * gets its leases as at any start.
 */
@NullMarked
package dev.leasehold.ha.maintenance;

import org.jspecify.annotations.NullMarked;
