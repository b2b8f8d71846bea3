// SPDX-License-Identifier: Apache-2.0

/**
 * The sanlock socket. The package {@code .wire} has its messages and their text formats, {@code
 * .server} has the server for unmodified sanlock clients, and {@code .client} has a client for
 * programs that talk to any sanlock daemon.
 */
@NullMarked
package dev.leasehold.sanlock;

import org.jspecify.annotations.NullMarked;
