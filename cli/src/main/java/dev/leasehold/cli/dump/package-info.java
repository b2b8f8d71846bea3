// SPDX-License-Identifier: Apache-2.0

/**
 * {@code leasehold dump}: shows every record of a lease area in full, including records that fail
 * their checks.
 */
@NullMarked
package dev.leasehold.cli.dump;

import org.jspecify.annotations.NullMarked;
