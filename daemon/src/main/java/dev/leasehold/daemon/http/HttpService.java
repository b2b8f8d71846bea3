// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpExchange;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.status.StatusProvider;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Serves {@code /metrics}, {@code /status.json}, {@code /live} and the status page. */
public final class HttpService implements Service {
  /** Limits the size of a write, because the JDK's server makes several copies of its bytes. */
  private static final int MAX_WRITE_BYTES = 8 * 1024;

  private static final int MISDIRECTED = 421;
  private static final String TEXT = "text/plain; charset=utf-8";

  private static final String WHO =
      "This server is not known by that name. Use its address or localhost, or add the name to"
          + " metrics_names in /etc/leasehold/leasehold.conf.\n";

  /** The placeholder in the page for its initial state. */
  private static final String STATE = "/*STATE*/null/*STATE*/";

  private final ListenAddress address;
  private final DaemonView daemon;
  private final Metrics metrics;
  private final Recent state;
  private final Recent numbers;
  private Optional<HttpListener> listener = Optional.empty();

  /**
   * Creates the service, which serves nothing before {@link #start}.
   *
   * @param records the host records of the lease store; must not block
   */
  public HttpService(
      ListenAddress address, StatusProvider status, Supplier<List<HostRecord>> records) {
    this.address = address;
    this.daemon = status.daemon();
    this.metrics = new Metrics(daemon);
    this.state =
        new Recent(
            () ->
                bytes(
                    new StatusPage(daemon, status.current(), records.get(), status.guests())
                        .text()));
    this.numbers = new Recent(metrics::text);
  }

  @Override
  public String name() {
    return "http";
  }

  /** Returns false: any user of this host can take the port first, and guests must still start. */
  @Override
  public boolean isNeeded() {
    return false;
  }

  @Override
  public void start() throws IOException {
    try {
      listener = Optional.of(HttpListener.start(address, this::answer));
    } catch (IOException e) {
      throw new IOException(
          "metrics and status page cannot be served at " + address + ": " + e.getMessage(), e);
    }
    daemon.manager().addListener(metrics);
  }

  /** The address and port at which the started service listens. */
  InetSocketAddress listening() {
    return listener.orElseThrow().address();
  }

  /** Answers a request. Only GET and HEAD are allowed, and errors reveal no details. */
  private void answer(HttpExchange exchange) throws IOException {
    if (!namesThisServer(exchange)) {
      send(exchange, MISDIRECTED, TEXT, bytes(WHO));
    } else if (!List.of("GET", "HEAD").contains(exchange.getRequestMethod())) {
      exchange.getResponseHeaders().set("Allow", "GET, HEAD");
      send(exchange, 405, TEXT);
    } else {
      switch (exchange.getRequestURI().getPath()) {
        case "/" -> page(exchange);
        case "/metrics" ->
            send(exchange, 200, "text/plain; version=0.0.4; charset=utf-8", numbers.get());
        case "/status.json" -> send(exchange, 200, "application/json", state.get());
        case "/live" -> live(exchange);
        default -> send(exchange, 404, TEXT);
      }
    }
  }

  /**
   * Whether the Host header names this server. Otherwise a foreign page whose name is pointed here
   * (DNS rebinding) could read everything through an authorized user's browser.
   */
  private boolean namesThisServer(HttpExchange exchange) {
    return address.socket().isPresent()
        || exchange.getRequestHeaders().getOrDefault("Host", List.of()).stream()
            .allMatch(host -> address.matchesName(host, exchange.getLocalAddress().getAddress()));
  }

  private void page(HttpExchange exchange) throws IOException {
    exchange
        .getResponseHeaders()
        .set(
            "Content-Security-Policy",
            "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline';"
                + " connect-src 'self'; img-src data:");
    try (InputStream in = HttpService.class.getResourceAsStream("status.html")) {
      if (in == null) {
        throw new IOException("the status page is not in the jar");
      }
      String page = new String(in.readAllBytes(), StandardCharsets.UTF_8);
      int at = page.indexOf(STATE);
      send(
          exchange,
          200,
          "text/html; charset=utf-8",
          bytes(page.substring(0, at)),
          state.get(), // the initial state; /live updates it
          bytes(page.substring(at + STATE.length())));
    }
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  /**
   * Sends the state as one server-sent event, and has the client reconnect after a second. An
   * endless answer would occupy one of the server's few threads.
   */
  private void live(HttpExchange exchange) throws IOException {
    send(
        exchange,
        200,
        "text/event-stream",
        bytes("data: "),
        state.get(),
        bytes("\n\nretry: 1000\n\n"));
  }

  /** Answers with a body, given in pieces to avoid a copy. A HEAD request gets no body. */
  private static void send(HttpExchange exchange, int status, String type, byte[]... pieces)
      throws IOException {
    long length = Stream.of(pieces).mapToLong(piece -> piece.length).sum();
    Headers headers = exchange.getResponseHeaders();
    headers.set("Content-Type", type);
    headers.set("Cache-Control", "no-store");
    headers.set("X-Content-Type-Options", "nosniff");
    if (length == 0 || exchange.getRequestMethod().equals("HEAD")) {
      exchange.sendResponseHeaders(status, -1);
      return;
    }
    exchange.sendResponseHeaders(status, length);
    for (byte[] piece : pieces) {
      for (int at = 0; at < piece.length; at += MAX_WRITE_BYTES) {
        exchange.getResponseBody().write(piece, at, Math.min(MAX_WRITE_BYTES, piece.length - at));
      }
    }
  }

  @Override
  public void close() {
    daemon.manager().removeListener(metrics);
    listener.ifPresent(HttpListener::close);
  }
}
