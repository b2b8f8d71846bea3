// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What is said to wdmd, byte for byte (docs/spec/algorithms.md 6). */
class WdmdTest {
  private static final int SIZE = 176;

  @TempDir Path dir;
  private final UnixSockets sockets = new UnixSockets();
  private final List<byte[]> heard = new CopyOnWriteArrayList<>();
  private final CountDownLatch ended = new CountDownLatch(1);

  /** Held by a test in which wdmd stands still. */
  private final ReentrantLock busy = new ReentrantLock();

  @AfterEach
  void close() {
    sockets.close();
  }

  /** A wdmd that answers STATUS, and OPEN if it is a newer one. */
  private Path wdmd(int fireTimeout, boolean newer) throws IOException {
    Path path = dir.resolve("wdmd.sock");
    StreamListener listener = sockets.listen(SocketFile.ownedByUs(path));
    Thread.ofVirtual()
        .start(() -> {
          try (listener;
              StreamConnection connection = listener.accept()) {
            answer(connection, fireTimeout, newer);
          } catch (IOException e) {
            heard.add(e.toString().getBytes(StandardCharsets.UTF_8));
          } finally {
            ended.countDown();
          }
        });
    return path;
  }

  private void answer(StreamConnection connection, int fireTimeout, boolean newer)
      throws IOException {
    while (true) {
      byte[] message = new byte[SIZE];
      for (int at = 0; at < SIZE; ) {
        int count = connection.read(message, at, SIZE - at);
        if (count < 0) {
          return;
        }
        at += count;
      }
      busy.lock();
      heard.add(message);
      busy.unlock();
      int command = number(message, 4);
      if (command == WdmdMessage.STATUS || newer && command == WdmdMessage.OPEN) {
        byte[] reply = message.clone();
        ByteBuffer.wrap(reply).order(ByteOrder.nativeOrder()).putInt(20, fireTimeout);
        connection.write(reply, 0, SIZE);
      }
    }
  }

  private static int number(byte[] message, int at) {
    return ByteBuffer.wrap(message).order(ByteOrder.nativeOrder()).getInt(at);
  }

  private static long longNumber(byte[] message, int at) {
    return ByteBuffer.wrap(message).order(ByteOrder.nativeOrder()).getLong(at);
  }

  private List<Integer> commands() {
    return heard.stream().map(message -> number(message, 4)).toList();
  }

  @Test
  void speaksToTheOlderOneAsTheOriginalDoes() throws Exception {
    Wdmd wdmd = new Wdmd(sockets, wdmd(60, false), 60);
    Watchdog.Test test = wdmd.open("sanlock_LS:1");
    assertThat(wdmd.armed()).isZero();
    test.live(1583, 1591);
    test.live(1585, 1593);
    assertThat(wdmd.armed()).isEqualTo(1);
    assertThat(wdmd.description()).contains("armed for lockspaces: 1");
    test.clear();
    test.close();
    assertThat(ended.await(300, TimeUnit.SECONDS)).isTrue();
    assertThat(wdmd.armed()).isZero();
    assertThat(commands()).containsExactly(7, 5, 1, 2, 5, 4, 4, 4, 3, 5);
    assertThat(new String(heard.get(2), 48, 13, StandardCharsets.UTF_8))
        .isEqualTo("sanlock_LS:1\0");
    assertThat(longNumber(heard.get(5), 32)).isEqualTo(1583);
    assertThat(longNumber(heard.get(5), 40)).isEqualTo(1591);
    assertThat(longNumber(heard.get(7), 32)).isZero();
    assertThat(longNumber(heard.get(7), 40)).isZero();
  }

  @Test
  void theNewerOneAnswersOpenFirst() throws Exception {
    Watchdog.Test test = new Wdmd(sockets, wdmd(30, true), 30).open("sanlock_LS:1");
    test.live(10, 90);
    test.close();
    assertThat(ended.await(300, TimeUnit.SECONDS)).isTrue();
    assertThat(number(heard.getFirst(), 20)).isEqualTo(30);
    assertThat(commands()).containsExactly(7, 5, 1, 2, 5, 4);
  }

  /**
   * wdmd handles one message of a client that has hung up and drops the others, so the connection
   * must stay until it has handled the clearing.
   */
  @Test
  @Slow
  void hangsUpOnlyWhenTheClearingWasHandled() throws Exception {
    Path socket = wdmd(60, false);
    Watchdog.Test test =
        new Wdmd(sockets, socket, 60, Duration.ofSeconds(6), Wdmd.Keeper.NONE).open("sanlock_LS:1");
    test.live(10, 90);
    int open = sockets.open();
    busy.lock();
    try {
      assertThatThrownBy(test::clear).isInstanceOf(Watchdog.WatchdogException.class);
      test.close();
      assertThat(sockets.open()).isEqualTo(open);
    } finally {
      busy.unlock();
    }
    assertThat(ended.await(300, TimeUnit.SECONDS)).isTrue();
    assertThat(commands()).containsExactly(7, 5, 1, 2, 5, 4, 4, 3, 5);
  }

  /** The connection of a process that was killed before it had read an answer. */
  @Test
  void anInheritedTestIsClearedWhateverAnswersAreWaiting() throws Exception {
    Path socket = wdmd(60, false);
    StreamConnection connection = sockets.connect(socket, Duration.ofSeconds(10));
    connection.write(WdmdMessage.of(WdmdMessage.STATUS).encode(), 0, SIZE);
    connection.write(WdmdMessage.live(10, 90).encode(), 0, SIZE);
    connection.write(WdmdMessage.of(WdmdMessage.STATUS).encode(), 0, SIZE);
    Watchdog.Test test = new Wdmd(sockets, socket, 60).inherited(connection, "LS:1");
    test.clear();
    assertThat(commands()).startsWith(5, 4, 5, 4, 3, 5);
    assertThat(longNumber(heard.get(3), 40)).isZero();
    test.close();
    assertThat(ended.await(300, TimeUnit.SECONDS)).isTrue();
  }

  /** Without a refcount, wdmd obeys SIGTERM and disarms the device although a test is running. */
  @Test
  void anInheritedConnectionThatWasNeverArmedGetsItsRefcount() throws Exception {
    Path socket = wdmd(60, false);
    StreamConnection connection = sockets.connect(socket, Duration.ofSeconds(10));
    Watchdog.Test test = new Wdmd(sockets, socket, 60).inherited(connection, "LS:1");
    test.live(10, 90);
    test.live(30, 110);
    test.close();
    assertThat(ended.await(300, TimeUnit.SECONDS)).isTrue();
    assertThat(commands()).containsExactly(1, 2, 4, 4);
  }

  @Test
  void anotherFireTimeoutIsRefused() throws Exception {
    Wdmd wdmd = new Wdmd(sockets, wdmd(30, false), 60);
    assertThatThrownBy(() -> wdmd.open("sanlock_LS:1"))
        .isInstanceOf(Watchdog.WatchdogException.class)
        .hasMessageContaining("30 s");
    assertThat(ended.await(300, TimeUnit.SECONDS)).isTrue();
  }

  @Test
  void withoutWdmdNothingIsJoined() {
    Wdmd wdmd = new Wdmd(sockets, dir.resolve("nobody"), 60);
    assertThatThrownBy(() -> wdmd.open("sanlock_LS:1"))
        .isInstanceOf(Watchdog.WatchdogException.class)
        .hasMessageContaining("systemctl start wdmd");
  }
}
