// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.run.local.RunRecord.Peer;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireMessage;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The connection by which a daemon identifies the holder of leases (docs/spec/wire.md 4.1). The
 * daemon releases the leases when the last copy of the connection is closed, and signals this
 * process when they are lost. The guard and the command have copies, so the leases stay held while
 * the command lives, whichever of the three processes is killed.
 *
 * <p>The connection accepts no requests after the registration: the command may have fewer rights
 * than this process, and the daemon could not tell the two apart. Thread-safe.
 */
final class DaemonConnection implements KeptConnection, AutoCloseable {

  private final StreamConnection connection;
  private volatile boolean empty;

  /** Connects; this process is no holder yet. */
  DaemonConnection(Path socket, Duration limit) throws IOException {
    this.connection = new UnixSockets().connect(socket, limit);
  }

  /**
   * Registers this process as a holder and restricts the connection. The daemon answers only the
   * restriction, and that answer confirms both.
   *
   * @param limit how long to wait for the daemon's answer
   * @throws IOException if the daemon does not accept this process
   */
  void register(Duration limit) throws IOException {
    // One write for both: a daemon that refuses the first request hangs up, so a second write would
    // fail before the reason could be read.
    ByteArrayOutputStream both = new ByteArrayOutputStream();
    both.writeBytes(WireMessage.request(WireCommand.REGISTER, 0, 0, 0, List.of()).encode());
    both.writeBytes(
        WireMessage.request(WireCommand.RESTRICT, Flags.RESTRICT_ALL, 0, -1, List.of()).encode());
    connection.write(both.toByteArray(), 0, both.size());
    byte[] answer = new byte[Header.SIZE];
    int filled = 0;
    while (filled < answer.length) {
      int read = connection.read(answer, filled, answer.length - filled, limit);
      if (read < 0) {
        throw new EOFException("the daemon does not register this process");
      }
      filled += read;
    }
    if (Header.decode(answer, 0).data() < 0) {
      throw new IOException("this user has read-only access there");
    }
  }

  /**
   * Whether the daemon has closed the connection, or has exited without passing it to a successor.
   */
  boolean ended() {
    try {
      return connection.readNow(new byte[1], 0, 1) == StreamConnection.END;
    } catch (IOException e) {
      return true;
    }
  }

  /** Records that no lease depends on this connection any more. */
  void onLeasesReleased() {
    empty = true;
  }

  @Override
  public Peer peer() {
    return Peer.DAEMON;
  }

  @Override
  public int descriptor() {
    return connection.descriptor();
  }

  @Override
  public boolean isNeeded() {
    return !empty;
  }

  @Override
  public void close() {
    connection.close();
  }
}
