// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.report.Problem;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * The watchdog of a daemon that takes over guests. The cluster sets 15 s, but the running watchdog
 * may have kept a longer timeout, or be another device than the configured one.
 */
class WatchdogsTest {
  private static final int MESSAGE_BYTES = 176;
  private static final int FIRE_TIMEOUT_AT = 20;

  @TempDir private Path directory;

  private final DaemonOptions options = new DaemonOptions();

  @BeforeEach
  void configure() {
    options.put(DaemonOption.WATCHDOG_FIRE_TIMEOUT, 15);
    options.put(DaemonOption.FILES_FIRE_TIMEOUT, 60);
    options.put(DaemonOption.WATCHDOG_DEVICE, "/dev/watchdog");
    options.put(DaemonOption.AUTO_WATCHDOG, 1);
  }

  private int runningFireTimeout() throws IOException {
    try (UnixSockets sockets = new UnixSockets()) {
      return Watchdogs.runningFireTimeout(options, sockets, directory.resolve("wdmd"), directory);
    }
  }

  @Test
  void aRunningDeviceSaysItsTimeout() throws IOException {
    Path facts = Files.createDirectory(directory.resolve("watchdog0"));
    Files.writeString(facts.resolve("timeout"), "90\n");
    Files.writeString(facts.resolve("state"), "inactive\n");
    assertThat(runningFireTimeout()).isEqualTo(15);

    Files.writeString(facts.resolve("state"), "active\n");
    assertThat(runningFireTimeout()).isEqualTo(90);
  }

  @ParameterizedTest
  @CsvSource({
    // watchdog off, configured device, noted device, device in effect, key that is not in effect
    "'',   /dev/w0, /dev/w0, /dev/w0,       ",
    "'',   /dev/w1, /dev/w0, /dev/w0,       watchdog_device",
    "none, '',      /dev/w0, /dev/w0,       watchdog",
    "none, /dev/w0, /dev/w0, /dev/w0,       watchdog",
    "'',   '',      /dev/w0, /dev/w0,       watchdog",
    "'',   /dev/w1,        , /dev/w1,       ",
    "none, '',             , /dev/watchdog, watchdog",
  })
  void aRunningDeviceIsKeptWhateverIsConfigured(
      String off, String configured, String noted, String kept, String key) {
    options.put(DaemonOption.WATCHDOG_OFF, off);
    options.put(DaemonOption.WATCHDOG_DEVICE, configured);

    Optional<Problem> problem = Watchdogs.keepDevice(options, Optional.ofNullable(noted));

    assertThat(options.useWatchdog()).isTrue();
    assertThat(options.text(DaemonOption.WATCHDOG_DEVICE)).hasValue(kept);
    assertThat(problem.map(it -> it.get(Problem.Field.SETTINGS)))
        .isEqualTo(Optional.ofNullable(key));
  }

  @Test
  void wdmdSaysItsTimeout() throws Exception {
    try (ServerSocketChannel wdmd = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      wdmd.bind(UnixDomainSocketAddress.of(directory.resolve("wdmd")));
      Thread.ofVirtual().start(() -> answerStatus(wdmd, 90));

      assertThat(runningFireTimeout()).isEqualTo(90);
    }
  }

  private static void answerStatus(ServerSocketChannel wdmd, int fireTimeout) {
    try (SocketChannel client = wdmd.accept()) {
      ByteBuffer message = ByteBuffer.allocate(MESSAGE_BYTES).order(ByteOrder.nativeOrder());
      client.read(message);
      client.write(message.putInt(FIRE_TIMEOUT_AT, fireTimeout).clear());
    } catch (IOException e) {
      // The test has ended.
    }
  }
}
