// SPDX-License-Identifier: Apache-2.0
/**
 * Commands that the configuration names, run outside of the daemon. This package knows nothing of
 * leases, and decides nothing.
 */
@NullMarked
package dev.leasehold.daemon.command;

import org.jspecify.annotations.NullMarked;
