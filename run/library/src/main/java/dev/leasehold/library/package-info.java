// SPDX-License-Identifier: Apache-2.0

/**
 * Named leases on shared storage, for Java programs: one scheduler, one writer of a journal, one
 * nightly job in a cluster. Begin with {@link dev.leasehold.library.Leasehold}.
 *
 * <p>This package is the whole API of the library. No method of it accepts or returns null, or a
 * type of another Leasehold package.
 */
@NullMarked
package dev.leasehold.library;

import org.jspecify.annotations.NullMarked;
