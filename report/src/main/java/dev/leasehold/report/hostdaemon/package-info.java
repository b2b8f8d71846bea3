// SPDX-License-Identifier: Apache-2.0
/**
 * Queries this host's daemon, Leasehold's or sanlock's, at the sanlock socket: its lockspaces and
 * their state, its watchdog, and what it has seen of other hosts. This package changes nothing,
 * never waits long, and does not read the storage itself.
 */
@NullMarked
package dev.leasehold.report.hostdaemon;

import org.jspecify.annotations.NullMarked;
