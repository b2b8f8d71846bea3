// SPDX-License-Identifier: Apache-2.0

/**
 * {@code leasehold setup}. Each class named {@code …Part} compares one aspect of the host with what
 * is wanted, and adds its steps to the {@code Plan}. Nothing may be changed while the plan is made,
 * and each step must be safe to repeat (docs/decisions/0093-what-setup-gives-to-whom.md).
 */
@NullMarked
package dev.leasehold.cli.setup;

import org.jspecify.annotations.NullMarked;
