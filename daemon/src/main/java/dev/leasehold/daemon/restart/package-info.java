// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when the daemon restarts itself to apply a new setting. The recovery of the next daemon
 * is no part of this package: see {@code journal}.
 */
@NullMarked
package dev.leasehold.daemon.restart;

import org.jspecify.annotations.NullMarked;
