// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpExchange;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.status.StatusProvider;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Serves {@code /metrics}, {@code /status.json} and the files of the status page. */
public final class HttpService extends Service {
  /** Limits the size of a write, because the JDK's server makes several copies of its bytes. */
  private static final int MAX_WRITE_BYTES = 8 * 1024;

  private static final int MISDIRECTED = 421;
  private static final String TEXT = "text/plain; charset=utf-8";

  private static final String WHO =
      "This server is not known by that name. Use its address or localhost, or add the name to"
          + " metrics_names in /etc/leasehold/leasehold.conf.\n";

  /** The page's files in the jar. The packages install the same files for Cockpit. */
  private static final String PAGE = "/dev/leasehold/daemon/page";

  private static final Pattern PAGE_FILE = Pattern.compile("/[a-z-]+[.](html|css|js|svg)");
  private static final String SCRIPT = "text/javascript; charset=utf-8";
  private static final String POLICY =
      "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self';"
          + " img-src 'self' data:; font-src 'self'; base-uri 'none'";

  private final ListenAddress address;
  private final DaemonView daemon;
  private final Metrics metrics;
  private final Recent state;
  private final Recent numbers;
  private Optional<HttpListener> listener = Optional.empty();

  /** Creates the service, which serves nothing before {@link #start}. */
  public HttpService(ListenAddress address, StatusProvider status) {
    super(status.daemon().context(), "http");
    this.address = address;
    this.daemon = status.daemon();
    this.metrics = new Metrics(daemon);
    this.state = new Recent(() -> bytes(status.pageForListener()));
    this.numbers = new Recent(metrics::text);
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
      String path = exchange.getRequestURI().getPath();
      switch (path) {
        case "/" -> sendFile(exchange, "/index.html");
        case "/metrics" ->
            send(exchange, 200, "text/plain; version=0.0.4; charset=utf-8", numbers.get());
        case "/status.json" -> send(exchange, 200, "application/json", state.get());
        // The page is read-only when it finds that Cockpit's library is empty.
        case "/base1/cockpit.js" -> send(exchange, 200, SCRIPT);
        default -> sendFile(exchange, path);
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

  private static void sendFile(HttpExchange exchange, String path) throws IOException {
    Matcher name = PAGE_FILE.matcher(path);
    try (InputStream file =
        name.matches() ? HttpService.class.getResourceAsStream(PAGE + path) : null) {
      if (file == null) {
        send(exchange, 404, TEXT);
        return;
      }
      String type =
          switch (name.group(1)) {
            case "js" -> SCRIPT;
            case "svg" -> "image/svg+xml";
            default -> "text/" + name.group(1) + "; charset=utf-8";
          };
      exchange.getResponseHeaders().set("Content-Security-Policy", POLICY);
      send(exchange, 200, type, file.readAllBytes());
    }
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  private static void send(HttpExchange exchange, int status, String type) throws IOException {
    send(exchange, status, type, new byte[0]);
  }

  /** Answers with a body, unless the request is HEAD. */
  private static void send(HttpExchange exchange, int status, String type, byte[] body)
      throws IOException {
    Headers headers = exchange.getResponseHeaders();
    headers.set("Content-Type", type);
    headers.set("Cache-Control", "no-store");
    headers.set("X-Content-Type-Options", "nosniff");
    if (body.length == 0 || exchange.getRequestMethod().equals("HEAD")) {
      exchange.sendResponseHeaders(status, -1);
      return;
    }
    exchange.sendResponseHeaders(status, body.length);
    for (int at = 0; at < body.length; at += MAX_WRITE_BYTES) {
      exchange.getResponseBody().write(body, at, Math.min(MAX_WRITE_BYTES, body.length - at));
    }
  }

  @Override
  public void close() {
    super.close();
    daemon.manager().removeListener(metrics);
    listener.ifPresent(HttpListener::close);
  }
}
