// SPDX-License-Identifier: Apache-2.0

/**
 * The processes of this host, pinned by pidfd, so that no reuse of a number can mislead.
 *
 * <p>This package finds, watches and signals processes. The engine decides which process to signal,
 * and when.
 */
@NullMarked
package dev.leasehold.linux.process;

import org.jspecify.annotations.NullMarked;
