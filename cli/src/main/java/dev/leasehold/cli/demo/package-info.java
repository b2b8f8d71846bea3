// SPDX-License-Identifier: Apache-2.0

/**
 * {@code leasehold demo}: a first demonstration of the product. It runs real engines in separate
 * processes on a temporary directory, and must touch nothing else.
 */
@NullMarked
package dev.leasehold.cli.demo;

import org.jspecify.annotations.NullMarked;
