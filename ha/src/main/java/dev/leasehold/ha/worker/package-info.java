// SPDX-License-Identifier: Apache-2.0
/**
 * The blocking calls that the rules ask for: {@link Upkeep} for an action, and {@link StageWorkers}
 * for the stage of an order. {@link ProcessGate} answers libvirt while it waits for the leases of a
 * new process.
 *
 * <p>A worker returns a result, and must not change an order or a controller. It does all I/O
 * through the ports.
 */
@NullMarked
package dev.leasehold.ha.worker;

import org.jspecify.annotations.NullMarked;
