// SPDX-License-Identifier: Apache-2.0
/**
 * The guard: a small process that outlives the daemon, owns the watchdog device, and stops the
 * holders of expired leases while no daemon runs
 * (docs/decisions/0103-the-guard-owns-the-watchdog.md). The guard must never touch the shared
 * storage, or read the configuration.
 */
@NullMarked
package dev.leasehold.daemon.guard;

import org.jspecify.annotations.NullMarked;
