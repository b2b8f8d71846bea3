// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.RealTime;
import java.time.Duration;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Threads for calls that may hang. A job gets a thread at once: the thread that became idle last,
 * or else a new thread. So no job ever waits for another job. The callers limit the number of
 * threads. Threads end after some seconds without work, and never keep the program from ending.
 * Thread-safe.
 */
class IoThreads {

  /** How long an idle thread waits for work before it ends. */
  static final Duration KEEP_ALIVE = Duration.ofSeconds(5);

  /** Native calls need only a small stack. The JVM rounds this size up to its minimum. */
  private static final long STACK_BYTES = 256 * 1024;

  private final Duration keepAlive;
  private final Runnable whenIdle;
  private final ThreadFactory threads =
      Thread.ofPlatform().daemon().name("leasehold-io-", 1).stackSize(STACK_BYTES).factory();

  /** The idle workers of ordinary callers. Whoever takes one from here must give it a job. */
  private final ConcurrentLinkedDeque<Worker> idleOrdinary = new ConcurrentLinkedDeque<>();

  /** The idle workers of callers with {@link RealTime} priority, which these workers have too. */
  private final ConcurrentLinkedDeque<Worker> idleRealTime = new ConcurrentLinkedDeque<>();

  private final AtomicInteger live = new AtomicInteger();

  /**
   * @param whenIdle run by the last thread when it ends
   */
  IoThreads(Duration keepAlive, Runnable whenIdle) {
    this.keepAlive = keepAlive;
    this.whenIdle = whenIdle;
  }

  /** Work for a thread. Neither method may throw. */
  @FunctionalInterface
  interface Job {

    /** Does the work; may hang. */
    void run();

    /**
     * Wakes the waiter after {@link #run}; must not hang. The thread is idle again by then, so a
     * waiter that starts another job at once gets this thread while it is still awake.
     */
    default void publish() {}
  }

  /**
   * Runs {@code job} on a thread of its own, now.
   *
   * @return false if the system gives no further thread: the job will not run
   */
  boolean start(Job job) {
    boolean realTime = RealTime.isEntered();
    Worker worker = idle(realTime).pollFirst();
    if (worker != null) {
      worker.job = job;
      LockSupport.unpark(worker.thread);
      return true;
    }
    live.incrementAndGet();
    try {
      RealTime.inherit(new Worker(job, realTime).thread::start);
      return true;
    } catch (OutOfMemoryError e) { // "unable to create native thread"
      ended();
      return false;
    }
  }

  private ConcurrentLinkedDeque<Worker> idle(boolean realTime) {
    return realTime ? idleRealTime : idleOrdinary;
  }

  /** How many threads there are. */
  int live() {
    return live.get();
  }

  private void ended() {
    if (live.decrementAndGet() == 0) {
      whenIdle.run();
    }
  }

  private final class Worker implements Runnable {

    final Thread thread = threads.newThread(this);

    /** Written by whoever took this worker from {@link #idle}, cleared by its thread. */
    volatile @Nullable Job job;

    private final boolean realTime;

    Worker(Job first, boolean realTime) {
      this.realTime = realTime;
      job = first;
    }

    @Override
    public void run() {
      try {
        if (realTime) {
          RealTime.enter();
        }
        for (Job next = job; next != null; next = awaitJob()) {
          job = null;
          next.run();
          idle(realTime).addFirst(this);
          next.publish();
        }
      } finally {
        ended();
      }
    }

    /** The next job, or null when none came for {@link #keepAlive} and this thread has to end. */
    private @Nullable Job awaitJob() {
      Deadline end = Deadline.in(keepAlive);
      // True once this worker was taken from the idle list, so that a job is about to come.
      boolean taken = false;
      while (job == null) { // Check before each park: a lock may have used up the permit.
        long left = end.left();
        if (taken) {
          LockSupport.park(this);
        } else if (left > 0) {
          LockSupport.parkNanos(this, left);
        } else if (idle(realTime).remove(this)) {
          return null;
        } else {
          taken = true;
        }
      }
      return job;
    }
  }
}
