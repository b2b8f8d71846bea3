// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.OptionalInt;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KeepAliveTest {
  private static final Duration LONG = Duration.ofMinutes(1);

  private final UnixSockets sockets = new UnixSockets();
  private StreamConnection command;
  private StreamConnection daemon;

  @BeforeEach
  void connect(@TempDir Path directory) throws IOException {
    Path path = directory.resolve("s");
    StreamListener listener =
        sockets.listen(new SocketFile(path, 0600, OptionalInt.empty(), OptionalInt.empty(), 1));
    command = sockets.connect(path, LONG);
    daemon = listener.accept();
  }

  @AfterEach
  void close() {
    sockets.close();
  }

  private char next(Duration limit) throws IOException {
    byte[] one = new byte[1];
    assertThat(command.read(one, 0, 1, limit)).isOne();
    return (char) one[0];
  }

  private void assertSilent() {
    assertThatThrownBy(() -> next(KeepAlive.INTERVAL.multipliedBy(2)))
        .isInstanceOf(SocketTimeoutException.class);
  }

  @Test
  void spacesComeWhileTheAnswerIsComputedAndNotAfterwards() throws IOException {
    try (KeepAlive _ = new KeepAlive(daemon, LONG)) {
      assertThat(next(LONG)).isEqualTo(' ');
      assertThat(next(LONG)).isEqualTo(' ');
    }
    int _ = command.readNow(new byte[1024], 0, 1024);
    assertSilent();
  }

  @Test
  void aThreadThatHangsKeepsNoCommandWaiting() {
    try (KeepAlive _ = new KeepAlive(daemon, Duration.ZERO)) {
      assertSilent();
    }
  }

  @Test
  void theWorkEndsWhenTheCommandHasGone() {
    try (KeepAlive keepAlive = new KeepAlive(daemon, LONG)) {
      command.close();
      Waiting.until(
          "the work is called off",
          LONG,
          () -> catchThrowable(keepAlive::keepWaiting) instanceof IOException);
    }
  }
}
