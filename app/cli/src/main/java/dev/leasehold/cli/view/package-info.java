// SPDX-License-Identifier: Apache-2.0

/**
 * The commands that show leases, hosts and events, such as {@code status}, {@code who} and {@code
 * top}. They read a lease directory without joining it, and change nothing. Only {@code fenced} and
 * {@code retire}, which build on the same view, write to the storage.
 */
@NullMarked
package dev.leasehold.cli.view;

import org.jspecify.annotations.NullMarked;
