// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.JsonReader;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Everything that tells people how a host stands: commands, the status page and metrics. Whoever
 * reads one of them must learn the same as from the others.
 *
 * @param leases the lease directory
 * @param configuration of the daemon
 * @param page the local socket at which it serves page and metrics
 */
record StatusOutputs(Sandbox box, String leases, Path configuration, Path page) {

  /** Those of a host whose daemon they start. */
  static StatusOutputs of(Sandbox box, GuestHost host) throws Exception {
    Path page = box.newFile("page");
    host.daemon("--metrics-listen", "unix:" + page).awaitErr("ready");
    return new StatusOutputs(box, host.leases(), host.configuration(), page);
  }

  /**
   * Each of them says it.
   *
   * @param monitor the exit code of {@code status --monitor}
   * @param isProtected what metrics say of this host
   * @param commands beside {@code status} that must say it, such as {@code why web1}
   * @return the first line of {@code status}
   */
  String assertAllShow(String message, int monitor, boolean isProtected, String... commands)
      throws Exception {
    // On a busy machine another host may seem silent for a moment.
    String level = "LEASEHOLD " + List.of("OK", "WARNING", "CRITICAL").get(monitor) + " - ";
    Cli line =
        box.pollUntilResult(
            out -> out.startsWith(level) && out.contains(message),
            "status",
            "--monitor",
            "--lease-dir",
            leases);
    assertThat(line.expect(monitor).out()).hasLineCount(1);
    ask("status --no-wait", message);
    for (String command : commands) {
      ask(command, message);
    }
    String metric = "\nleasehold_protected " + (isProtected ? "1.0" : "0.0") + "\n";
    awaitPage(() -> verdict().contains(message) && served("metrics").contains(metric));
    return line.out().strip().substring(level.length());
  }

  /** A command, once it says this: on a busy machine a daemon may not be heard at first. */
  Cli ask(String command, String message) throws Exception {
    List<String> line = new ArrayList<>(List.of(command.split(" ", -1)));
    line.addAll(
        command.equals("check")
            ? List.of("--config", configuration.toString())
            : command.equals("events") ? List.of() : List.of("--lease-dir", leases));
    return box.pollUntilResult(out -> out.contains(message), line.toArray(String[]::new));
  }

  /** The rows of the table of host ids in the output of {@code status --all}. */
  static List<String> hostRows(String status) {
    return status
        .lines()
        .dropWhile(line -> !line.startsWith("ID "))
        .skip(1)
        .takeWhile(line -> !line.isEmpty())
        .toList();
  }

  /** Waits until what the page shows is so. */
  void awaitPage(Waiting.Condition condition) throws IOException {
    try {
      Waiting.until("the page", Cli.TIMEOUT, condition);
    } catch (AssertionError e) {
      throw new AssertionError("the page has only\n" + served("status.json"), e);
    }
  }

  /** The first line of the page. */
  String verdict() throws IOException {
    return (String) ((Map<?, ?>) status().get("verdict")).get("words");
  }

  /** What the page is made of. */
  Map<?, ?> status() throws IOException {
    return (Map<?, ?>) JsonReader.read(served("status.json"));
  }

  /**
   * Returns the body of a page. The server closes a connection that it has not answered within 10
   * s, and its first answer can take longer on a busy machine, so the request is repeated.
   */
  String served(String name) throws IOException {
    AtomicReference<String> body = new AtomicReference<>("");
    Waiting.until(
        "an answer to GET /" + name,
        Cli.TIMEOUT,
        () -> {
          body.set(request(name));
          return !body.get().isBlank();
        });
    return body.get();
  }

  private String request(String name) throws IOException {
    try (SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(page))) {
      channel.write(ByteBuffer.wrap(("GET /" + name + " HTTP/1.0\r\n\r\n").getBytes(UTF_8)));
      String answer = new String(Channels.newInputStream(channel).readAllBytes(), UTF_8);
      return answer.substring(Math.max(0, answer.indexOf("\r\n\r\n")));
    }
  }
}
