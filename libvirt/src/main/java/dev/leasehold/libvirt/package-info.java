// SPDX-License-Identifier: Apache-2.0
/**
 * The guests of libvirt: what their definitions say ({@code .domain}), which leases they need and
 * when ({@code .leases}), the socket at which libvirt asks for them ({@code .virtlockd}), the calls
 * of libvirt ({@code .client}), and whether libvirt is set up to ask for leases ({@code .check}).
 * The facts are in docs/spec/libvirt-lockd.md and docs/spec/libvirt-sanlock.md.
 *
 * <p>Nothing here reads or writes a lease area, or restarts a guest. The cluster says where a lease
 * lies, and the engine acquires it.
 */
@NullMarked
package dev.leasehold.libvirt;

import org.jspecify.annotations.NullMarked;
