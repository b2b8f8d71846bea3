// SPDX-License-Identifier: Apache-2.0
/**
 * The port through which the cluster sees the operating system of this host ({@link
 * dev.leasehold.cluster.host.HostSystem}), and its adapter for Linux. The simulator has another
 * adapter.
 *
 * <p>This package must decide nothing about leases.
 */
@NullMarked
package dev.leasehold.cluster.host;

import org.jspecify.annotations.NullMarked;
