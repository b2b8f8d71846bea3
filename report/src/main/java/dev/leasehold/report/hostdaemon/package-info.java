// SPDX-License-Identifier: Apache-2.0
/**
 * What a daemon says of itself: its lockspaces and their state, its watchdog, and what it has seen
 * of other hosts. Commands get that as JSON, and {@code leasehold run} from the sanlock socket.
 * This package changes nothing, never waits long, and does not read the storage itself.
 */
@NullMarked
package dev.leasehold.report.hostdaemon;

import org.jspecify.annotations.NullMarked;
