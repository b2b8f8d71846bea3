// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.linux.ProcFile;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * The server does not read, so the client's data waits. A server that cannot be reached is in the
 * scene cut_cable of the storage lab.
 */
@Isolated // The sockets that appear in this process must be the test's own.
class ProcessConnectionsTest {
  private final ProcessConnections connections = new ProcessConnections();
  private ServerSocket listener;
  private Socket server;
  private long sent;

  @BeforeEach
  void leaveDataInAClosedConnection() throws IOException {
    listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
    Set<Long> others = sockets();
    try (SocketChannel client =
        SocketChannel.open(
            new InetSocketAddress(listener.getInetAddress(), listener.getLocalPort()))) {
      connections.note(socketsBeside(others));
      server = listener.accept();
      sent = fill(client);
    }
    connections.note(Set.of()); // QEMU closes a connection by itself when it reconnects.
  }

  private static long fill(SocketChannel client) throws IOException {
    client.configureBlocking(false);
    long total = 0;
    for (int bytes = 1; bytes > 0; total += bytes) {
      bytes = client.write(ByteBuffer.allocate(1 << 16));
    }
    return total;
  }

  private static Set<Long> socketsBeside(Set<Long> others) throws IOException {
    Set<Long> own = new HashSet<>(sockets());
    own.removeAll(others);
    return own;
  }

  private static Set<Long> sockets() throws IOException {
    OpenFiles.Scanner scanner =
        new OpenFiles.Scanner(ProcFile.of((int) ProcessHandle.current().pid()), 1000);
    OpenFiles _ = scanner.scan();
    return scanner.sockets();
  }

  @AfterEach
  void close() throws IOException {
    server.close();
    listener.close();
  }

  private long receive() throws IOException {
    return server.getInputStream().transferTo(OutputStream.nullOutputStream());
  }

  @Test
  void dataThatTheServerTakesIsWaitedFor() throws IOException {
    assertThat(connections.areDrained(false)).isFalse();
    assertThat(receive()).isEqualTo(sent);
    while (!connections.areDrained(false)) {
      Thread.onSpinWait();
    }
  }

  @Test
  void theNetworkDiskOfAProcessThatEndedUnwatchedWaitsForClosedConnections() throws IOException {
    LateWrites lateWrites = new LateWrites();
    try (Writer ofFile = new Writer(lateWrites, 1, () -> false, true);
        Writer ofNetworkDisk = new Writer(lateWrites, 1, () -> false, true)) {
      ofFile.named(List.of("/dev/null"));
      ofNetworkDisk.named(List.of("rbd:pool/image"));
      assertThat(ofFile.settled()).isTrue();
      assertThat(ofNetworkDisk.settled()).isFalse();
      assertThat(receive()).isEqualTo(sent);
      Waiting.until("the end of the writes", Duration.ofMinutes(5), ofNetworkDisk::settled);
    }
  }

  @Test
  void dataInAConnectionThatOutlivesItsProcessIsWaitedFor() throws IOException {
    ProcessConnections open = new ProcessConnections();
    Set<Long> others = sockets();
    try (SocketChannel client = SocketChannel.open(listener.getLocalSocketAddress())) {
      open.note(socketsBeside(others));
      long _ = fill(client);
      assertThat(open.areDrained(false)).isFalse();
    }
  }

  @Test
  void aConnectionThatIsStillBeingMadeIsWatchedToo() throws IOException {
    ProcessConnections slow = new ProcessConnections();
    // Two connections fill the listener's queue, so that it ignores the third one for now.
    try (SocketChannel _ = SocketChannel.open(listener.getLocalSocketAddress());
        SocketChannel _ = SocketChannel.open(listener.getLocalSocketAddress())) {
      Set<Long> others = sockets();
      try (SocketChannel client = SocketChannel.open()) {
        client.configureBlocking(false);
        assertThat(client.connect(listener.getLocalSocketAddress())).isFalse();
        slow.note(socketsBeside(others));
        listener.accept().close();
        client.configureBlocking(true);
        assertThat(client.finishConnect()).isTrue();
        long _ = fill(client);
      }
      assertThat(slow.areDrained(false)).isFalse();
    }
  }

  @Test
  void aViewerThatDoesNotReadIsNotWaitedFor() throws IOException {
    ProcessConnections ofDisplay = new ProcessConnections();
    try (ServerSocketChannel display =
            ServerSocketChannel.open()
                .bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        SocketChannel _ = SocketChannel.open(display.getLocalAddress())) {
      Set<Long> others = sockets();
      try (SocketChannel accepted = display.accept()) {
        ofDisplay.note(socketsBeside(others));
        long _ = fill(accepted);
      }
      assertThat(ofDisplay.areDrained(false)).isTrue();
    }
  }

  @Test
  @NeedsRoot
  void dataIsDroppedAtOnceIfTheLeasesAreLost() {
    assertThat(connections.areDrained(true)).isTrue();
    assertThatThrownBy(this::receive).isInstanceOf(SocketException.class);
  }

  @Test
  void dataForASlowServerIsNotDropped() throws Exception {
    // The server answers each probe of its closed window.
    for (int poll = 0; poll < 10; poll++) {
      assertThat(connections.areDrained(false)).isFalse();
      Thread.sleep(100);
    }
    assertThat(receive()).isEqualTo(sent);
  }
}
