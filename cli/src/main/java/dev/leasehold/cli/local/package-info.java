// SPDX-License-Identifier: Apache-2.0

/**
 * Asks this host's daemon for a command, and reads a store directly where that daemon gives no
 * report on it. Only this package knows which of the two it was. It prints no tables, and changes
 * nothing.
 */
@NullMarked
package dev.leasehold.cli.local;

import org.jspecify.annotations.NullMarked;
