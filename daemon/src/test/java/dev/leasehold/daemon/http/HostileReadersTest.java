// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.EngineConfig;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Slow;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/** Whoever reaches the port of the metrics, and means no good. */
@Isolated("it counts the threads and descriptors of the whole JVM")
class HostileReadersTest {
  private static final String SCRAPE = "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n";
  private static final String WATCH = "GET /status.json HTTP/1.1\r\nHost: localhost\r\n\r\n";

  private final List<Socket> open = new ArrayList<>();
  @TempDir Path directory;
  private TestHost host;
  private HttpService service;

  @BeforeEach
  void start() throws Exception {
    host = new TestHost(directory, 1, EngineConfig.of(Name.of("kvm1")), false);
    service =
        host.service(ListenAddress.parse("127.0.0.1:0").withAliases(Set.of("monitor.example")));
    service.start();
  }

  @AfterEach
  void end() throws Exception {
    for (Socket socket : open) {
      socket.close();
    }
    service.close();
    host.close();
  }

  private Socket send(String text) throws Exception {
    Socket socket = new Socket(InetAddress.getLoopbackAddress(), service.listening().getPort());
    open.add(socket);
    socket.setSoTimeout(300_000);
    socket.getOutputStream().write(text.getBytes(StandardCharsets.ISO_8859_1));
    return socket;
  }

  private static String firstLine(Socket socket) throws IOException {
    String line =
        new BufferedReader(
                new InputStreamReader(socket.getInputStream(), StandardCharsets.ISO_8859_1))
            .readLine();
    return line == null ? "" : line;
  }

  /** Such headers, 360 kB each, once used up the heap. */
  @Test
  void anOversizedHeaderIsNotKept() throws Exception {
    assertClosedWithoutAnswer(send("GET / HTTP/1.1\r\n" + "X: ".repeat(6000) + "\r\n\r\n"));
  }

  private static void assertClosedWithoutAnswer(Socket socket) throws IOException {
    try {
      assertThat(socket.getInputStream().read()).isEqualTo(-1);
    } catch (SocketException e) {
      // A reset says the same.
    }
  }

  @Test
  void readersWhoNeverReadKeepNobodyOut() throws Exception {
    for (int i = 0; i < 100; i++) {
      Socket watcher = send(WATCH);
      if (i < 40) { // those are served before others come
        assertThat(firstLine(watcher)).startsWith("HTTP/1.1 200");
      }
    }
    assertThat(firstLine(send(WATCH))).startsWith("HTTP/1.1 200");
    assertThat(firstLine(send(SCRAPE))).startsWith("HTTP/1.1 200");
  }

  @Test
  void connectionsWithoutARequestKeepNobodyOut() throws Exception {
    for (int i = 0; i < HttpListener.MAX_CONNECTIONS / 2; i++) {
      Socket _ = send("");
    }
    assertThat(firstLine(send(SCRAPE))).startsWith("HTTP/1.1 200");
  }

  @Test
  @Slow
  void stalledRequestsAreLimitedInThreadsAndTime() throws Exception {
    Set<Thread> before = Thread.getAllStackTraces().keySet();
    for (int i = 0; i < 4 * HttpListener.MAX_THREADS; i++) {
      Socket _ = send("GET");
    }
    assertClosedWithoutAnswer(open.getFirst());
    assertThat(Thread.getAllStackTraces().keySet())
        .filteredOn(it -> it.getName().equals("leasehold-http") && !before.contains(it))
        .hasSizeBetween(1, HttpListener.MAX_THREADS);
    for (Socket stalled : open) {
      assertClosedWithoutAnswer(stalled);
    }
    assertThat(firstLine(ask("localhost"))).startsWith("HTTP/1.1 200");
  }

  @Test
  void aConnectionBeyondTheLimitIsClosed() throws Exception {
    for (int i = 0; i < HttpListener.MAX_CONNECTIONS; i++) {
      Socket _ = send("");
    }
    assertClosedWithoutAnswer(ask("localhost"));
  }

  /** Any user can take the port first, and the daemon then tries again and again. */
  @Test
  void aPortThatIsTakenCostsNoDescriptors() throws Exception {
    ListenAddress taken = new ListenAddress("127.0.0.1", service.listening().getPort());
    long before = openDescriptors();
    for (int i = 0; i < 200; i++) {
      assertThatThrownBy(() -> HttpListener.start(taken, _ -> {})).isInstanceOf(IOException.class);
    }
    assertThat(openDescriptors()).isLessThan(before + 100);
  }

  private static long openDescriptors() throws IOException {
    try (Stream<Path> descriptors = Files.list(Path.of("/proc/self/fd"))) {
      return descriptors.count();
    }
  }

  /** A name of somebody else's that leads here lets his page read ours (DNS rebinding). */
  @Test
  void onlyWhoMeansUsIsAnswered() throws Exception {
    for (String name :
        List.of("localhost", "127.0.0.1", "127.0.0.1:9760", "LOCALHOST:1", "monitor.example:80")) {
      assertThat(firstLine(ask(name))).as(name).startsWith("HTTP/1.1 200");
    }
    for (String name :
        List.of("evil.example", "evil.example:9760", "localhost.evil.example", "127.0.0.2", "[")) {
      assertThat(firstLine(ask(name))).as(name).startsWith("HTTP/1.1 421");
    }
  }

  private Socket ask(String host) throws Exception {
    return send("GET /status.json HTTP/1.1\r\nHost: " + host + "\r\n\r\n");
  }
}
