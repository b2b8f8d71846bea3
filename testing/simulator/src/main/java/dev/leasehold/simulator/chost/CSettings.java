// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.chost;

/**
 * The configuration of one modelled C daemon.
 *
 * @param hostName the daemon's name, which is new at every start
 * @param ioTimeout the io timeout (N) in seconds
 * @param watchdogFire the watchdog timeout (W) in seconds
 * @param grace the seconds between SIGTERM and SIGKILL when the leases are lost
 */
public record CSettings(long hostId, String hostName, int ioTimeout, int watchdogFire, int grace) {}
