// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Passes the connections of a Unix socket on to a port of the loopback, because the JDK's HTTP
 * server listens only on ports. Every user of the host can reach that port, so the server must ask
 * {@link #connectsFrom} before it answers.
 *
 * <p>The relay uses platform threads, because the client of a Unix socket can block the thread that
 * serves it ({@link dev.leasehold.linux.socket.StreamConnection}). Thread-safe.
 */
final class UnixSocketRelay implements AutoCloseable {
  private static final int MAX_CLIENTS = 16;
  private static final int BUFFER_BYTES = 8 * 1024;
  private static final long RETRY_MILLIS = 100;
  private static final ThreadFactory THREADS =
      Thread.ofPlatform().daemon().name("leasehold-http-relay").factory();

  private final Path path;
  private final InetSocketAddress target;
  private final Duration timeout;
  private final ServerSocketChannel socket;
  private final Semaphore slots = new Semaphore(MAX_CLIENTS);
  private final Set<SocketAddress> sources = ConcurrentHashMap.newKeySet();

  /**
   * Creates the socket with the mode 0660.
   *
   * @param timeout how long a connection may last
   * @throws IOException if another process listens at the path, or the socket cannot be created
   */
  UnixSocketRelay(Path path, InetSocketAddress target, Duration timeout) throws IOException {
    this.path = path;
    this.target = target;
    this.timeout = timeout;
    UnixDomainSocketAddress address = UnixDomainSocketAddress.of(path);
    if (Files.exists(path)) {
      removeIfNobodyListens(path, address);
    }
    this.socket = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    try {
      socket.bind(address);
      UnixSockets.own(new SocketFile(path, 0660, OptionalInt.empty(), OptionalInt.empty(), 0));
    } catch (IOException e) {
      socket.close();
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

  /** Begins to accept clients. */
  void start() {
    THREADS.newThread(this::accept).start();
  }

  /** Whether {@code source} is the local address of one of this relay's open connections. */
  boolean connectsFrom(SocketAddress source) {
    return sources.contains(source);
  }

  private void accept() {
    while (socket.isOpen()) {
      slots.acquireUninterruptibly();
      try {
        SocketChannel client = socket.accept();
        THREADS.newThread(() -> relay(client)).start();
      } catch (IOException e) {
        // The socket is closed, or the daemon is out of descriptors. The pause avoids a busy loop.
        slots.release();
        Threads.sleep(RETRY_MILLIS);
      }
    }
  }

  private void relay(SocketChannel client) {
    // The executor is closed last and awaits its threads, so a blocked thread keeps its slot.
    try (ExecutorService copiers = Executors.newThreadPerTaskExecutor(THREADS);
        client;
        SocketChannel server = SocketChannel.open()) {
      // An explicitly bound port stays reserved until its socket is closed, even after a TCP reset.
      // So no other user can connect from an address that connectsFrom() accepts.
      SocketAddress source = server.bind(freePort()).getLocalAddress();
      server.connect(target);
      sources.add(source);
      try {
        copiers.execute(() -> copy(client, server));
        copiers.submit(() -> copy(server, client)).get(timeout.toMillis(), TimeUnit.MILLISECONDS);
      } finally {
        sources.remove(source);
      }
    } catch (IOException | InterruptedException | ExecutionException | TimeoutException e) {
      // The client learns of the failure by the end of its connection.
    } finally {
      slots.release();
    }
  }

  private SocketAddress freePort() throws IOException {
    try (SocketChannel probe = SocketChannel.open()) {
      return probe.bind(new InetSocketAddress(target.getAddress(), 0)).getLocalAddress();
    }
  }

  private static void copy(SocketChannel from, SocketChannel to) {
    ByteBuffer buffer = ByteBuffer.allocate(BUFFER_BYTES);
    try {
      while (from.read(buffer.clear()) >= 0) {
        buffer.flip();
        while (buffer.hasRemaining()) {
          int _ = to.write(buffer);
        }
      }
      to.shutdownOutput();
    } catch (IOException e) {
      // One of the two connections has ended, and relay() closes the other.
    }
  }

  @Override
  public void close() {
    try {
      socket.close();
      Files.deleteIfExists(path);
    } catch (IOException e) {
      // The next daemon removes a socket file that is left behind.
    }
  }
}
