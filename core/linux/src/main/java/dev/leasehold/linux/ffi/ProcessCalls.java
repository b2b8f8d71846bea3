// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;
import static dev.leasehold.linux.ffi.NativeFunction.callLong;

import java.lang.foreign.Arena;
import java.util.Set;

/**
 * System calls for other processes, by pidfd, and for the settings of this process. None of these
 * calls blocks, except {@link #log}. Every result is zero or positive, or the negative errno.
 *
 * <p>kill(2) is left out on purpose: a number may belong to another process by now, a pidfd cannot.
 */
public final class ProcessCalls {

  // glibc has wrappers of these two since 2.36 only. The numbers are the same on all processors.
  private static final long SYS_PIDFD_SEND_SIGNAL = 424;
  private static final long SYS_PIDFD_OPEN = 434;

  private static final int PR_SET_CHILD_SUBREAPER = 36;

  /** The numbers of pwrite64, pwritev, pwritev2, fsync and fdatasync. */
  private static final Set<Integer> FILE_WRITES =
      Set.of(
          Architecture.CURRENT.choose(18, 68),
          Architecture.CURRENT.choose(296, 70),
          Architecture.CURRENT.choose(328, 287),
          Architecture.CURRENT.choose(74, 82),
          Architecture.CURRENT.choose(75, 83));

  private ProcessCalls() {}

  /** Whether the system call with this number writes at an offset of a file, or flushes a file. */
  public static boolean writesFile(int systemCall) {
    return FILE_WRITES.contains(systemCall);
  }

  /** prctl(2): this process adopts the orphans among its descendants. */
  public static int becomeSubreaper() {
    return callInt("prctl", PR_SET_CHILD_SUBREAPER, 1);
  }

  /** pidfd_open(2), Linux 5.3. Returns a descriptor, closed on exec. */
  public static int pidfdOpen(int pid) {
    return Math.toIntExact(callLong("syscall", SYS_PIDFD_OPEN, pid, 0));
  }

  /** pidfd_send_signal(2), Linux 5.1, without siginfo. */
  public static int pidfdSendSignal(int pidfd, int signal) {
    return Math.toIntExact(callLong("syscall", SYS_PIDFD_SEND_SIGNAL, pidfd, signal, 0, 0));
  }

  // ---- limits, scheduling and logging of a daemon ----

  /** RLIMIT_CORE. */
  public static final int CORE = 4;

  /** RLIMIT_MEMLOCK. */
  public static final int LOCKED_MEMORY = 8;

  /** RLIMIT_RTPRIO. */
  public static final int REALTIME_PRIORITY = 14;

  private static final long INFINITY = -1;
  private static final int PRIO_PROCESS = 0;
  private static final int LEAST_NICE = -20;
  private static final int SCHED_OTHER = 0;
  private static final int SCHED_FIFO = 1;
  private static final int SCHED_RR = 2;
  private static final int SCHED_RESET_ON_FORK = 0x40000000;
  private static final int MCL_CURRENT = 1;
  private static final int MCL_ONFAULT = 4;
  private static final int LOG_PID_CONS_NDELAY = 1;
  private static final int LOG_DAEMON = 3 << 3;

  /** setrlimit(2) of a limit to RLIM_INFINITY. */
  public static int unlimited(int resource) {
    return callInt("setrlimit", resource, new long[] {INFINITY, INFINITY});
  }

  /** setsid(2): starts a new session, without a controlling terminal. */
  public static int newSession() {
    return Math.min(callInt("setsid"), 0);
  }

  /**
   * sched_setscheduler(2): round robin, before everything that is not real-time. Threads and
   * processes that the thread starts do not inherit this.
   *
   * @param thread its kernel id, or 0 for the current thread
   * @param priority 1 to 99
   */
  public static int roundRobin(int thread, int priority) {
    return callInt(
        "sched_setscheduler", thread, SCHED_RR | SCHED_RESET_ON_FORK, new int[] {priority});
  }

  /**
   * setpriority(2): the highest priority that is not real-time. Threads and processes that the
   * thread starts do not inherit this.
   *
   * @param thread its kernel id, or 0 for the current thread
   */
  public static int leastNice(int thread) {
    int result =
        callInt("sched_setscheduler", thread, SCHED_OTHER | SCHED_RESET_ON_FORK, new int[] {0});
    return result < 0 ? result : callInt("setpriority", PRIO_PROCESS, thread, LEAST_NICE);
  }

  /** Like {@link #roundRobin} for the current thread, but new threads and processes inherit it. */
  public static int inheritedRoundRobin(int priority) {
    return callInt("sched_setscheduler", 0, SCHED_RR, new int[] {priority});
  }

  /**
   * sched_getscheduler(2): whether the current thread has a real-time policy that new threads
   * inherit.
   */
  public static boolean isRealTime() {
    int policy = callInt("sched_getscheduler", 0);
    return policy == SCHED_FIFO || policy == SCHED_RR;
  }

  /**
   * mlockall(2) with MCL_CURRENT and MCL_ONFAULT: pages of the current mappings stay in memory once
   * they are there.
   */
  public static int lockAllOnFault() {
    return callInt("mlockall", MCL_CURRENT | MCL_ONFAULT);
  }

  /** openlog(3) with the facility "daemon". */
  public static void openLog(String name) {
    long kept = Arena.global().allocateFrom(name).address(); // syslog(3) keeps using the name.
    callInt("openlog", kept, LOG_PID_CONS_NDELAY, LOG_DAEMON);
  }

  /** syslog(3). May block while the log's reader does. */
  public static void log(int priority, String text) {
    callInt("syslog", priority, "%s", text.replace('\0', '?'));
  }

  // ---- the clocks that java.lang.System does not promise ----

  private static final int CLOCK_MONOTONIC = 1;
  private static final int CLOCK_BOOTTIME = 7;
  private static final long NANOS_PER_SECOND = 1_000_000_000L;

  /** CLOCK_BOOTTIME in nanoseconds: since boot, suspended time counted. */
  public static long bootNanos() {
    return nanos(CLOCK_BOOTTIME);
  }

  /** CLOCK_MONOTONIC in nanoseconds: stands still while the host is suspended. */
  public static long monotonicNanos() {
    return nanos(CLOCK_MONOTONIC);
  }

  private static long nanos(int clock) {
    long[] timespec = new long[2];
    if (callInt("clock_gettime", clock, timespec) != 0) {
      throw new UnsupportedOperationException("this kernel has no clock " + clock);
    }
    return timespec[0] * NANOS_PER_SECOND + timespec[1];
  }
}
