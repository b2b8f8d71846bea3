// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.ProcessCalls;
import java.util.ArrayList;
import java.util.List;

/**
 * Raises the limits and the priority of the daemon. Methods with a result return a message for each
 * request that was refused.
 */
public final class HostLimits {
  private HostLimits() {}

  /** Removes the limits on locked memory, real-time priority and core files, as sanlock does. */
  public static List<String> raise() {
    List<String> refused = new ArrayList<>();
    raise(ProcessCalls.LOCKED_MEMORY, "locked memory", refused);
    raise(ProcessCalls.REALTIME_PRIORITY, "real-time priority", refused);
    raise(ProcessCalls.CORE, "core files", refused);
    return refused;
  }

  private static void raise(int limit, String what, List<String> refused) {
    int result = ProcessCalls.unlimited(limit);
    if (result < 0) {
      refused.add("the limit of " + what + " cannot be raised: " + Errno.describe(-result));
    }
  }

  /**
   * Keeps the memory of this process from being swapped out, so that a renewal never waits for swap
   * space on the very storage that hangs.
   *
   * <p>Pages are locked as they come into use: locking all that a JVM has mapped would cost four
   * times the memory (docs/spec/jvm-notes.md 3b).
   */
  public static List<String> lockMemory() {
    int result = ProcessCalls.lockAllOnFault();
    return result == 0
        ? List.of()
        : List.of(
            "memory is not locked ("
                + Errno.describe(-result)
                + "): under memory pressure a renewal may be late; to permit it, raise the limit of"
                + " locked memory (ulimit -l, LimitMEMLOCK=infinity in the systemd unit)");
  }

  /**
   * Gives this real-time priority to all vital tasks that start from now on, and to the threads
   * that they wait for ({@link RealTime}). Call it once, early.
   */
  public static List<String> highPriority(int priority) {
    return highPriority(priority, Runtime.getRuntime().availableProcessors());
  }

  /** Like {@link #highPriority(int)}, for a host with so many processors. */
  public static List<String> highPriority(int priority, int processors) {
    int result = RealTime.enable(priority, processors);
    if (result == 0) {
      return List.of();
    }
    String remedy =
        RealTime.areFew(processors)
            ? "give the daemon the capability CAP_SYS_NICE"
            : "if the kernel has RT_GROUP_SCHED, boot it with rt_group_sched=0 (Linux 6.16 and"
                + " later)";
    return List.of(
        "the daemon runs without real-time priority ("
            + Errno.describe(-result)
            + "), so a renewal may be late on an overloaded host; "
            + remedy);
  }

  /** Leaves the terminal's session, so that closing the terminal does not end the daemon. */
  public static void leaveTerminal() {
    // This fails only for a process that already leads its group or session.
    int _ = ProcessCalls.newSession();
  }
}
