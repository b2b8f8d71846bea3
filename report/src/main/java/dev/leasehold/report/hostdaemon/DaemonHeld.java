// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

/**
 * A lease that the daemon holds for a process.
 *
 * @param lease the name of the lease
 * @param pid the holder's pid; 0 if the process has ended and the lease is kept
 * @param process the name of the process; empty if it is not known
 */
public record DaemonHeld(String lease, boolean shared, int pid, String process) {}
