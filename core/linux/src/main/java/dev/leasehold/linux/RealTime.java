// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.ProcessCalls;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;

/**
 * Gives real-time priority to single threads: those that renew leases, stop holders or feed the
 * watchdog, and those that they wait for (docs/decisions/0090-renewals-have-their-own-threads.md).
 * The threads and programs that they start do not inherit it. No thread gets that priority before
 * {@link HostLimits#highPriority} is called. Thread-safe.
 */
public final class RealTime {
  private static final int CURRENT_THREAD = 0;
  private static final ThreadLocal<Boolean> ENTERED = ThreadLocal.withInitial(() -> false);

  /** The priority of vital threads, or 0 while they are scheduled like all other threads. */
  private static volatile int priority;

  private RealTime() {}

  /** Enables real-time priority. Returns 0, or the negative errno if the kernel refuses it. */
  static int enable(int wanted) {
    if (ProcessCalls.isRealTime()) {
      // The administrator has given the whole process a priority, which must not be lowered.
      return 0;
    }
    int result = raiseVmThread(wanted);
    if (result == 0) {
      priority = wanted;
    }
    return result;
  }

  /** Raises the JVM's thread that runs the serial garbage collector while all others wait. */
  private static int raiseVmThread(int wanted) {
    File[] threads = new File("/proc/self/task").listFiles();
    for (File thread : threads == null ? new File[0] : threads) {
      try {
        if (Files.readString(thread.toPath().resolve("comm")).equals("VM Thread\n")) {
          return ProcessCalls.roundRobin(Integer.parseInt(thread.getName()), wanted);
        }
      } catch (IOException e) {
        // That thread has ended meanwhile.
      }
    }
    return -Errno.ESRCH;
  }

  /**
   * Gives the current platform thread real-time priority for the rest of its life, if that is
   * enabled. Further calls are cheap, so a thread that may have started before the priority was
   * enabled calls this in its loop.
   */
  public static void enter() {
    if (priority > 0 && !ENTERED.get()) {
      ENTERED.set(true);
      // The kernel has granted this before. If it refuses now, the thread must still do its work.
      int _ = ProcessCalls.roundRobin(CURRENT_THREAD, priority);
    }
  }

  /** Whether {@link #enter} has taken effect on the current thread. */
  public static boolean isEntered() {
    return priority > 0 && ENTERED.get();
  }

  /**
   * Runs code that starts a thread, and lets that thread inherit the priority of the current
   * thread. Otherwise the new thread would wait behind guests until it has called {@link #enter}.
   * It must still call that method first, or it would pass the priority on.
   */
  public static void inherit(Runnable startsThread) {
    boolean inherits = isEntered() && ProcessCalls.inheritedRoundRobin(priority) == 0;
    try {
      startsThread.run();
    } finally {
      if (inherits) {
        int _ = ProcessCalls.roundRobin(CURRENT_THREAD, priority);
      }
    }
  }
}
