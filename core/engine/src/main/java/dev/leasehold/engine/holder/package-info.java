// SPDX-License-Identifier: Apache-2.0

/**
 * The processes for which leases are held: registrations, restrictions, kill programs, and the
 * ending of processes whose lease is lost (docs/spec/algorithms.md 4.6, 5.1).
 *
 * <p>This package must not read or write a lease, and must signal a process only through its pidfd.
 */
@NullMarked
package dev.leasehold.engine.holder;

import org.jspecify.annotations.NullMarked;
