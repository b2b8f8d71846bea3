// SPDX-License-Identifier: Apache-2.0

/**
 * The {@code leasehold} command, which reads its arguments, calls the engine, and prints the
 * answer.
 *
 * <p>This package decides nothing about leases.
 */
@NullMarked
package dev.leasehold.cli;

import org.jspecify.annotations.NullMarked;
