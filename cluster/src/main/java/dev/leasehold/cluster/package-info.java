// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster: its lease store, its hosts, and the settings that they share. {@link
 * dev.leasehold.cluster.Cluster} is the daemon's entry point. All code outside the engine judges
 * hosts by {@link dev.leasehold.cluster.Heartbeat}.
 *
 * <p>This package must know nothing of guests or of libvirt, and must not ask whether a store is a
 * directory or a device. It touches the world only through the engine and {@link
 * dev.leasehold.cluster.host.HostSystem}, so that the simulator can run it.
 */
@NullMarked
package dev.leasehold.cluster;

import org.jspecify.annotations.NullMarked;
