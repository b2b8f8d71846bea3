// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.ReplyReader;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;

/**
 * The current process as a registered holder. Its leases last as long as its connection: until
 * {@link #close}, or the end of the process.
 *
 * <p>If the lockspace of a lease fails, the daemon stops this process. Thread-safe: calls from
 * several threads run one after the other.
 *
 * <p>After a {@link SocketTimeoutException} the registration and its leases still exist, and the
 * outcome of the command is unknown. The next call first waits for the late reply.
 */
public final class RegisteredProcess implements HolderClient, AutoCloseable {
  private final Connection connection;
  private final ClientTimeouts timeouts;
  private final ReentrantLock lock = new ReentrantLock();
  private Optional<WireCommand> owed = Optional.empty();

  RegisteredProcess(Connection connection, ClientTimeouts timeouts) {
    this.connection = connection;
    this.timeouts = timeouts;
  }

  @Override
  public WireMessage exchange(
      WireCommand command, int flags, int data, List<? extends WirePart> parts) throws IOException {
    lock.lock();
    try {
      connection.allow(timeouts.of(command));
      if (owed.isPresent()) {
        receive(owed.get());
      }
      connection.send(
          WireMessage.request(command, flags, data, Header.OWN_REGISTRATION, parts).encode());
      owed = Optional.of(command);
      return receive(command);
    } finally {
      lock.unlock();
    }
  }

  private WireMessage receive(WireCommand command) throws IOException {
    try {
      WireMessage reply = ReplyReader.read(command, connection);
      connection.consume();
      owed = Optional.empty();
      return reply;
    } catch (SocketTimeoutException e) {
      // The next call reads the late reply from its start.
      connection.rewind();
      throw e;
    }
  }

  /**
   * Whether the connection is closed or broken. This never waits: while another thread has a
   * request under way the answer is false, and that request fails if the connection has ended.
   */
  public boolean ended() {
    if (!lock.tryLock()) {
      return false;
    }
    try {
      return connection.ended();
    } finally {
      lock.unlock();
    }
  }

  /**
   * Lets the program that this process executes inherit the connection, and with it the leases.
   *
   * @return the number of the connection's descriptor
   */
  public int keepOnExec() throws IOException {
    return connection.keepOnExec();
  }

  /** Ends the registration; its leases are released in the background. Idempotent. */
  @Override
  public void close() {
    connection.close();
  }
}
