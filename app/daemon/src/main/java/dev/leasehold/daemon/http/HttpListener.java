// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.linux.Pace;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * Serves short requests, one for each connection, on a port or a local socket. It limits the number
 * of connections, and the memory and time of each, so that reading metrics cannot cost a guest its
 * leases. Thread-safe.
 */
final class HttpListener implements AutoCloseable {
  /** The most connections that are served at the same time. */
  static final int MOST_CONNECTIONS = 64;

  /** The time limit from the connection to the last byte of a finite answer. */
  static final Duration TIME = Duration.ofSeconds(10);

  private static final int CONNECTIONS_PER_SECOND = 200;
  private static final Duration GOOD_BYE = Duration.ofSeconds(1);
  private static final Duration PAUSE = Duration.ofMillis(100);
  private static final Duration POLL_INTERVAL = Duration.ofMillis(250);

  private final ServerSocketChannel server;
  private final Optional<Path> file;
  private final Handler handler;
  private final ConnectionLimit limit = new ConnectionLimit(MOST_CONNECTIONS);
  private final Pace pace = new Pace(CONNECTIONS_PER_SECOND);
  private final ExecutorService executor;

  /** Answers a request. */
  interface Handler {
    /**
     * Writes the answer to a request that has been read.
     *
     * @throws IOException if the client is gone or too slow
     */
    void handle(Exchange exchange) throws IOException, InterruptedException;
  }

  private HttpListener(ServerSocketChannel server, Optional<Path> file, Handler handler) {
    this.server = server;
    this.file = file;
    this.handler = handler;
    this.executor = file.isPresent() ? ownThreads() : Executors.newVirtualThreadPerTaskExecutor();
  }

  /**
   * Platform threads for a local socket, whose client can block the thread that serves it ({@link
   * dev.leasehold.linux.socket.StreamConnection}). If all are busy, the next client waits.
   */
  private static ExecutorService ownThreads() {
    return new ThreadPoolExecutor(
        0,
        2 * MOST_CONNECTIONS,
        TIME.toSeconds(),
        TimeUnit.SECONDS,
        new SynchronousQueue<>(),
        Thread.ofPlatform().daemon().name("leasehold-http").factory(),
        new ThreadPoolExecutor.CallerRunsPolicy());
  }

  /**
   * Starts to listen. A local socket has the mode 0660, and every user who may open it may read.
   *
   * @throws IOException if the address is in use, or the socket cannot be created
   */
  static HttpListener start(ListenAddress address, Handler handler) throws IOException {
    ServerSocketChannel server =
        address.socket().isPresent()
            ? local(address.socket().get())
            : bound(ServerSocketChannel.open(), address.internet());
    HttpListener listener = new HttpListener(server, address.socket(), handler);
    listener.executor.execute(listener::accept);
    listener.executor.execute(listener::watch);
    return listener;
  }

  private static ServerSocketChannel bound(ServerSocketChannel server, SocketAddress address)
      throws IOException {
    try {
      return server.bind(address);
    } catch (IOException | RuntimeException e) {
      server.close();
      throw e;
    }
  }

  private static ServerSocketChannel local(Path path) throws IOException {
    UnixDomainSocketAddress address = UnixDomainSocketAddress.of(path);
    if (Files.exists(path)) {
      removeIfNobodyListens(path, address);
    }
    ServerSocketChannel server =
        bound(ServerSocketChannel.open(StandardProtocolFamily.UNIX), address);
    try {
      UnixSockets.own(new SocketFile(path, 0660, OptionalInt.empty(), OptionalInt.empty(), 0));
      return server;
    } catch (IOException e) {
      server.close();
      throw e;
    }
  }

  /** Removes the socket file that an earlier daemon has left behind. */
  private static void removeIfNobodyListens(Path path, UnixDomainSocketAddress address)
      throws IOException {
    if (Files.isRegularFile(path) || Files.isDirectory(path)) {
      throw new IOException(path + " is not a socket");
    }
    try (SocketChannel _ = SocketChannel.open(address)) {
      throw new IOException("somebody listens at " + path);
    } catch (ConnectException e) {
      Files.delete(path);
    }
  }

  /** The address at which the server listens. */
  SocketAddress address() throws IOException {
    return server.getLocalAddress();
  }

  private void accept() {
    while (server.isOpen()) {
      try {
        pace.await();
        SocketChannel channel = server.accept();
        Exchange connection = new Exchange(channel, from(channel), TIME);
        limit.enter(connection);
        executor.execute(() -> serve(connection));
      } catch (IOException | RuntimeException e) {
        // The server is closed, or out of descriptors, which would recur at once. This loop must
        // not spin.
        Threads.sleep(PAUSE.toMillis());
      }
    }
  }

  private static Object from(SocketChannel channel) throws IOException {
    return channel.getRemoteAddress() instanceof InetSocketAddress internet
        ? internet.getAddress()
        : "here";
  }

  private void watch() {
    while (server.isOpen()) {
      limit.endLate();
      Threads.sleep(POLL_INTERVAL.toMillis());
    }
  }

  private void serve(Exchange connection) {
    try (connection) {
      connection.read();
      handler.handle(connection);
      connection.bye(GOOD_BYE);
    } catch (IOException e) {
      // The client is gone, is too slow, or does not speak HTTP.
    } catch (InterruptedException e) {
      // The listener is being closed.
    } finally {
      limit.leave(connection);
    }
  }

  @Override
  public void close() {
    try {
      server.close();
      if (file.isPresent()) {
        Files.deleteIfExists(file.get());
      }
    } catch (IOException e) {
      // The listener is no longer needed anyway.
    }
    limit.endAll();
    executor.shutdownNow();
  }
}
