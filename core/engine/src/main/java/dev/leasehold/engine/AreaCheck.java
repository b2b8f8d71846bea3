// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.BlockStore;

/**
 * Asked before a whole area is written over, with the very file that is open for it: its path may
 * lead elsewhere by now.
 */
@FunctionalInterface
public interface AreaCheck {
  /** Whatever is there may go. */
  AreaCheck NONE = (store, offset, length) -> {};

  /**
   * Looks at what would be lost; may read.
   *
   * @param offset bytes from the start of the file or device
   * @param length bytes
   * @throws LeaseException if it must stay; nothing is written then
   */
  void check(BlockStore store, long offset, long length) throws LeaseException;
}
