// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.StandardProtocolFamily;
import java.nio.channels.SocketChannel;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Nothing counts as proven that the kernel did not show. */
class ServerConnectionsTest {
  private static ServerSocket listen(String address, int port) {
    try {
      return new ServerSocket(port, 1, InetAddress.ofLiteral(address));
    } catch (IOException e) {
      return Assumptions.abort("needs the address " + address + ": " + e.getMessage());
    }
  }

  private static Socket open(StandardProtocolFamily family) throws IOException {
    try {
      return SocketChannel.open(family).socket();
    } catch (UnsupportedOperationException e) {
      return Assumptions.abort("needs " + family);
    }
  }

  @ParameterizedTest
  @NeedsRoot
  @CsvSource({"127.0.0.1,INET", "127.0.0.1,INET6", "::1,INET6"})
  void onlyThoseToThatServerAreDestroyed(String address, StandardProtocolFamily family)
      throws Exception {
    try (ServerSocket server = listen(address, 0);
        ServerSocket otherPort = listen(address, 0);
        ServerSocket otherHost = listen("127.0.0.2", server.getLocalPort());
        Socket toPort = new Socket(otherPort.getInetAddress(), otherPort.getLocalPort());
        Socket toHost = new Socket(otherHost.getInetAddress(), otherHost.getLocalPort());
        Socket client = open(family)) {
      ServerConnections connections = ServerConnections.to(address, server.getLocalPort());
      client.connect(server.getLocalSocketAddress());
      assertThat(connections.exist()).isTrue();
      try {
        connections.destroy();
      } catch (IOException e) {
        // Anything else is a fault of ours.
        assertThat(e.getMessage())
            .containsAnyOf(Errno.describe(Errno.EPERM), Errno.describe(Errno.EOPNOTSUPP));
        Assumptions.abort("needs a kernel with INET_DIAG_DESTROY");
      }
      assertThatThrownBy(() -> client.getOutputStream().write(1)).isInstanceOf(IOException.class);
      toPort.getOutputStream().write(1);
      toHost.getOutputStream().write(1);
    }
  }

  @Test
  void theClientMayHaveConnectedAgain() throws Exception {
    Set<Long> there = new HashSet<>(Set.of(1L));
    ServerConnections connections =
        new ServerConnections(
            (_, destroy, found) -> {
              found.addAll(there);
              if (destroy) {
                there.clear();
                there.add(2L);
              }
              return 0;
            });
    connections.destroy();
    assertThat(there).containsExactly(2L);
  }

  /** Whatever the kernel has answered. */
  @Test
  void aConnectionThatStaysProvesNothing() {
    ServerConnections connections =
        new ServerConnections(
            (_, _, found) -> {
              found.add(1L);
              return 0;
            });
    assertThatThrownBy(connections::destroy).hasMessageContaining("INET_DIAG_DESTROY");
  }

  @Test
  void noAnswerIsNotTakenForNoConnection() {
    ServerConnections connections = new ServerConnections((_, _, _) -> -Errno.EACCES);
    assertThatThrownBy(connections::exist).hasMessageContaining("lists no connections");
    assertThatThrownBy(connections::destroy).hasMessageContaining("lists no connections");
  }
}
