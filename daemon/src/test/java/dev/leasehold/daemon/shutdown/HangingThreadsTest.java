// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.shutdown;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HangingThreadsTest {
  private static final String WAITS = "D (disk sleep)";

  @TempDir Path threads;

  @Test
  void aThreadThatStaysInOneWaitHangs() {
    thread(7, "S (sleeping)", 3);
    thread(8, WAITS, 41);
    assertThat(HangingThreads.exist(threads, () -> {})).isTrue();
  }

  @Test
  void aThreadThatIsBusyWithIoDoesNotHang() {
    thread(8, WAITS, 41);
    assertThat(HangingThreads.exist(threads, () -> thread(8, WAITS, 42))).isFalse();
  }

  @Test
  void sleepingAndEndedThreadsCostNoPause() throws IOException {
    thread(7, "S (sleeping)", 3);
    Files.createDirectory(threads.resolve("9"));
    assertThat(HangingThreads.exist(threads, () -> fail("paused"))).isFalse();
  }

  /** Writes the lines of {@code /proc/PID/task/TID/status} that matter, as Linux has them. */
  private void thread(int id, String state, int switches) {
    try {
      Files.writeString(
          Files.createDirectories(threads.resolve(Integer.toString(id))).resolve("status"),
          "Name:\tjava\nState:\t%s\nvoluntary_ctxt_switches:\t%d\nnonvoluntary_ctxt_switches:\t1\n"
              .formatted(state, switches));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
