// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import java.util.List;

/** Finds the processes on this machine that write to disks and are not runs, such as guests. */
@FunctionalInterface
public interface OtherWriters {

  /** Returns the processes that write to disks at this moment. */
  List<GuestProcess> find();

  /**
   * The process of one guest.
   *
   * @param disks the paths that it writes to
   * @param backing the images that those disks are based on
   */
  record GuestProcess(String name, int pid, List<String> disks, List<String> backing) {}
}
