// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.BlockStore;

/**
 * A check that runs before a whole area is overwritten. It gets the open file, because the path may
 * lead to another file by now.
 */
@FunctionalInterface
public interface AreaCheck {
  /** A check that allows anything to be overwritten. */
  AreaCheck NONE = (store, offset, length) -> {};

  /**
   * Checks what would be overwritten; may read from the store.
   *
   * @param offset bytes from the start of the file or device
   * @param length the length of the area in bytes
   * @throws LeaseException if the content must be kept; nothing is written then
   */
  void check(BlockStore store, long offset, long length) throws LeaseException;
}
