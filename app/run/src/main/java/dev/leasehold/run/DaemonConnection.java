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
 * The connection by which a daemon knows the holder of leases (docs/spec/wire.md 4.1): it gives
 * them back when the last copy is closed, and signals this process, which made it, when they are
 * lost. The guard and the command have copies, so nobody gets the leases while the command lives,
 * whoever of the three is killed.
 *
 * <p>Nothing can be asked through it: the command may have fewer rights than this process, and the
 * daemon would take it for this process. Thread-safe.
 */
final class DaemonConnection implements KeptConnection, AutoCloseable {

  private final StreamConnection connection;
  private volatile boolean empty;

  /** Connects; this process is no holder yet. */
  DaemonConnection(Path socket, Duration limit) throws IOException {
    this.connection = new UnixSockets().connect(socket, limit);
  }

  /**
   * Makes this process a holder. A registration is not answered; the restriction is, so both have
   * come in force then.
   *
   * @param limit for the daemon's answer
   * @throws IOException if it does not take this process
   */
  void register(Duration limit) throws IOException {
    // In one piece: a daemon that refuses the first hangs up, and its reason could not be read.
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
      throw new IOException("this user may only look there");
    }
  }

  /** Whether the daemon has closed it, or has ended without handing it on. */
  boolean ended() {
    try {
      return connection.readNow(new byte[1], 0, 1) == StreamConnection.END;
    } catch (IOException e) {
      return true;
    }
  }

  /** No lease hangs on it any more. */
  void leasesAreGivenBack() {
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
