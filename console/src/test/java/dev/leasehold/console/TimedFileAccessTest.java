// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;

class TimedFileAccessTest {
  @Test
  void aCallThatHangsIsNotWaitedFor() {
    CountDownLatch answer = new CountDownLatch(1);
    String found =
        TimedFileAccess.call(
            () -> {
              try {
                answer.await();
              } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
              }
              return "late";
            },
            "as given");
    assertThat(found).isEqualTo("as given");
    answer.countDown();
    for (int i = 0; i < 10 && found.equals("as given"); i++) { // a busy machine may be late
      found = TimedFileAccess.call(() -> "at once", "as given");
    }
    assertThat(found).isEqualTo("at once");
  }
}
