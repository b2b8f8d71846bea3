// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.log;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

/** Whoever takes events may hang: nobody waits for him, and what he missed is counted. */
class SlowQueueTest {
  private static final int CAPACITY = 1000;
  private static final Duration LONG = Duration.ofMinutes(5);

  private static DaemonEvent event(EventName name, int number) {
    return new DaemonEvent(Instant.EPOCH, name, "LS", Map.of("pid", number), "words");
  }

  @Test
  void nobodyWaitsForWhoeverHangs() throws Exception {
    CountDownLatch begun = new CountDownLatch(1);
    CountDownLatch hangs = new CountDownLatch(1);
    List<String> taken = new CopyOnWriteArrayList<>();
    SlowQueue<DaemonEvent> queue =
        new SlowQueue<>(
            "test",
            CAPACITY,
            DaemonEvent::isUrgent,
            (event, leftOut) -> {
              begun.countDown();
              try {
                hangs.await();
              } catch (InterruptedException e) {
                throw new IllegalStateException(e);
              }
              taken.add(event.facts().get("pid") + " " + leftOut);
            });
    queue.put(event(EventName.LOCKSPACE_JOINED, -1)); // which nobody wants to be told
    queue.put(event(EventName.HOLDER_KILLED, 0));
    begun.await();
    for (int i = 1; i <= CAPACITY + 2; i++) {
      queue.put(event(EventName.HOLDER_KILLED, i));
    }
    queue.flush(Duration.ofMillis(1)); // comes back
    assertThat(taken).isEmpty();
    hangs.countDown();
    queue.flush(LONG);
    assertThat(taken).hasSize(1 + CAPACITY).startsWith("0 0", "3 2", "4 0");
  }

  /** Wants each event three times; the first one again after a day. */
  private static final class Slow implements SlowQueue.Sink<DaemonEvent> {
    private final List<Integer> calls = new CopyOnWriteArrayList<>();

    @Override
    public void take(DaemonEvent event, int leftOut) {
      calls.add((Integer) event.facts().get("pid"));
    }

    @Override
    public Optional<Duration> again() {
      int last = calls.getLast();
      Duration pause = last == 1 ? Duration.ofDays(1) : Duration.ofMillis(1);
      return Optional.of(pause).filter(_ -> calls.stream().filter(one -> one == last).count() < 3);
    }
  }

  @Test
  void theLastOneIsHandedOnAgainUnlessAnotherComes() throws Exception {
    Slow taker = new Slow();
    SlowQueue<DaemonEvent> queue = new SlowQueue<>("test", CAPACITY, _ -> true, taker);
    queue.put(event(EventName.HOLDER_KILLED, 1));
    queue.flush(LONG);
    queue.put(event(EventName.HOLDER_KILLED, 2)); // nobody waits a day for the first
    while (taker.calls.size() < 4) {
      Thread.sleep(1);
    }
    queue.put(event(EventName.HOLDER_KILLED, 3));
    while (taker.calls.size() < 7) {
      Thread.sleep(1);
    }
    assertThat(taker.calls).containsExactly(1, 2, 2, 2, 3, 3, 3);
  }
}
