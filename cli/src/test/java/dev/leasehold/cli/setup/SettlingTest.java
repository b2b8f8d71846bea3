// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.report.hostdaemon.DaemonAnswer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import org.junit.jupiter.api.Test;

/** How a setup waits for a daemon that is too busy to answer each time. */
class SettlingTest {
  private static final Path SOCKET = Path.of("sanlock.sock");
  private static final DaemonAnswer BUSY = new DaemonAnswer.NoAnswer(SOCKET, false, "timed out");

  @Test
  void aMissingAnswerNeitherEndsTheWaitNorReplacesItsResult() {
    DaemonAnswer definite = new DaemonAnswer.Absent(SOCKET);
    Iterator<DaemonAnswer> answers = List.of(BUSY, definite, BUSY).iterator();
    assertThat(Settling.await(Duration.ofHours(1), _ -> true, answers::next)).isEqualTo(definite);
  }

  @Test
  void theTimeoutEndsTheWaitForADaemonThatNeverAnswers() {
    assertThat(Settling.await(Duration.ZERO, _ -> true, () -> BUSY)).isEqualTo(BUSY);
  }
}
