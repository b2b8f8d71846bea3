// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.Clock;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;

/**
 * Tasks as virtual threads. A virtual thread that hangs in a system call keeps its carrier, and
 * there is only a small number of {@link #carriers}. So a vital task gets a platform thread instead
 * (docs/decisions/0090-renewals-have-their-own-threads.md). Thread-safe.
 *
 * <p>Waits are measured by {@link Clock#bootNanos}, so time in which the host is suspended counts
 * ({@link Alarms}).
 *
 * @param clock measures waits
 * @param failures is told of every exception and error that a task did not catch, with the task's
 *     name, on the task that it terminates
 * @param prepared wraps the body of each task before it is started
 */
public record VirtualTasks(
    Clock clock, BiConsumer<String, Throwable> failures, UnaryOperator<Runnable> prepared)
    implements Tasks {

  /** The threads of vital tasks. No task waits for a thread, and idle threads are used again. */
  private static final Executor VITAL =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("leasehold-vital").factory());

  private static final String CARRIERS = "jdk.virtualThreadScheduler.parallelism";
  private static final int MIN_CARRIERS = 16;

  /** Returns how many virtual threads this JVM runs at the same time. */
  static int carriers() {
    return Integer.getInteger(CARRIERS, Runtime.getRuntime().availableProcessors());
  }

  /**
   * Gives a host with few processors as many carriers as a larger host has, unless their number is
   * configured. Java 25 can deadlock when all carriers load classes at once
   * (docs/spec/jvm-notes.md, 3g). This has no effect after the first virtual thread was created.
   */
  public static void ensureEnoughCarriers() {
    System.getProperties()
        .putIfAbsent(CARRIERS, Integer.toString(Math.max(MIN_CARRIERS, carriers())));
  }

  /** Creates tasks whose bodies run unwrapped. */
  public VirtualTasks(Clock clock, BiConsumer<String, Throwable> failures) {
    this(clock, failures, UnaryOperator.identity());
  }

  /**
   * Returns tasks for an engine: each inherits the {@link FileCredentials} of the task that started
   * it. So work that a client's request begins, such as the renewals of its lockspace, has no more
   * rights than the request.
   */
  public VirtualTasks ofRequests() {
    return new VirtualTasks(clock, failures, FileCredentials::kept);
  }

  @Override
  public Task start(String name, Runnable body) {
    return start(name, body, Thread.ofVirtual().name(name)::start);
  }

  @Override
  public Task startVital(String name, Runnable body) {
    try {
      return start(
          name, body, work -> RealTime.inherit(() -> VITAL.execute(() -> runAs(name, work))));
    } catch (OutOfMemoryError e) { // The system gives no further thread.
      return start(name, body);
    }
  }

  private static void runAs(String name, Runnable work) {
    RealTime.enter();
    Thread.currentThread().setName(name);
    work.run();
    Thread.currentThread().setName("leasehold-vital");
  }

  private Task start(String name, Runnable body, Executor thread) {
    Counter end = new Counter();
    Runnable work = prepared.apply(body);
    thread.execute(() -> {
      try {
        work.run();
      } catch (Throwable t) {
        report(name, t);
      } finally {
        end.raise();
      }
    });
    return end;
  }

  @SuppressWarnings("SystemOut") // the last resort when the handler itself fails
  private void report(String name, Throwable failure) {
    try {
      failures.accept(name, failure);
    } catch (Throwable handlerFailure) {
      failure.addSuppressed(handlerFailure);
      System.err.println("task " + name + " failed, and so did the handler of failures:");
      failure.printStackTrace();
    }
  }

  @Override
  public void sleep(Duration duration) {
    boolean _ = Alarms.park(this, leftOf(duration), () -> false);
  }

  /** Nanoseconds of boot time that are left from now on. */
  private LongSupplier leftOf(Duration duration) {
    long now = clock.bootNanos();
    // The conversion saturates instead of overflowing.
    long length = Math.max(0, TimeUnit.NANOSECONDS.convert(duration));
    long end = now + Math.min(length, Long.MAX_VALUE - now);
    return () -> end - clock.bootNanos();
  }

  @Override
  public Signal newSignal() {
    return new Counter();
  }

  /** A counter that serves as a signal, or as a task whose end raises the signal. */
  private final class Counter implements Signal, Task {
    private final AtomicLong version = new AtomicLong();
    private final Queue<Thread> waiters = new ConcurrentLinkedQueue<>();

    @Override
    public long version() {
      return version.get();
    }

    @Override
    public void raise() {
      version.incrementAndGet();
      waiters.forEach(LockSupport::unpark);
    }

    @Override
    public boolean await(long seen, Duration timeout) {
      waiters.add(Thread.currentThread()); // Register this thread before the version is checked.
      try {
        return Alarms.park(this, leftOf(timeout), () -> version.get() != seen);
      } finally {
        waiters.remove(Thread.currentThread());
      }
    }

    @Override
    public boolean ended() {
      return version.get() > 0;
    }

    @Override
    public boolean join(Duration timeout) {
      return await(0, timeout);
    }
  }
}
