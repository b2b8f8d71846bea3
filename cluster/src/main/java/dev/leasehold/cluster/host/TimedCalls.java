// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.linux.IoProgress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/**
 * Makes file calls on platform threads, and waits for each only up to a time limit. The JDK's file
 * calls block the carrier thread of a virtual thread, and there is only a small number of carriers.
 * So the starts of a few guests on storage that hangs would otherwise stop the renewal of every
 * lease.
 *
 * <p>The limit begins anew at each answer of the storage ({@link IoProgress}). Thread-safe.
 */
public final class TimedCalls implements BoundedCalls {
  /** The most concurrent calls. Each occupies a thread for as long as its storage hangs. */
  static final int MAX_CALLS = 64;

  /**
   * The stack size in bytes. It is small, because the daemon's memory is locked, including stacks.
   */
  private static final long STACK = 256 << 10;

  private final Duration limit;
  private final int max;
  private final Semaphore free;
  private final Set<IoProgress> running = ConcurrentHashMap.newKeySet();

  /**
   * An idle thread waits ten seconds for another file call, because starting a thread is costly.
   */
  private final Executor threads =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          10,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          Thread.ofPlatform().daemon().name("file access").stackSize(STACK).factory());

  /** Creates a runner for up to 64 concurrent calls, each with this time limit. */
  public TimedCalls(Duration limit) {
    this(limit, MAX_CALLS);
  }

  TimedCalls(Duration limit, int max) {
    this.limit = limit;
    this.max = max;
    this.free = new Semaphore(max, true);
  }

  @Override
  public <T> T get(String what, Query<T> call) throws LeaseFailure {
    return get(what, call, () -> Duration.ZERO);
  }

  /**
   * Like {@link #get(String, Query)}, for a call that may wait for the I/O of other threads or
   * hosts, during which it gets no answer itself.
   *
   * @param queueing how much longer than the limit such a wait may last at present
   */
  public <T> T get(String what, Query<T> call, Supplier<Duration> queueing) throws LeaseFailure {
    try {
      if (!awaitTurn()) {
        throw new LeaseFailure(
            LeaseFailure.Kind.HANGS,
            ("%s: not tried, because %s earlier file operations hang in their storage; check that"
                    + " storage")
                .formatted(what, max));
      }
      IoProgress progress = new IoProgress();
      FutureTask<T> task = begun(what, call, progress);
      for (Duration left = limit; left.isPositive(); ) {
        try {
          return task.get(Math.min(left.toNanos(), limit.toNanos()), TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
          left = limit.plus(queueing.get()).minus(progress.unanswered());
        }
      }
      throw late(what);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw late(what);
    } catch (ExecutionException e) {
      if (e.getCause() instanceof LeaseFailure failure) {
        throw failure;
      }
      throw new IllegalStateException(what, e.getCause());
    }
  }

  /** Waits for a free thread. Returns false if all the calls that occupy the threads hang. */
  private boolean awaitTurn() throws InterruptedException {
    Duration left = limit;
    while (left.isPositive() && !free.tryAcquire(left.toNanos(), TimeUnit.NANOSECONDS)) {
      left =
          running.stream()
              .map(progress -> limit.minus(progress.unanswered()))
              .max(Comparator.naturalOrder())
              .orElse(limit);
    }
    return left.isPositive();
  }

  /** Makes quick calls on one thread, because a change of threads can cost more than a call. */
  @Override
  public <T> List<T> getAll(String what, List<Query<T>> calls) throws LeaseFailure {
    List<T> results = new ArrayList<>();
    while (results.size() < calls.size()) {
      List<Query<T>> rest = calls.subList(results.size(), calls.size());
      results.addAll(get(what, () -> firstOf(rest)));
    }
    return results;
  }

  /** Makes the first call, and further calls as long as nearly all of the time limit is left. */
  private <T> List<T> firstOf(List<Query<T>> calls) throws LeaseFailure {
    long end = System.nanoTime() + limit.toNanos() / 500;
    List<T> results = new ArrayList<>();
    do {
      results.add(calls.get(results.size()).get());
    } while (results.size() < calls.size() && System.nanoTime() - end < 0);
    return results;
  }

  private <T> FutureTask<T> begun(String what, Query<T> call, IoProgress progress)
      throws LeaseFailure {
    FutureTask<T> task =
        new FutureTask<>(() -> {
          try {
            return call.get();
          } finally {
            running.remove(progress);
            free.release();
          }
        });
    try {
      running.add(progress);
      threads.execute(() -> progress.track(task));
      return task;
    } catch (OutOfMemoryError e) {
      running.remove(progress);
      free.release();
      throw LeaseFailure.unavailable(what + ": the system gives no further thread");
    }
  }

  private LeaseFailure late(String what) {
    return new LeaseFailure(
        LeaseFailure.Kind.HANGS,
        "%s: its storage did not answer within %s s; check the storage, then try again"
            .formatted(what, limit.toSeconds()));
  }
}
