// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.log;

import dev.leasehold.linux.Threads;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.BlockingDeque;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Hands events or lines, on a separate thread, to a consumer that may be slow or may hang.
 * Producers never wait: when the queue is full, the oldest item is dropped. Thread-safe.
 */
public final class SlowQueue<T> {
  private static final long POLL_MILLIS = 10;

  private final BlockingDeque<T> waiting;
  private final Predicate<T> wanted;
  private final AtomicInteger leftOut = new AtomicInteger();

  /** How many items are waiting or being consumed. */
  private final AtomicInteger left = new AtomicInteger();

  /** The consumer of the queue, which gets one item after the other. */
  @FunctionalInterface
  public interface Sink<T> {
    /**
     * Consumes one item.
     *
     * @param leftOut how many earlier items were dropped since the last call
     */
    void take(T one, int leftOut);

    /**
     * Returns the pause after which the last item is to be delivered again, unless another item
     * comes. Returns empty if the item is not to be repeated.
     */
    default Optional<Duration> again() {
      return Optional.empty();
    }
  }

  /**
   * Creates the queue and starts its thread.
   *
   * @param thread the name of the thread
   * @param max how many items may wait
   * @param wanted which items are queued
   * @param sink may block; must not throw
   */
  public SlowQueue(String thread, int max, Predicate<T> wanted, Sink<T> sink) {
    this.waiting = new LinkedBlockingDeque<>(max);
    this.wanted = wanted;
    Threads.start(thread, () -> deliverTo(sink));
  }

  private void deliverTo(Sink<T> sink) {
    while (true) {
      try {
        T one = waiting.takeFirst();
        while (one != null) {
          sink.take(one, leftOut.getAndSet(0));
          left.decrementAndGet();
          one = nextAfter(one, sink);
        }
      } catch (InterruptedException e) {
        // Nothing interrupts this thread, and it would be no reason to end.
      }
    }
  }

  /**
   * Repeats the last item for as long as the taker wants, and returns any item that comes
   * meanwhile.
   */
  private @Nullable T nextAfter(T last, Sink<T> sink) throws InterruptedException {
    Optional<Duration> pause = sink.again();
    while (pause.isPresent()) {
      T next = waiting.pollFirst(pause.get().toMillis(), TimeUnit.MILLISECONDS);
      if (next != null) {
        return next;
      }
      sink.take(last, 0);
      pause = sink.again();
    }
    return null;
  }

  /** Queues an item if it is wanted, and returns at once. */
  public void put(T one) {
    if (!wanted.test(one)) {
      return;
    }
    left.incrementAndGet();
    while (!waiting.offerLast(one)) {
      if (waiting.pollFirst() != null) {
        left.decrementAndGet();
        leftOut.incrementAndGet();
      }
    }
  }

  /** Waits until all items are consumed, but no longer than {@code limit}. */
  public void flush(Duration limit) {
    long end = System.nanoTime() + limit.toNanos();
    while (left.get() > 0 && System.nanoTime() - end < 0) {
      Threads.sleep(POLL_MILLIS);
    }
  }
}
