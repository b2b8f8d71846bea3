// SPDX-License-Identifier: Apache-2.0

/**
 * libvirt's XML files as Java objects: {@link dev.leasehold.libvirt.domain.Domain} is the
 * definition of a guest, and {@link dev.leasehold.libvirt.domain.DomainStatus} is the status file
 * of a guest that has a process. No other package looks into XML.
 *
 * <p>This package only reads. It must not know about leases, and must not open a disk image.
 */
@NullMarked
package dev.leasehold.libvirt.domain;

import org.jspecify.annotations.NullMarked;
