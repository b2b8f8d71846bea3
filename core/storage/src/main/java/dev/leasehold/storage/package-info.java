// SPDX-License-Identifier: Apache-2.0

/**
 * The port that reads and writes sectors with a deadline, and that creates and removes lease files.
 *
 * <p>This package does only I/O, and knows nothing of lease algorithms, hosts or holders. The
 * native calls behind the port are in {@code dev.leasehold.linux}.
 */
@NullMarked
package dev.leasehold.storage;

import org.jspecify.annotations.NullMarked;
