// SPDX-License-Identifier: Apache-2.0
/**
 * The guests of libvirt: what their definitions say ({@code .domain}), which leases they need and
 * when ({@code .leases}), their failover ({@code .failover}), and whether libvirt is set up to ask
 * for leases ({@code .check}). The facts are in docs/spec/libvirt-lockd.md and
 * docs/spec/libvirt-sanlock.md.
 *
 * <p>Nothing here reads or writes a lease area, or knows a socket. The cluster says where a lease
 * lies, and the engine acquires it.
 */
@NullMarked
package dev.leasehold.guests;

import org.jspecify.annotations.NullMarked;
