// SPDX-License-Identifier: Apache-2.0

/**
 * The commands that show leases, hosts and events, such as {@code status}, {@code why} and {@code
 * events}. They draw a report without knowing who has made it, and must change nothing.
 */
@NullMarked
package dev.leasehold.cli.view;

import org.jspecify.annotations.NullMarked;
