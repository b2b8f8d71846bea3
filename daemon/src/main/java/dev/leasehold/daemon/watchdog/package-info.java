// SPDX-License-Identifier: Apache-2.0
/**
 * The daemon's side of the watchdog: one deadline for each lockspace, and the plan that says
 * whether wdmd or the guard gets those deadlines. The daemon never opens a watchdog device. All I/O
 * goes through ports, so that the simulator runs this code.
 */
@NullMarked
package dev.leasehold.daemon.watchdog;

import org.jspecify.annotations.NullMarked;
