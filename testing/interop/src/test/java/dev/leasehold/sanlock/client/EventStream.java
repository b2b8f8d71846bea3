// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.EventMessage;
import dev.leasehold.sanlock.wire.ReplyReader;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireHostEvent;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * What other hosts tell this one. Events that come while nobody reads are kept by the kernel, as
 * many as fit; then the daemon ends the stream. Not thread-safe, but {@link #close} may be called
 * by anybody.
 */
public final class EventStream implements AutoCloseable {
  private static final byte[] NO_MORE = {1, 0, 0, 0};

  private final SanlockClient client;
  private final Name lockspace;
  private final Connection connection;
  private boolean closed;

  private EventStream(SanlockClient client, Name lockspace, Connection connection) {
    this.client = client;
    this.lockspace = lockspace;
    this.connection = connection;
  }

  static EventStream open(SanlockClient client, Name lockspace)
      throws IOException, SanlockException {
    Connection connection = client.connect();
    boolean open = false;
    try {
      List<? extends WirePart> body = List.of(WireLockspace.named(lockspace), WireHostEvent.NONE);
      connection.send(WireMessage.request(WireCommand.REG_EVENT, 0, 0, 0, body).encode());
      SanlockException.check(
          WireCommand.REG_EVENT, ReplyReader.read(WireCommand.REG_EVENT, connection));
      connection.consume();
      open = true;
      return new EventStream(client, lockspace, connection);
    } finally {
      if (!open) {
        connection.close();
      }
    }
  }

  /**
   * Waits for the next event. The same event may come several times.
   *
   * @return empty if none came within {@code limit}
   * @throws java.io.EOFException if the daemon has ended the stream: it is gone, or the lockspace
   */
  public Optional<IncomingEvent> next(Duration limit) throws IOException {
    connection.allow(limit);
    try {
      EventMessage message = EventMessage.decode(connection.take(EventMessage.SIZE), 0);
      connection.consume();
      if (!message.isValid()) {
        throw new IOException("what came is no event");
      }
      return Optional.of(IncomingEvent.of(message));
    } catch (SocketTimeoutException e) {
      connection.rewind();
      return Optional.empty();
    }
  }

  /** Ends the subscription. Idempotent. */
  @Override
  public void close() {
    if (closed) {
      return;
    }
    closed = true;
    try (connection) {
      connection.allow(Duration.ofSeconds(60));
      connection.send(NO_MORE);
    } catch (IOException e) {
      // The daemon sees the end of the connection in any case.
    }
    try {
      client.ask(WireCommand.END_EVENT, 0, 0, 0, List.of(WireLockspace.named(lockspace)));
    } catch (IOException | SanlockException e) {
      // The lockspace or the daemon is gone, and with it the subscription.
    }
  }
}
