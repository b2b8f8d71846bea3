// SPDX-License-Identifier: Apache-2.0

/**
 * The interface through which a simulated cluster uses a daemon, which is either the real engine or
 * the model of sanlock's C daemon.
 *
 * <p>This package only forwards calls, and checks no invariants.
 */
@NullMarked
package dev.leasehold.simulator.node;

import org.jspecify.annotations.NullMarked;
