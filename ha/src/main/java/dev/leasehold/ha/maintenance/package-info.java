// SPDX-License-Identifier: Apache-2.0

/**
 * The work of commands on the cluster's records: the retirement of a host
 * (docs/guide/maintenance.md), the cleanup after deleted guests, and the recovery of a site
 * (docs/guide/recovery.md).
 *
 * <p>This package must not print or ask anything itself, and must not call libvirt. Guests are
 * moved, started and stopped by the daemons, in {@code dev.leasehold.ha.control}.
 */
@NullMarked
package dev.leasehold.ha.maintenance;

import org.jspecify.annotations.NullMarked;
