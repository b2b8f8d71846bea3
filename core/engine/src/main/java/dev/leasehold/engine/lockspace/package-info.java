// SPDX-License-Identifier: Apache-2.0

/**
 * The lockspaces of this host: joining, renewing, watching the other hosts, and stopping the
 * holders after a loss (docs/spec/algorithms.md 4).
 *
 * <p>This package must not know how a lease is written (that is {@code dev.leasehold.lease}) nor
 * who holds one (that is behind {@code HolderSupervision}), and it never calls a port while it
 * holds a lock.
 */
@NullMarked
package dev.leasehold.engine.lockspace;

import org.jspecify.annotations.NullMarked;
