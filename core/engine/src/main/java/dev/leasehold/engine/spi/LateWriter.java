// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.spi;

/**
 * A holder that has ended or was killed, and whose writes may still land.
 *
 * @param pid its process id
 * @param who a description of the process, e.g. {@code process 4242 (guest web1)}
 * @param where a description of where the writes may land; may be empty
 */
public record LateWriter(int pid, String who, String where) {}
