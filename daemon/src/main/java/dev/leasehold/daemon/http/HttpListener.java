// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import dev.leasehold.linux.RateLimiter;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * Runs the JDK's HTTP server within limits on threads, memory, descriptors and time. Hostile
 * clients can keep other clients out, but must not cost a guest its leases
 * (docs/decisions/0052-the-jdks-http-server-within-limits.md).
 */
final class HttpListener implements AutoCloseable {
  /** The server closes each connection beyond this number at once. */
  static final int MAX_CONNECTIONS = 256;

  /** The maximum number of requests in progress. A request that waits has no buffers yet. */
  static final int MAX_THREADS = 16;

  /** The time limit for reading a request, and also for sending its answer. */
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  private static final int MAX_HEADER_BYTES = 16 * 1024;
  private static final int REQUESTS_PER_SECOND = 200;

  static {
    // The JDK takes these limits only from system properties, which it reads for its first server.
    System.setProperty("jdk.httpserver.maxConnections", Integer.toString(MAX_CONNECTIONS));
    System.setProperty("sun.net.httpserver.maxReqHeaderSize", Integer.toString(MAX_HEADER_BYTES));
    System.setProperty("sun.net.httpserver.maxReqTime", Long.toString(TIMEOUT.toSeconds()));
    System.setProperty("sun.net.httpserver.maxRspTime", Long.toString(TIMEOUT.toSeconds()));
  }

  private final HttpServer server;
  private final ThreadPoolExecutor workers;
  private volatile Optional<UnixSocketRelay> relay = Optional.empty();

  private HttpListener(HttpServer server) {
    this.server = server;
    // The workers are platform threads. On a virtual thread, a client that never stops sending
    // would occupy a carrier thread, which the requests for leases need.
    this.workers =
        new ThreadPoolExecutor(
            MAX_THREADS,
            MAX_THREADS,
            TIMEOUT.toSeconds(),
            TimeUnit.SECONDS,
            new ArrayBlockingQueue<>(MAX_CONNECTIONS),
            Thread.ofPlatform().daemon().name("leasehold-http").factory());
    workers.allowCoreThreadTimeOut(true);
    RateLimiter pace = new RateLimiter(REQUESTS_PER_SECOND);
    server.setExecutor(request -> {
      pace.await();
      workers.execute(request);
    });
  }

  /**
   * Starts to listen. Each connection carries one request, and is closed when the handler returns.
   *
   * @throws IOException if the address is in use, or the socket cannot be created
   */
  static HttpListener start(ListenAddress address, HttpHandler handler) throws IOException {
    InetSocketAddress port = address.internet();
    // The port is probed first, because the JDK's server leaks a descriptor if it cannot bind, and
    // the daemon retries for ever.
    try (ServerSocketChannel probe = ServerSocketChannel.open()) {
      probe.bind(port);
    }
    HttpListener listener = new HttpListener(HttpServer.create(port, MAX_CONNECTIONS));
    listener.server.createContext(
        "/",
        exchange -> {
          try (exchange) {
            exchange.getResponseHeaders().set("Connection", "close");
            if (address.socket().isEmpty() || listener.isRelayed(exchange)) {
              handler.handle(exchange);
            } else {
              exchange.sendResponseHeaders(403, -1);
            }
          }
        });
    listener.server.start();
    if (address.socket().isPresent()) {
      try {
        UnixSocketRelay bound =
            new UnixSocketRelay(
                address.socket().get(), listener.address(), TIMEOUT.multipliedBy(2));
        listener.relay = Optional.of(bound);
        bound.start();
      } catch (IOException e) {
        listener.close();
        throw e;
      }
    }
    return listener;
  }

  private boolean isRelayed(HttpExchange exchange) {
    return relay.filter(it -> it.connectsFrom(exchange.getRemoteAddress())).isPresent();
  }

  /** The address and port at which the server listens. */
  InetSocketAddress address() {
    return server.getAddress();
  }

  @Override
  public void close() {
    relay.ifPresent(UnixSocketRelay::close);
    server.stop(0);
    workers.shutdownNow();
  }
}
