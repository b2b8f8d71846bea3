// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.sanlock.wire.ByteSource;
import java.io.EOFException;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.Optional;

/**
 * The bytes of one message, with a limit on the time from its first byte to its last unless the
 * connection is registered. Not thread-safe.
 */
final class MessageSource implements ByteSource {
  private static final int DRAIN_CHUNK = 1024;

  private final StreamConnection connection;
  private final Optional<Duration> limit;
  private long deadline;

  MessageSource(StreamConnection connection, Optional<Duration> limit) {
    this.connection = connection;
    this.limit = limit;
  }

  /**
   * Reads the first {@code count} bytes of a message. The wait for the first byte has no limit.
   *
   * @return empty if the stream ends before all have arrived
   * @throws SocketTimeoutException if the remaining bytes did not arrive in time
   */
  Optional<byte[]> first(int count) throws IOException {
    byte[] bytes = new byte[count];
    int got = connection.read(bytes, 0, count);
    if (got == StreamConnection.END) {
      return Optional.empty();
    }
    limit.ifPresent(length -> deadline = System.nanoTime() + length.toNanos());
    return fill(bytes, got) ? Optional.of(bytes) : Optional.empty();
  }

  @Override
  public byte[] take(int count) throws IOException {
    byte[] bytes = new byte[count];
    if (!fill(bytes, 0)) {
      throw new EOFException("the stream ended in the middle of a message");
    }
    return bytes;
  }

  private boolean fill(byte[] bytes, int from) throws IOException {
    int got = from;
    while (got < bytes.length) {
      int more = read(bytes, got, bytes.length - got);
      if (more == StreamConnection.END) {
        return false;
      }
      got += more;
    }
    return true;
  }

  private int read(byte[] into, int offset, int length) throws IOException {
    if (limit.isEmpty()) {
      return connection.read(into, offset, length);
    }
    long left = Math.max(0, deadline - System.nanoTime());
    return connection.read(into, offset, length, Duration.ofNanos(left));
  }

  /**
   * Reads and drops what is left of a message.
   *
   * @throws EOFException if the stream ends
   */
  void drain(long count) throws IOException {
    for (long left = count; left > 0; left -= DRAIN_CHUNK) {
      byte[] _ = take((int) Math.min(left, DRAIN_CHUNK));
    }
  }
}
