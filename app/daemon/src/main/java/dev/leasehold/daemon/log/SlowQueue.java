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
 * Hands events or lines to somebody who may take long, or for ever, on a thread of its own. Nobody
 * else waits for that: what is too much is left out, the oldest first. Thread-safe.
 */
public final class SlowQueue<T> {
  private static final long POLL_MILLIS = 10;

  private final BlockingDeque<T> waiting;
  private final Predicate<T> wanted;
  private final AtomicInteger leftOut = new AtomicInteger();

  /** How many wait, or are being taken. */
  private final AtomicInteger left = new AtomicInteger();

  /** Takes them, one after the other. */
  @FunctionalInterface
  public interface Taker<T> {
    /**
     * Takes one.
     *
     * @param leftOut how many before it were left out since the last call
     */
    void take(T one, int leftOut);

    /** After how long it wants the last one once more, unless another comes; empty for never. */
    default Optional<Duration> again() {
      return Optional.empty();
    }
  }

  /**
   * @param thread its name
   * @param most how many may wait
   * @param wanted which ones
   * @param taker may block; must not throw
   */
  public SlowQueue(String thread, int most, Predicate<T> wanted, Taker<T> taker) {
    this.waiting = new LinkedBlockingDeque<>(most);
    this.wanted = wanted;
    Threads.start(thread, () -> handOn(taker));
  }

  private void handOn(Taker<T> taker) {
    while (true) {
      try {
        T one = waiting.takeFirst();
        while (one != null) {
          taker.take(one, leftOut.getAndSet(0));
          left.decrementAndGet();
          one = nextAfter(one, taker);
        }
      } catch (InterruptedException e) {
        // Nobody does that, and it would be no reason to end.
      }
    }
  }

  /** Hands the last one on again as long as that is wanted; the next, if one comes meanwhile. */
  private @Nullable T nextAfter(T last, Taker<T> taker) throws InterruptedException {
    Optional<Duration> pause = taker.again();
    while (pause.isPresent()) {
      T next = waiting.pollFirst(pause.get().toMillis(), TimeUnit.MILLISECONDS);
      if (next != null) {
        return next;
      }
      taker.take(last, 0);
      pause = taker.again();
    }
    return null;
  }

  /** Returns at once. */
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

  /** Waits until all were taken, but not longer than {@code limit}. */
  public void flush(Duration limit) {
    long end = System.nanoTime() + limit.toNanos();
    while (left.get() > 0 && System.nanoTime() - end < 0) {
      Threads.sleep(POLL_MILLIS);
    }
  }
}
