// SPDX-License-Identifier: Apache-2.0

/**
 * The commands that declare a host gone: {@code fenced} and {@code retire}. They judge the host by
 * the same view that {@code status} shows, and must write nothing before that view says that the
 * host is unresponsive.
 */
@NullMarked
package dev.leasehold.cli.fencing;

import org.jspecify.annotations.NullMarked;
