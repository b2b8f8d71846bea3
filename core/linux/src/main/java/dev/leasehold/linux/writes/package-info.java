// SPDX-License-Identifier: Apache-2.0

/**
 * A process's writes may reach a disk after it has exited: the kernel keeps requests to a file
 * server, data in a send buffer, cached pages and queued block I/O. This package finds out whether
 * a write of a process can still land. It never aborts requests to a file server, because that
 * would leave file locks behind.
 *
 * <p>Everything that touches storage runs on threads of its own that may hang, so that callers
 * never hang.
 */
@NullMarked
package dev.leasehold.linux.writes;

import org.jspecify.annotations.NullMarked;
