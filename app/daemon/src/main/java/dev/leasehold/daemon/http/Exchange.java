// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import java.io.IOException;
import java.net.SocketAddress;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * One HTTP connection, with one request and its answer. {@link ConnectionLimit} closes a connection
 * that exceeds its deadline, even in the middle of a read or write. One thread uses it, but any
 * thread may close it.
 */
final class Exchange implements AutoCloseable {
  private static final int MOST_HEAD_BYTES = 16 * 1024;
  private static final int PIECE = 512;

  /**
   * The most bytes of one write, because the JDK copies each write as a whole to off-heap memory.
   */
  private static final int CHUNK = 8 * 1024;

  private final SocketChannel channel;
  private final Object from;
  private final Map<String, String> headers = new LinkedHashMap<>();
  private volatile long deadline;
  private String method = "";
  private String path = "/";
  private Optional<String> host = Optional.empty();

  /**
   * @param from the client's address, which is equal for all connections of one client
   * @param limit the time for the whole exchange, unless {@link #within} changes it
   */
  Exchange(SocketChannel channel, Object from, Duration limit) {
    this.channel = channel;
    this.from = from;
    within(limit);
  }

  /**
   * Reads the request without its body, which no handler needs.
   *
   * @throws IOException if the request is malformed, too long, or does not come in time
   */
  void read() throws IOException {
    List<String> lines = head().lines().toList();
    List<String> words = lines.isEmpty() ? List.of() : List.of(lines.getFirst().split(" ", -1));
    if (words.size() != 3 || !words.get(1).startsWith("/")) {
      throw new IOException("no request");
    }
    method = words.getFirst();
    for (String line : lines) {
      if (line.regionMatches(true, 0, "host:", 0, 5)) {
        host = Optional.of(line.substring(5).strip());
      }
    }
    try {
      path = Objects.requireNonNullElse(URI.create(words.get(1)).getPath(), "/");
    } catch (IllegalArgumentException e) {
      throw new IOException("no request", e);
    }
  }

  /** Reads the lines before the first empty one. The buffer grows only as data arrives. */
  private String head() throws IOException {
    ByteBuffer piece = ByteBuffer.allocate(PIECE);
    StringBuilder head = new StringBuilder();
    int scanned = 0;
    while (head.indexOf("\r\n\r\n", scanned) < 0) {
      scanned = Math.max(0, head.length() - 3);
      if (head.length() >= MOST_HEAD_BYTES || channel.read(piece.clear()) < 0) {
        throw new IOException("no request, or one of more than " + MOST_HEAD_BYTES + " bytes");
      }
      head.append(new String(piece.array(), 0, piece.position(), StandardCharsets.ISO_8859_1));
    }
    return head.substring(0, head.indexOf("\r\n\r\n", scanned));
  }

  Object from() {
    return from;
  }

  /** The local address at which the client has reached this server. */
  SocketAddress server() throws IOException {
    return channel.getLocalAddress();
  }

  /** Sets the deadline to {@code limit} from now. */
  void within(Duration limit) {
    deadline = System.nanoTime() + limit.toNanos();
  }

  boolean late() {
    return System.nanoTime() - deadline > 0;
  }

  String method() {
    return method;
  }

  /** The path of the request, without its query. */
  String path() {
    return path;
  }

  /** The Host header: the name and port by which the client calls this server. */
  Optional<String> host() {
    return host;
  }

  /** Sets a header of the answer. */
  void header(String name, String value) {
    headers.put(name, value);
  }

  /** Answers with a status code and no body. */
  void answer(int status) throws IOException {
    StringBuilder head = new StringBuilder("HTTP/1.1 " + status + " \r\nConnection: close\r\n");
    headers.forEach((name, value) -> head.append(name + ": " + value + "\r\n"));
    write(head.append("\r\n").toString().getBytes(StandardCharsets.ISO_8859_1));
  }

  /** Answers with a body, given in pieces to avoid a copy. A HEAD request gets no body. */
  void answer(int status, String type, byte[]... pieces) throws IOException {
    long length = Stream.of(pieces).mapToLong(piece -> piece.length).sum();
    header("X-Content-Type-Options", "nosniff");
    header("Content-Length", Long.toString(length));
    head(status, type);
    if (!method.equals("HEAD")) {
      for (byte[] piece : pieces) {
        write(piece);
      }
    }
  }

  /** Begins an answer of unknown length, whose body the caller then writes. */
  void begin(String type) throws IOException {
    head(200, type);
  }

  private void head(int status, String type) throws IOException {
    header("Content-Type", type);
    header("Cache-Control", "no-store");
    answer(status);
  }

  void write(byte[] all) throws IOException {
    for (int at = 0; at < all.length; at += CHUNK) {
      ByteBuffer chunk = ByteBuffer.wrap(all, at, Math.min(CHUNK, all.length - at));
      while (chunk.hasRemaining()) {
        int _ = channel.write(chunk);
      }
    }
  }

  /** Waits until the client has closed, because unread input would turn our close into a reset. */
  void bye(Duration limit) throws IOException {
    within(limit);
    channel.shutdownOutput();
    // The loop is bounded, because a read that finds data keeps the carrier thread, which the
    // other requests need.
    ByteBuffer sink = ByteBuffer.allocate(PIECE);
    for (int reads = 0; reads < MOST_HEAD_BYTES / PIECE; reads++) {
      if (channel.read(sink.clear()) < 0) {
        return;
      }
    }
  }

  @Override
  public void close() {
    try {
      channel.close();
    } catch (IOException e) {
      // The channel is closed anyway.
    }
  }
}
