// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;

class WatchedReadTest {
  private static final Duration SHORT = Duration.ofMillis(1);
  private static final Duration LONG = Duration.ofMinutes(1);

  @Test
  void aReadThatHangsIsGivenUpWithOrWithoutADaemon() throws Exception {
    Semaphore storage = new Semaphore(0);
    try {
      assertThat(WatchedRead.await(storage::acquire, () -> Optional.of("outage"), "/l", SHORT))
          .hasValue("outage");
      assertThat(WatchedRead.await(storage::acquire, Optional::empty, "/l", SHORT))
          .hasValue("the storage of /l does not answer");
    } finally {
      storage.release(2);
    }
  }

  @Test
  void aReadThatEndsHasItsOwnOutcome() throws Exception {
    assertThat(WatchedRead.await(() -> {}, Optional::empty, "/l", LONG)).isEmpty();
    WatchedRead.Read<IOException> failing =
        () -> {
          throw new IOException("damaged");
        };
    assertThatThrownBy(() -> WatchedRead.await(failing, Optional::empty, "/l", LONG))
        .isInstanceOf(IOException.class);
  }
}
