// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

class AlarmsTest {

  /** Waits as a transfer does; true if the alarm rang no earlier than it should. */
  private static boolean rings(Duration timeout) {
    long end = System.nanoTime() + timeout.toNanos();
    boolean held = Alarms.park(AlarmsTest.class, () -> end - System.nanoTime(), () -> false);
    return !held && System.nanoTime() - end >= 0;
  }

  @Test
  void ringsAtTheDeadlineAlsoOfAnEarlierOneSetLater() throws InterruptedException {
    AtomicBoolean enough = new AtomicBoolean();
    List<Boolean> held = Collections.synchronizedList(new ArrayList<>());
    Thread late =
        Thread.ofPlatform()
            .start(() ->
                held.add(Alarms.park(this, () -> Duration.ofHours(1).toNanos(), enough::get)));
    while (late.getState() != Thread.State.WAITING) {
      Thread.onSpinWait();
    }
    assertThat(rings(Duration.ofMillis(30))).isTrue();
    assertThat(rings(Duration.ofMillis(1))).isTrue();
    assertThat(held).isEmpty();
    enough.set(true);
    LockSupport.unpark(late);
    late.join();
    assertThat(held).containsExactly(true);
  }

  @Test
  void ringsAtOnceWhenTheDeadlineHasPassed() {
    assertThat(rings(Duration.ZERO)).isTrue();
  }

  @Test
  void whatHoldsAlreadyIsNotWaitedFor() {
    assertThat(Alarms.park(this, () -> 0, () -> true)).isTrue();
  }

  @Test
  void ringsForManyVirtualThreads() throws InterruptedException {
    List<Thread> threads = new ArrayList<>();
    List<Boolean> rung = Collections.synchronizedList(new ArrayList<>());
    for (int i = 0; i < 500; i++) {
      Duration timeout = Duration.ofMillis(i % 50);
      threads.add(Thread.startVirtualThread(() -> rung.add(rings(timeout))));
    }
    for (Thread thread : threads) {
      thread.join();
    }
    assertThat(rung).hasSize(500).containsOnly(true);
  }
}
