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
 *
 * <p>On a host with few processors, those threads get the highest ordinary priority instead. The
 * JVM sometimes makes a thread spin until another thread has run. Real-time threads that spin on
 * all processors would freeze the whole host (docs/spec/jvm-notes.md 3i).
 */
public final class RealTime {
  private static final int CURRENT_THREAD = 0;

  /** Two vital threads were seen to spin at once. This leaves room for a third. */
  private static final int MIN_PROCESSORS = 4;

  private static final ThreadLocal<Boolean> ENTERED = ThreadLocal.withInitial(() -> false);

  /** The priority of vital threads, or 0 while they are scheduled like all other threads. */
  private static volatile int priority;

  private static volatile boolean hasFewProcessors;

  private RealTime() {}

  /** Enables real-time priority. Returns 0, or the negative errno if the kernel refuses it. */
  static int enable(int wanted, int processors) {
    if (ProcessCalls.isRealTime()) {
      // The administrator has given the whole process a priority, which must not be lowered.
      return 0;
    }
    hasFewProcessors = areFew(processors);
    int result = raiseVmThread(wanted);
    if (result == 0) {
      priority = wanted;
    }
    return result;
  }

  /** Whether these processors are too few for real-time threads, so that a nice value is used. */
  static boolean areFew(int processors) {
    return processors < MIN_PROCESSORS;
  }

  /** Raises the JVM's thread that runs the serial garbage collector while all others wait. */
  private static int raiseVmThread(int wanted) {
    File[] threads = new File("/proc/self/task").listFiles();
    for (File thread : threads == null ? new File[0] : threads) {
      try {
        if (Files.readString(thread.toPath().resolve("comm")).equals("VM Thread\n")) {
          return raise(Integer.parseInt(thread.getName()), wanted);
        }
      } catch (IOException e) {
        // That thread has ended meanwhile.
      }
    }
    return -Errno.ESRCH;
  }

  /**
   * Gives the current platform thread real-time priority for the rest of its life, if that is
   * enabled, or else the highest ordinary priority if the host has few processors. Further calls
   * are cheap, so a thread that may have started before the priority was enabled calls this in its
   * loop.
   */
  public static void enter() {
    if (priority > 0 && !ENTERED.get()) {
      ENTERED.set(true);
      // The kernel has granted this before. If it refuses now, the thread must still do its work.
      int _ = raise(CURRENT_THREAD, priority);
    }
  }

  private static int raise(int thread, int wanted) {
    return hasFewProcessors
        ? ProcessCalls.leastNice(thread)
        : ProcessCalls.roundRobin(thread, wanted);
  }

  /** Whether {@link #enter} has taken effect on the current thread. */
  public static boolean isEntered() {
    return priority > 0 && ENTERED.get();
  }

  /**
   * Runs code that starts a thread, and lets that thread inherit the priority of the current
   * thread. Otherwise the new thread would wait behind guests until it has called {@link #enter}.
   * It must still call that method first, or it would pass the priority on. With few processors
   * nothing is inherited.
   */
  public static void inherit(Runnable startsThread) {
    boolean inherits =
        isEntered() && !hasFewProcessors && ProcessCalls.inheritedRoundRobin(priority) == 0;
    try {
      startsThread.run();
    } finally {
      if (inherits) {
        int _ = ProcessCalls.roundRobin(CURRENT_THREAD, priority);
      }
    }
  }
}
