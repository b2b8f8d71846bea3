// SPDX-License-Identifier: Apache-2.0

/**
 * The {@link dev.leasehold.report.status.StatusDocument} that all views draw, and the one {@link
 * dev.leasehold.report.status.ReportMaker} that fills it, in the daemon or in a command
 * (docs/decisions/0107-one-maker-of-the-report.md). Nothing here writes to shared storage, and
 * nothing here decides about a lease or a failover.
 */
@NullMarked
package dev.leasehold.report.status;

import org.jspecify.annotations.NullMarked;
