// SPDX-License-Identifier: Apache-2.0

/**
 * The typed report of a daemon: its host, the other hosts, the lease store, the guests and the
 * problems (docs/reference/report.md). The daemon serves the report as JSON, and commands, the
 * status page and the metrics decide by its kinds and fields, never by its sentences.
 *
 * <p>{@link dev.leasehold.cluster.fault.ProblemKind} says how a new kind of problem is added.
 */
@NullMarked
package dev.leasehold.report;

import org.jspecify.annotations.NullMarked;
