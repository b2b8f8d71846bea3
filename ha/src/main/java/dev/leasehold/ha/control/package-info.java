// SPDX-License-Identifier: Apache-2.0

/**
 * The controllers that keep the record of each guest, and restart a guest after a crash, a reboot,
 * an outage or the death of its host (docs/internals/design.md, "A failover").
 *
 * <ol>
 *   <li>{@link GuestScheduler} gives each guest a turn twice a second.
 *   <li>The guest's {@link GuestController} collects what is known in a {@link GuestView}.
 *   <li>{@link GuestMachine}, a pure function, turns that view into a {@link Decision}: a {@link
 *       GuestState}, a {@link GuestReason} and an {@link Action}.
 *   <li>The controller carries the action out on a task of its own, one action at a time.
 * </ol>
 *
 * <p>This package does not prevent split brain. The leases of the disks do that, and libvirt asks
 * for them at a restart as at any start. It must do all I/O through its {@link Ports}, so that the
 * simulator runs this very code.
 */
@NullMarked
package dev.leasehold.ha.control;

import org.jspecify.annotations.NullMarked;
