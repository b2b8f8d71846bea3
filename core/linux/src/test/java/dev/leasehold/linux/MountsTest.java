// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MountsTest {

  /** Starts of guests read the table on virtual threads, and renewals need the same carriers. */
  @Test
  void aSlowTableTakesNoCarrierOfVirtualThreads(@TempDir Path directory) throws Exception {
    Path table = directory.resolve("mountinfo");
    assertThat(new ProcessBuilder("mkfifo", table.toString()).start().waitFor()).isZero();
    int moreThanCarriers = VirtualTasks.carriers() + 16;
    CountDownLatch begun = new CountDownLatch(moreThanCarriers);
    List<Thread> readers = new ArrayList<>();
    try {
      for (int i = 0; i < moreThanCarriers; i++) {
        FutureTask<List<String>> reading =
            new FutureTask<>(() -> {
              begun.countDown();
              return Mounts.lines(table);
            });
        readers.add(Thread.startVirtualThread(reading));
      }
      assertThat(begun.await(30, TimeUnit.SECONDS)).isTrue();
    } finally {
      for (Thread reader : readers) {
        do {
          new RandomAccessFile(table.toFile(), "rw").close(); // Waiting readers see the end.
        } while (!reader.join(Duration.ofMillis(10)));
      }
    }
  }
}
