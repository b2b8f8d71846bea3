// SPDX-License-Identifier: Apache-2.0

/**
 * The one port to libvirt, {@link dev.leasehold.libvirt.client.Libvirt}, with its real side {@link
 * dev.leasehold.libvirt.client.Virsh}, and what is concluded from libvirt's events ({@link
 * dev.leasehold.libvirt.client.GuestWatch}). docs/decisions/0091-libvirt-is-asked-through-virsh.md
 * has the reasons.
 *
 * <p>libvirt may be waiting for the daemon's answer, so no thread that answers libvirt may call the
 * port. This package grants no lease, and the stop of a guest whose leases are lost must not depend
 * on it.
 */
@NullMarked
package dev.leasehold.libvirt.client;

import org.jspecify.annotations.NullMarked;
