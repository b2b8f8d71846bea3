// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.linux.Threads;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A latch stands for storage that hangs. */
class TimedCallsTest {
  private static final Duration LONG = Duration.ofMinutes(5);

  @Test
  void aCallIsOnAThreadOfTheSystem() throws Exception {
    assertThat(new TimedCalls(LONG).get("it", () -> Thread.currentThread().isVirtual())).isFalse();
  }

  @Test
  void quickCallsShareAThread() throws Exception {
    BoundedCalls.Query<Thread> call = Thread::currentThread;
    List<Thread> threads =
        new TimedCalls(Duration.ofDays(1)).getAll("it", Collections.nCopies(1000, call));
    assertThat(threads).hasSize(1000).containsOnly(threads.getFirst());
  }

  @Test
  void slowCallsMayTogetherTakeLongerThanTheLimit() throws Exception {
    List<Integer> numbers = IntStream.range(0, 25).boxed().toList();
    List<BoundedCalls.Query<Integer>> calls = new ArrayList<>();
    for (int number : numbers) {
      calls.add(() -> {
        Threads.sleep(100);
        return number;
      });
    }
    assertThat(new TimedCalls(Duration.ofSeconds(2)).getAll("it", calls)).isEqualTo(numbers);
  }

  @Test
  void aCallThatGetsAnswersIsAwaitedByItsCallerAndByTheNextCaller(@TempDir Path directory)
      throws Exception {
    TimedCalls calls = new TimedCalls(Duration.ofSeconds(3), 1);
    RecordDirectory records = RecordDirectory.runtime(directory, 1);
    FutureTask<Boolean> next = new FutureTask<>(() -> calls.get("the next", () -> true));
    calls.run(
        "it",
        () -> {
          Thread.startVirtualThread(next);
          for (int i = 0; i < 35; i++) {
            Threads.sleep(100);
            assertThatCode(() -> records.remove("record")).doesNotThrowAnyException();
          }
        });
    assertThat(next.get()).isTrue();
  }

  @Test
  void aCallMayWaitForOthersOnlyWhileTheStorageIsSlow() {
    CountDownLatch hangs = new CountDownLatch(1);
    List<Duration> queueing = new ArrayList<>(List.of(LONG, LONG, Duration.ZERO));
    TimedCalls calls = new TimedCalls(Duration.ofMillis(20));
    try {
      assertThatThrownBy(() -> calls.get("it", () -> awaited(hangs), queueing::removeFirst))
          .isInstanceOf(LeaseFailure.class);
      assertThat(queueing).isEmpty();
    } finally {
      hangs.countDown();
    }
  }

  @Test
  void aCallThatHangsIsNotWaitedFor() throws Exception {
    CountDownLatch hangs = new CountDownLatch(1);
    try {
      assertThatThrownBy(
              () -> new TimedCalls(Duration.ofMillis(20)).get("disk /a", () -> awaited(hangs)))
          .isInstanceOf(LeaseFailure.class)
          .hasMessageContaining("disk /a: its storage did not answer within");
    } finally {
      hangs.countDown();
    }
  }

  @Test
  void callsThatHangDoNotUseUpTheThreadsOfTheSystem() throws Exception {
    CountDownLatch hangs = new CountDownLatch(1);
    CountDownLatch begun = new CountDownLatch(TimedCalls.MAX_CALLS);
    TimedCalls files = new TimedCalls(Duration.ofSeconds(1));
    List<Thread> callers = new ArrayList<>();
    try {
      for (int i = 0; i < TimedCalls.MAX_CALLS; i++) {
        callers.add(
            Thread.ofVirtual()
                .start(() -> {
                  try {
                    files.get(
                        "it",
                        () -> {
                          begun.countDown();
                          return awaited(hangs);
                        });
                  } catch (LeaseFailure e) {
                    // It took too long, as it is meant to.
                  }
                }));
      }
      assertThat(begun.await(2, TimeUnit.MINUTES)).isTrue();
      assertThatThrownBy(() -> files.get("disk /b", () -> true))
          .isInstanceOf(LeaseFailure.class)
          .hasMessageContaining("disk /b: not tried");
    } finally {
      hangs.countDown();
    }
    for (Thread caller : callers) {
      caller.join();
    }
    // Once the storage answers, all is as before.
    long end = System.nanoTime() + LONG.toNanos();
    while (!succeeds(files)) {
      assertThat(System.nanoTime()).isLessThan(end);
    }
  }

  @Test
  void whatACallSaysIsSaid() {
    assertThatThrownBy(() ->
            new TimedCalls(LONG)
                .get(
                    "it",
                    () -> {
                      throw LeaseFailure.unavailable("it is no disk");
                    }))
        .isInstanceOf(LeaseFailure.class)
        .hasMessage("it is no disk");
  }

  private static boolean succeeds(TimedCalls files) {
    try {
      return files.get("disk /b", () -> true);
    } catch (LeaseFailure e) {
      return false;
    }
  }

  private static boolean awaited(CountDownLatch latch) {
    try {
      return latch.await(LONG.toSeconds(), TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }
}
