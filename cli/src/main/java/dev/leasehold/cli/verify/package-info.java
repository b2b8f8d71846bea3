// SPDX-License-Identifier: Apache-2.0

/**
 * {@code leasehold verify-storage}: tests whether a directory has the properties that the lease
 * algorithms rely on. It works in a subdirectory of its own, and touches nothing else.
 */
@NullMarked
package dev.leasehold.cli.verify;

import org.jspecify.annotations.NullMarked;
