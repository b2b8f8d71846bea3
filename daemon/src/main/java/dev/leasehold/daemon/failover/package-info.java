// SPDX-License-Identifier: Apache-2.0

/**
 * Wires the controllers of guests ({@link dev.leasehold.ha.control}) into the daemon: it gives them
 * their threads and their ports, and turns what they say into the daemon's report and events.
 *
 * <p>It must not decide the state of a guest, or which guest is started.
 */
@NullMarked
package dev.leasehold.daemon.failover;

import org.jspecify.annotations.NullMarked;
