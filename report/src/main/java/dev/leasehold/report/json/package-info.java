// SPDX-License-Identifier: Apache-2.0

/**
 * Maps records to and from JSON, with Jackson. Loading Jackson takes a noticeable time, and the jar
 * of the library does not contain it. So renewals, the guard and {@code leasehold run} must not use
 * this package, and the records of the report carry no annotations of Jackson.
 */
@NullMarked
package dev.leasehold.report.json;

import org.jspecify.annotations.NullMarked;
