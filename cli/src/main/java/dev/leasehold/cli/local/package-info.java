// SPDX-License-Identifier: Apache-2.0

/**
 * Gets the report for a command: from this host's daemon, or else from the storage, the sanlock
 * socket and the daemon's files. Only this package knows which of the two it was. It prints no
 * tables, and changes nothing.
 */
@NullMarked
package dev.leasehold.cli.local;

import org.jspecify.annotations.NullMarked;
