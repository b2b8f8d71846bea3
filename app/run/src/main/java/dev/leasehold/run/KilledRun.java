// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.linux.Threads;
import dev.leasehold.linux.writes.KeptFiles.Watch;
import dev.leasehold.run.local.DiskBarrier;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/**
 * Waits for what is left of a run whose {@code leasehold run} process has died: its killed
 * processes, and their writes in flight (docs/decisions/0071-whoever-is-left-cuts-a-server-off.md).
 */
final class KilledRun {
  private static final long POLL_MILLIS = 200;

  private final List<String> disks;
  private final Map<String, Watch> kept;
  private volatile boolean alive = true;

  /**
   * @param disks the disks that the run could write to
   * @param kept creates the watches of the disks that the guard kept open, by path; its argument
   *     tells whether a process of the run may still live
   */
  KilledRun(List<String> disks, Function<BooleanSupplier, Map<String, Watch>> kept) {
    this.disks = disks;
    this.kept = kept.apply(() -> alive);
  }

  /**
   * Waits until no process of the run is alive and none of their writes can still reach the
   * storage.
   *
   * @param lives whether a process of the run may still live
   * @param isLost whether the leases are lost; from then on a storage server that does not answer
   *     is cut off
   */
  void await(BooleanSupplier lives, BooleanSupplier isLost) {
    boolean lost = false;
    // count() polls every watch, because a watch makes progress only when it is polled.
    while (alive || kept.values().stream().filter(disk -> !disk.settled()).count() > 0) {
      alive = alive && lives.getAsBoolean();
      lost = lost || (!kept.isEmpty() && isLost.getAsBoolean());
      if (lost) {
        kept.values().forEach(Watch::cutOff);
      }
      Threads.sleep(POLL_MILLIS);
    }
    DiskBarrier barrier = new DiskBarrier(disks.stream().filter(disk -> !isCutOff(disk)).toList());
    while (!barrier.passed()) {
      Threads.sleep(POLL_MILLIS);
    }
  }

  private boolean isCutOff(String disk) {
    return Optional.ofNullable(kept.get(disk)).filter(Watch::wasCutOff).isPresent();
  }
}
