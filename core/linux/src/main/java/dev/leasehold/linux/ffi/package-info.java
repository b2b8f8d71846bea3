// SPDX-License-Identifier: Apache-2.0

/**
 * Typed bindings of the system calls that the Linux adapters need, by the foreign function API.
 *
 * <p>There is one method per system call, and no policy. A result is what the kernel says, zero or
 * positive for success and the negative errno for failure, so that no caller has to read {@code
 * errno}. Used by {@code dev.leasehold.linux} and its sub-packages only
 * (docs/decisions/0021-native-calls-live-in-linux.md).
 */
@NullMarked
package dev.leasehold.linux.ffi;

import org.jspecify.annotations.NullMarked;
