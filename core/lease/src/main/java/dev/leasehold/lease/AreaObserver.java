// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import java.lang.foreign.MemorySegment;

/**
 * Receives every complete read of the lockspace area, to evaluate the status of the hosts
 * (docs/spec/algorithms.md 4.4).
 */
@FunctionalInterface
public interface AreaObserver {

  /** An observer that ignores all reads. With it, a join reads no more than sanlock does. */
  AreaObserver NONE = (area, started, ended) -> {};

  /**
   * Called when a whole lockspace area was read. Also called when the checks of our own record are
   * about to fail.
   *
   * @param area all bytes of the area, read-only; valid only during the call
   * @param startedBootNanos {@link Clock#bootNanos()} before the read began
   * @param endedBootNanos {@link Clock#bootNanos()} after the read ended. The bytes were on the
   *     disk at some moment between the two times
   */
  void observed(MemorySegment area, long startedBootNanos, long endedBootNanos);
}
