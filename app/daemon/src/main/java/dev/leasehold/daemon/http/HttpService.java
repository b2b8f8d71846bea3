// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.status.StatusMaker;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;

/** Serves {@code /metrics}, {@code /status.json}, {@code /live} and the status page. */
public final class HttpService implements Service {
  private static final int WATCHERS = 32;
  private static final long LIVE_MILLIS = 1000;
  private static final Duration READ_WITHIN = Duration.ofSeconds(10);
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
  private final ConnectionLimit watchers = new ConnectionLimit(WATCHERS);
  private Optional<HttpListener> listener = Optional.empty();
  private volatile boolean closed;

  /**
   * @param records the host records of the primary store; must not block
   */
  HttpService(ListenAddress address, StatusMaker status, Supplier<List<HostRecord>> records) {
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

  /**
   * Returns the maker of this service for a daemon.
   *
   * @param status returns the {@link StatusMaker} that this service shares with the status socket
   * @param records the host records of the primary store; must not block
   */
  public static Service.Maker at(
      ListenAddress address,
      Function<DaemonContext, StatusMaker> status,
      Supplier<List<HostRecord>> records) {
    return (DaemonContext context) -> new HttpService(address, status.apply(context), records);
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
  InetSocketAddress listening() throws IOException {
    return (InetSocketAddress) listener.orElseThrow().address();
  }

  /** Answers a request. Only GET and HEAD are allowed, and errors reveal no details. */
  private void answer(Exchange exchange) throws IOException, InterruptedException {
    if (exchange.host().isPresent() && !known(exchange, exchange.host().get())) {
      exchange.answer(MISDIRECTED, TEXT, bytes(WHO));
    } else if (!exchange.method().equals("GET") && !exchange.method().equals("HEAD")) {
      exchange.header("Allow", "GET, HEAD");
      exchange.answer(405);
    } else {
      switch (exchange.path()) {
        case "/" -> page(exchange);
        case "/metrics" ->
            exchange.answer(200, "text/plain; version=0.0.4; charset=utf-8", numbers.get());
        case "/status.json" -> exchange.answer(200, "application/json", state.get());
        case "/live" -> live(exchange);
        default -> exchange.answer(404);
      }
    }
  }

  /**
   * Whether the Host header names this server. Otherwise a foreign page whose name is pointed here
   * (DNS rebinding) could read everything through an authorized user's browser.
   */
  private boolean known(Exchange exchange, String host) throws IOException {
    return !(exchange.server() instanceof InetSocketAddress own)
        || address.isCalled(host, own.getAddress());
  }

  private void page(Exchange exchange) throws IOException {
    exchange.header(
        "Content-Security-Policy",
        "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline';"
            + " connect-src 'self'; img-src data:");
    try (InputStream in = HttpService.class.getResourceAsStream("status.html")) {
      if (in == null) {
        throw new IOException("the status page is not in the jar");
      }
      String page = new String(in.readAllBytes(), StandardCharsets.UTF_8);
      int at = page.indexOf(STATE);
      exchange.answer(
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

  /** Sends the state once a second, as server-sent events, until the client goes away. */
  private void live(Exchange exchange) throws IOException, InterruptedException {
    watchers.enter(exchange);
    try {
      exchange.begin("text/event-stream");
      while (!closed) {
        exchange.within(READ_WITHIN);
        exchange.write(bytes("data: "));
        exchange.write(state.get());
        exchange.write(bytes("\n\n"));
        Thread.sleep(LIVE_MILLIS);
      }
    } finally {
      watchers.leave(exchange);
    }
  }

  @Override
  public void close() {
    closed = true;
    daemon.manager().removeListener(metrics);
    listener.ifPresent(HttpListener::close);
  }
}
