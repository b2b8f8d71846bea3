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
 * One connection with one request, whose answer ends with it. Whoever keeps it busy beyond its time
 * is cut off by {@link ConnectionLimit}, in the middle of a read or write. One thread uses it;
 * anybody may close it.
 */
final class Exchange implements AutoCloseable {
  private static final int MOST_HEAD_BYTES = 16 * 1024;
  private static final int PIECE = 512;

  /** The JDK copies what is written to memory outside of the heap, as much as is given at once. */
  private static final int CHUNK = 8 * 1024;

  private final SocketChannel channel;
  private final Object from;
  private final Map<String, String> headers = new LinkedHashMap<>();
  private volatile long deadline;
  private String method = "";
  private String path = "/";
  private Optional<String> host = Optional.empty();

  /**
   * @param from where it comes from; neighbours are equal
   * @param limit for all of it, unless it is set anew
   */
  Exchange(SocketChannel channel, Object from, Duration limit) {
    this.channel = channel;
    this.from = from;
    within(limit);
  }

  /**
   * Reads the request without its body; nobody needs one.
   *
   * @throws IOException if it is none, too long, or does not come in time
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

  /** The lines before the first empty one. The memory for them grows with what has come. */
  private String head() throws IOException {
    ByteBuffer piece = ByteBuffer.allocate(PIECE);
    StringBuilder head = new StringBuilder();
    int looked = 0;
    while (head.indexOf("\r\n\r\n", looked) < 0) {
      looked = Math.max(0, head.length() - 3);
      if (head.length() >= MOST_HEAD_BYTES || channel.read(piece.clear()) < 0) {
        throw new IOException("no request, or one of more than " + MOST_HEAD_BYTES + " bytes");
      }
      head.append(new String(piece.array(), 0, piece.position(), StandardCharsets.ISO_8859_1));
    }
    return head.substring(0, head.indexOf("\r\n\r\n", looked));
  }

  Object from() {
    return from;
  }

  /** Where the reader has found this server. */
  SocketAddress server() throws IOException {
    return channel.getLocalAddress();
  }

  /** It may go on for so long from now. */
  void within(Duration limit) {
    deadline = System.nanoTime() + limit.toNanos();
  }

  boolean late() {
    return System.nanoTime() - deadline > 0;
  }

  String method() {
    return method;
  }

  /** Without query. */
  String path() {
    return path;
  }

  /** The name by which the reader knows this server, and the port, as it says itself. */
  Optional<String> host() {
    return host;
  }

  /** Sets a header of the answer. */
  void header(String name, String value) {
    headers.put(name, value);
  }

  /** Answers with a number alone. */
  void answer(int status) throws IOException {
    StringBuilder head = new StringBuilder("HTTP/1.1 " + status + " \r\nConnection: close\r\n");
    headers.forEach((name, value) -> head.append(name + ": " + value + "\r\n"));
    write(head.append("\r\n").toString().getBytes(StandardCharsets.ISO_8859_1));
  }

  /** Answers with a text, in pieces so that nothing has to be copied; to HEAD without it. */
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

  /** Begins an answer without an end: what is written follows. */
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

  /** Waits until the reader has gone: what it sent unread would make the answer a reset. */
  void bye(Duration limit) throws IOException {
    within(limit);
    channel.shutdownOutput();
    // A read that finds data does not give up the carrier thread, which the renewals need.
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
      // It is closed.
    }
  }
}
