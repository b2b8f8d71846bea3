// SPDX-License-Identifier: Apache-2.0
/**
 * The interfaces through which HA reaches libvirt, this host's files and the rest of the daemon,
 * and the values that pass through them. The package {@code host} and the daemon implement them for
 * a real host, and the simulator for its own world.
 *
 * <p>This package decides nothing, and must do no I/O of its own.
 */
@NullMarked
package dev.leasehold.ha.ports;

import org.jspecify.annotations.NullMarked;
