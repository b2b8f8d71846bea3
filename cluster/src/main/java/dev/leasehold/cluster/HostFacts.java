// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

/**
 * What a daemon tells the other hosts about its machine.
 *
 * @param version of Leasehold
 * @param hasWatchdog whether a watchdog resets the host if its guests cannot be stopped
 * @param room the memory that it has for further guests, in MiB
 */
public record HostFacts(String version, boolean hasWatchdog, long room) {}
