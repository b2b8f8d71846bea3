// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.sanlock.wire.ByteSource;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;

/**
 * One connection to a daemon, with a deadline on every wait. Received bytes are kept until {@link
 * #consume}, so that a message can be read again from its start after a timeout. Not thread-safe,
 * but any thread may call {@link #close}.
 */
final class Connection implements ByteSource, AutoCloseable {
  private static final UnixSockets SOCKETS = new UnixSockets();
  private static final int CHUNK = 16 * 1024;

  private final StreamConnection stream;
  private byte[] received = new byte[CHUNK];
  private int filled;
  private int position;
  private long deadline;

  /**
   * Connects to the daemon's socket.
   *
   * @throws IOException if no daemon listens there, or its queue of connections stays full
   */
  Connection(Path socket, Duration limit) throws IOException {
    this.stream = SOCKETS.connect(socket, limit);
  }

  /** Sets a deadline, {@code limit} from now, for all further waits together. */
  void allow(Duration limit) {
    deadline = System.nanoTime() + limit.toNanos();
  }

  private Duration left() {
    return Duration.ofNanos(Math.max(0, deadline - System.nanoTime()));
  }

  /** Sends the whole message before the deadline. */
  void send(byte[] message) throws IOException {
    stream.write(message, 0, message.length, left());
  }

  @Override
  public byte[] take(int count) throws IOException {
    while (filled - position < count) {
      if (received.length == filled) {
        received = Arrays.copyOf(received, 2 * filled);
      }
      int got = stream.read(received, filled, received.length - filled, left());
      if (got == StreamConnection.END) {
        throw new EOFException("the daemon has closed the connection");
      }
      filled += got;
    }
    position += count;
    return Arrays.copyOfRange(received, position - count, position);
  }

  /** Whether the connection is closed or broken. Never waits, and keeps what has arrived. */
  boolean ended() {
    try {
      int got = stream.readNow(received, filled, received.length - filled);
      filled += Math.max(0, got);
      return got == StreamConnection.END;
    } catch (IOException e) {
      return true;
    }
  }

  /** Discards the bytes that have been taken. */
  void consume() {
    System.arraycopy(received, position, received, 0, filled - position);
    filled -= position;
    position = 0;
  }

  /** Makes the bytes that were taken since the last {@link #consume} available again. */
  void rewind() {
    position = 0;
  }

  /** Lets the program that this process executes inherit the connection. Returns its descriptor. */
  int keepOnExec() throws IOException {
    stream.keepOnExec(true);
    return stream.descriptor();
  }

  @Override
  public void close() {
    stream.close();
  }
}
