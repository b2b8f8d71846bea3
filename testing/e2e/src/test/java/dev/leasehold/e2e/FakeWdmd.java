// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * Keeps the tests of its clients as wdmd does (docs/spec/algorithms.md 6): a connection that ends
 * with its test armed leaves a reset that nothing can stop.
 */
final class FakeWdmd implements AutoCloseable {
  private static final int SIZE = 176;
  private static final int TEST_LIVE = 4;
  private static final int STATUS = 5;

  private final UnixSockets sockets = new UnixSockets();
  private final StreamListener listener;
  private final Path socket;
  private final List<Client> clients = new CopyOnWriteArrayList<>();

  private static final class Client {
    private volatile long expire;
    private volatile boolean ended;
  }

  FakeWdmd(Path socket) throws IOException {
    this.socket = socket;
    this.listener = sockets.listen(SocketFile.ownedByUs(socket));
    Thread.ofVirtual().start(this::accept);
  }

  Path socket() {
    return socket;
  }

  private void accept() {
    try {
      while (true) {
        StreamConnection connection = listener.accept();
        Client client = new Client();
        clients.add(client);
        Thread.ofVirtual().start(() -> serve(connection, client));
      }
    } catch (IOException e) {
      // The end of the test.
    }
  }

  private static void serve(StreamConnection connection, Client client) {
    try (connection) {
      byte[] bytes = new byte[SIZE];
      while (true) {
        for (int at = 0; at < SIZE; ) {
          int count = connection.read(bytes, at, SIZE - at);
          if (count < 0) {
            return;
          }
          at += count;
        }
        ByteBuffer message = ByteBuffer.wrap(bytes).order(ByteOrder.nativeOrder());
        if (message.getInt(4) == TEST_LIVE) {
          client.expire = message.getLong(40);
        } else if (message.getInt(4) == STATUS) {
          connection.write(message.putInt(20, 60).array(), 0, SIZE);
        }
      }
    } catch (IOException e) {
      // It is gone without a good-bye.
    } finally {
      client.ended = true;
    }
  }

  /** How many clients are there. */
  long connected() {
    return clients.stream().filter(client -> !client.ended).count();
  }

  /** How many tests of clients that are there are armed. */
  long armed() {
    return clients.stream().filter(client -> !client.ended && client.expire != 0).count();
  }

  /** How many clients went with their tests armed: one is enough for a reset of the host. */
  long resets() {
    return clients.stream().filter(client -> client.ended && client.expire != 0).count();
  }

  @Override
  public void close() {
    listener.close();
    sockets.close();
  }
}
