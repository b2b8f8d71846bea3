// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.URL;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Other hosts that the daemon asks for their metrics, and who says which. */
class HostilePeersTest {
  @TempDir Path directory;

  /** A megabyte for each of 150 hosts once used up the heap. */
  @Test
  void aVersionIsShort() throws Exception {
    try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        Peers peers = new Peers(server.getLocalPort(), _ -> InetAddress.getLoopbackAddress())) {
      Optional<Peers.Peer> answer = Optional.empty();
      for (int i = 0; i < 10 && answer.isEmpty(); i++) { // a busy machine may answer too late
        answer = ask(peers, server, "1.2.3");
      }
      assertThat(answer).contains(new Peers.Peer("1.2.3", true));
      assertThat(ask(peers, server, "9".repeat(100))).isEmpty();
    }
  }

  @Test
  void anAnswerWithoutEndIsBrokenOff() throws Exception {
    try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        Peers peers = new Peers(server.getLocalPort(), _ -> InetAddress.getLoopbackAddress())) {
      Thread asking = Thread.startVirtualThread(() -> peers.ask(Name.of("kvm2")));
      try (Socket socket = server.accept()) {
        String head = "HTTP/1.1 200 \r\nTransfer-Encoding: chunked\r\n\r\n0\r\n";
        byte[] trailers = "X: y\r\n".repeat(10_000).getBytes(StandardCharsets.US_ASCII);
        assertThatIOException()
            .isThrownBy(
                () -> {
                  socket.getOutputStream().write(head.getBytes(StandardCharsets.US_ASCII));
                  for (int i = 0; i < 2000; i++) {
                    socket.getOutputStream().write(trailers);
                  }
                });
      }
      asking.join();
    }
  }

  private static Optional<Peers.Peer> ask(Peers peers, ServerSocket server, String version)
      throws Exception {
    Thread answer =
        Thread.startVirtualThread(
            () -> {
              try (Socket socket = server.accept()) {
                while (socket.getInputStream().read() != '\n') {
                  // The first line of the request is enough.
                }
                String text =
                    "HTTP/1.1 200 \r\nConnection: close\r\n\r\n"
                        + "leasehold_info{host=\"kvm2\",version=\"%s\"} 1\n".formatted(version)
                        + "leasehold_watchdog_protects 1.0\n";
                socket.getOutputStream().write(text.getBytes(StandardCharsets.US_ASCII));
                socket.shutdownOutput();
                while (socket.getInputStream().read() >= 0) {
                  // What is not read would make the answer a reset.
                }
              } catch (IOException e) {
                // Said by the answer that is missing.
              }
            });
    Optional<Peers.Peer> peer = peers.ask(Name.of("kvm2"));
    answer.join();
    return peer;
  }

  /** He writes the names in it, and root would ask whomever he likes. */
  @Test
  void nobodyIsAskedWhomAClientNames() throws Exception {
    List<String> asked = new CopyOnWriteArrayList<>();
    Peers peers =
        new Peers(
            9,
            name -> {
              asked.add(name);
              throw new UnknownHostException(name);
            });
    try (TestHost host = host("kvm1", 1);
        TestHost victim = host("victim", 2);
        TestHost neighbour = host("kvm2", 2)) {
      join(host, "A", 1, 1000);
      join(victim, "A", 2, 0);
      join(host, "B", 1, 0);
      join(neighbour, "B", 2, 0);
      HttpService door = host.door(ListenAddress.parse("127.0.0.1:0"), Optional.of(peers));
      try {
        door.start();
        URL page =
            URI.create("http://127.0.0.1:" + door.listening().getPort() + "/status.json").toURL();
        while (!asked.contains("kvm2")) { // after the lockspace that comes before it
          try (InputStream in = page.openStream()) {
            in.readAllBytes();
          }
        }
      } finally {
        door.close();
      }
    }
    assertThat(asked).doesNotContain("victim");
  }

  private TestHost host(String name, int id) throws Exception {
    return new TestHost(directory, id, EngineConfig.of(Name.of(name)).withIoTimeout(3), false);
  }

  private void join(TestHost host, String lockspace, int id, int user) throws Exception {
    String area = directory.resolve(lockspace).toString();
    if (id == 1) {
      host.manager()
          .lockspaces()
          .createLockspace(
              new LockspaceFormat(Name.of(lockspace), area, 0, Geometry.SECTOR_512, 3));
    }
    host.manager()
        .lockspaces()
        .addLockspace(LockspaceSpec.of(lockspace, id, area), JoinOptions.DEFAULT.withUser(user));
  }
}
