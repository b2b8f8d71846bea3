// SPDX-License-Identifier: Apache-2.0
/**
 * The daemon's events, which an operator may need to act on. Each is one structured line of the
 * log, and is counted and remembered for the status page. The events of a lasting condition come
 * from {@link dev.leasehold.daemon.events.ProblemTracker}. This package is active with or without
 * HTTP, and decides nothing.
 */
@NullMarked
package dev.leasehold.daemon.events;

import org.jspecify.annotations.NullMarked;
