// SPDX-License-Identifier: Apache-2.0

/**
 * Helpers that the tests of all modules and the benchmarks share. The product does not depend on
 * this package, and this package depends on no other module.
 */
@NullMarked
package dev.leasehold.testkit;

import org.jspecify.annotations.NullMarked;
