// SPDX-License-Identifier: Apache-2.0
/**
 * The services for libvirt: its lock socket, the cluster in which its guests have their leases, and
 * the watch for guests without leases. They only connect the modules {@code guests} and {@code
 * cluster} to the daemon, and decide nothing about a lease.
 */
@NullMarked
package dev.leasehold.daemon.libvirt;

import org.jspecify.annotations.NullMarked;
