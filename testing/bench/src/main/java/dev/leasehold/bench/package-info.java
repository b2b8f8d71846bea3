// SPDX-License-Identifier: Apache-2.0

/**
 * Benchmarks that compare Leasehold with sanlock's C programs on the same disk.
 *
 * <p>No other module depends on this package.
 */
@NullMarked
package dev.leasehold.bench;

import org.jspecify.annotations.NullMarked;
