// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.node;

/**
 * A lease that a daemon reports as held.
 *
 * @param resource the lease's name
 * @param shared whether it is held in shared mode
 * @param lver the lease's version; 0 if the daemon does not report it
 */
public record Grant(String resource, boolean shared, long lver) {}
