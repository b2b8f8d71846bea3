// SPDX-License-Identifier: Apache-2.0

/**
 * The formats of the files that the daemon writes and that commands read, even if no daemon runs:
 * the journal of holders, the losses of leases, and the events. This package decides nothing by
 * their content.
 */
@NullMarked
package dev.leasehold.daemon.files;

import org.jspecify.annotations.NullMarked;
