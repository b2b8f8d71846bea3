// SPDX-License-Identifier: Apache-2.0

/**
 * What the runs of one machine know of each other without a daemon: a record of each live run, and
 * the release of the leases that dead runs left
 * (docs/decisions/0005-run-hosts-and-local-journal.md).
 */
@NullMarked
package dev.leasehold.run.local;

import org.jspecify.annotations.NullMarked;
