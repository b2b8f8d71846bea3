// SPDX-License-Identifier: Apache-2.0
/**
 * The driver of HA (docs/internals/design.md, "One controller for each guest").
 *
 * <ol>
 *   <li>{@link GuestScheduler} runs a round twice a second, and at once after a change.
 *   <li>In a round, a guest's {@link GuestController} collects what is known, and has the machine
 *       in {@code rules} decide.
 *   <li>The controller hands the blocking calls to a worker, and takes its result in a later round.
 * </ol>
 *
 * <p>This package does not prevent split brain. The leases of the disks do that, and libvirt asks
 * for them at a restart as at any start. A round must not wait for shared storage, and all I/O goes
 * through the ports, so that the simulator runs this very code.
 */
@NullMarked
package dev.leasehold.ha.control;

import org.jspecify.annotations.NullMarked;
