// SPDX-License-Identifier: Apache-2.0
/**
 * The end of a daemon that is stopped or restarted, or whose host shuts down. Nothing here may end
 * the daemon while leases are held and no successor can start, unless the host shuts down.
 */
@NullMarked
package dev.leasehold.daemon.shutdown;

import org.jspecify.annotations.NullMarked;
