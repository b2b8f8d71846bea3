// SPDX-License-Identifier: Apache-2.0

/**
 * {@code leasehold run}: acquires leases, runs a command, releases the leases, and ensures that the
 * command never outlives them (docs/decisions/0005-run-hosts-and-local-journal.md).
 *
 * <p>A <em>run</em> is one such call with all its processes. It has two helper processes. The
 * <em>keeper</em> is an ancestor of every process that the command starts, so that all of them can
 * be found. The <em>guard</em> kills them if the run's own process dies or hangs.
 */
@NullMarked
package dev.leasehold.run;

import org.jspecify.annotations.NullMarked;
