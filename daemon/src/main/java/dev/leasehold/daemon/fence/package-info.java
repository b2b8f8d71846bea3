// SPDX-License-Identifier: Apache-2.0

/**
 * Runs {@code fence_command} on a real host. This package decides nothing: {@link
 * dev.leasehold.cluster.fence.Fencer} says when the command runs, and for which host.
 */
@NullMarked
package dev.leasehold.daemon.fence;

import org.jspecify.annotations.NullMarked;
