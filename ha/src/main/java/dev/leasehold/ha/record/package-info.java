// SPDX-License-Identifier: Apache-2.0

/**
 * What all hosts know of the guests, and how that is kept in the lease store: the {@link
 * dev.leasehold.ha.record.GuestRecord} of each guest, the {@link dev.leasehold.ha.record.Policy
 * policies} of administrators, and the offers of the hosts.
 *
 * <p>This package must not decide which guest is started, and reads none of libvirt's files.
 */
@NullMarked
package dev.leasehold.ha.record;

import org.jspecify.annotations.NullMarked;
