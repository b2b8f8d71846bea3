// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.engine.port.Processes.ProcessId;

/**
 * A process with leases in one lockspace, as the guard knows it.
 *
 * @param test the name of the lockspace's watchdog test
 * @param expiresAt when the leases expire, in boot-time nanoseconds
 * @param killAt when the grace period ends, in boot-time nanoseconds
 */
public record GuardedHolder(ProcessId process, String test, long expiresAt, long killAt) {}
