// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.lang.invoke.VarHandle;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Wakes threads at their deadlines. Thread-safe.
 *
 * <p>Hardly any deadline of a transfer is ever reached, so setting and cancelling must cost next to
 * nothing: one thread looks at all of them, and is woken only for one that is earlier than its next
 * look. A timed park of a virtual thread wakes a thread of the JVM each time (docs/decisions/0020).
 *
 * <p>Deadlines may be of any clock. Threads are woken by one that stands still while the host is
 * suspended, so this one looks at least every {@link #LOOK}: nobody waits longer than that after
 * the host resumed.
 */
public final class Alarms {
  private static final long LOOK = Duration.ofSeconds(1).toNanos();
  private static final long NEVER = Long.MAX_VALUE;

  private static final Set<Alarm> ALARMS = ConcurrentHashMap.newKeySet();

  /** Whether {@link #nextLook} holds: else whoever sets an alarm wakes the one who looks. */
  private static volatile boolean planned;

  private static volatile long nextLook;

  /** Lives as long as the program, so that no wait is ever without it. */
  private static final Thread LOOKING =
      Thread.ofPlatform().daemon().name("leasehold-deadlines").start(Alarms::look);

  private Alarms() {}

  /** One deadline of one thread. */
  private static final class Alarm {
    private final Thread waiter = Thread.currentThread();
    private final LongSupplier left;
    private volatile boolean rung;

    Alarm(LongSupplier left) {
      this.left = left;
    }
  }

  /**
   * Parks the current thread until something holds or its deadline has passed. Whoever changes what
   * it waits for unparks this thread, which must be known to him before the call. An interrupt does
   * not cut the wait short; it is kept.
   *
   * @param left nanoseconds until the deadline, zero or negative when it has passed; asked by
   *     another thread too, and must not wait
   * @return whether it holds
   */
  public static boolean park(Object blocker, LongSupplier left, BooleanSupplier holds) {
    boolean interrupted = false;
    try {
      while (true) {
        try {
          return parkInterruptibly(blocker, left, holds);
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /**
   * As {@link #park}, but an interrupt ends the wait.
   *
   * @throws InterruptedException if the thread was interrupted before anything held
   */
  public static boolean parkInterruptibly(Object blocker, LongSupplier left, BooleanSupplier holds)
      throws InterruptedException {
    if (holds.getAsBoolean()) {
      return true;
    }
    Alarm alarm = new Alarm(left);
    ALARMS.add(alarm);
    if (!planned || System.nanoTime() + left.getAsLong() - nextLook < 0) {
      LockSupport.unpark(LOOKING);
    }
    try {
      while (!holds.getAsBoolean() && !alarm.rung) {
        LockSupport.park(blocker);
        if (Thread.interrupted()) {
          throw new InterruptedException();
        }
      }
    } finally {
      ALARMS.remove(alarm);
    }
    return holds.getAsBoolean();
  }

  private static void look() {
    while (true) {
      try {
        planned = false; // an alarm that this look misses wakes this thread again
        VarHandle.fullFence();
        long now = System.nanoTime(); // first: this thread may have to wait for a processor
        long next = ringDue();
        nextLook = now + next;
        planned = next != NEVER;
        LockSupport.parkNanos(nextLook - System.nanoTime());
      } catch (Throwable _) {
        // Deadlines must be kept whatever happens, such as the end of memory.
      }
    }
  }

  /** Rings what is due, and tells how long there is time until the next look. */
  private static long ringDue() {
    long next = NEVER;
    for (Alarm alarm : ALARMS) {
      long left = alarm.left.getAsLong();
      if (left <= 0) {
        alarm.rung = true;
        LockSupport.unpark(alarm.waiter);
      } else {
        next = Math.min(next, Math.min(left, LOOK));
      }
    }
    return next;
  }
}
