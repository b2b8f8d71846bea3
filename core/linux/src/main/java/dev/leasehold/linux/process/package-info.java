// SPDX-License-Identifier: Apache-2.0

/**
 * The processes of this host, identified by pidfd, so that a reused pid is never mistaken for the
 * original process.
 *
 * <p>This package finds, watches and signals processes. The engine decides which process to signal,
 * and when.
 */
@NullMarked
package dev.leasehold.linux.process;

import org.jspecify.annotations.NullMarked;
