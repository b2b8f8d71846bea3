// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.ProcessCalls;
import java.io.File;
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

  /** Gives all existing threads, and those that they start, this real-time priority. */
  public static List<String> highPriority(int priority) {
    List<String> refused = new ArrayList<>();
    String[] threads = new File("/proc/self/task").list();
    for (String thread : threads == null ? new String[0] : threads) {
      int result = ProcessCalls.roundRobin(Integer.parseInt(thread), priority);
      if (result < 0 && refused.isEmpty()) {
        refused.add("no real-time priority: " + Errno.describe(-result));
      }
    }
    return refused;
  }

  /** Leaves the terminal's session, so that closing the terminal does not end the daemon. */
  public static void leaveTerminal() {
    // This fails only for a process that already leads its group or session.
    int _ = ProcessCalls.newSession();
  }
}
