// SPDX-License-Identifier: Apache-2.0

/**
 * Whether the guests of a host are protected and, if not, what is wrong, until when, and what to
 * do. {@code leasehold status} and the status page say it in the same words, because both use this
 * package.
 */
@NullMarked
package dev.leasehold.report.verdict;

import org.jspecify.annotations.NullMarked;
