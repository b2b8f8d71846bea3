// SPDX-License-Identifier: Apache-2.0

/**
 * What a process wrote may reach a disk after its end: the kernel keeps requests to a file server,
 * data in a send buffer, cached pages and queued block I/O. Here is found out whether anything of a
 * process can still land, and a file server that does not answer is cut off so that nothing does.
 *
 * <p>Everything that touches storage runs on threads of its own that may hang; whoever asks never
 * does.
 */
@NullMarked
package dev.leasehold.linux.writes;

import org.jspecify.annotations.NullMarked;
