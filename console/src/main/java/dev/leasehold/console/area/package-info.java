// SPDX-License-Identifier: Apache-2.0

/**
 * Reads lease areas for the commands that only inspect them, without joining a lockspace.
 *
 * <p>Nothing here writes to shared storage.
 */
@NullMarked
package dev.leasehold.console.area;

import org.jspecify.annotations.NullMarked;
