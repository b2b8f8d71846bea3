// SPDX-License-Identifier: Apache-2.0

/**
 * Gives the engine's state to the maker of the report, and serves the report at the daemon's
 * sockets. Nothing here writes to shared storage, and nothing here decides about a lease or a
 * failover.
 */
@NullMarked
package dev.leasehold.daemon.status;

import org.jspecify.annotations.NullMarked;
