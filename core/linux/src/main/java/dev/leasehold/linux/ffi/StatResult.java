// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

/** How a statx call ended. */
public sealed interface StatResult {

  /** The call succeeded. */
  record Ok(FileStatus status) implements StatResult {}

  /**
   * The call failed.
   *
   * @param errno the positive error number
   */
  record Failed(int errno) implements StatResult {}
}
