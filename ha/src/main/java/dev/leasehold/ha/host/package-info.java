// SPDX-License-Identifier: Apache-2.0

/**
 * This host's side of high availability: libvirt's files and calls, the guests' processes, their
 * images and their firmware state. {@link dev.leasehold.ha.host.LocalGuests}, {@link
 * dev.leasehold.ha.host.DefinitionFiles} and {@link dev.leasehold.ha.host.GuestStarter} implement
 * the ports of the package {@code control}. QEMU's user can write much of what is read here
 * (SECURITY.md).
 *
 * <p>This package must not decide the state of a guest, or when a guest is started.
 */
@NullMarked
package dev.leasehold.ha.host;

import org.jspecify.annotations.NullMarked;
