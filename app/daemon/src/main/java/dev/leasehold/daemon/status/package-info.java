// SPDX-License-Identifier: Apache-2.0

/**
 * The daemon's report in full, as the commands and the status page draw it: with the verdict, and
 * with the hosts and the leases of each store (docs/decisions/0098-one-report.md). Nothing here
 * writes to shared storage, and nothing here decides about a lease or a failover.
 */
@NullMarked
package dev.leasehold.daemon.status;

import org.jspecify.annotations.NullMarked;
