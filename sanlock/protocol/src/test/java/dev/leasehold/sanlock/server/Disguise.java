// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import java.io.IOException;
import java.util.List;
import java.util.OptionalInt;

/** Connections that seem to come from other users: a test has only one. */
final class Disguise implements StreamListener {
  private final StreamListener listener;
  private OptionalInt next = OptionalInt.empty();

  Disguise(StreamListener listener) {
    this.listener = listener;
  }

  /** The next connection seems to be of this user. */
  synchronized void next(int uid) {
    next = OptionalInt.of(uid);
  }

  /** Waits until it was accepted. */
  synchronized void awaitWorn() throws IOException {
    try {
      while (next.isPresent()) {
        wait();
      }
    } catch (InterruptedException e) {
      throw new IOException(e);
    }
  }

  @Override
  public StreamConnection accept() throws IOException {
    StreamConnection connection = listener.accept();
    synchronized (this) {
      OptionalInt uid = next;
      next = OptionalInt.empty();
      notifyAll();
      return uid.isPresent() ? disguised(connection, uid.getAsInt()) : connection;
    }
  }

  private static StreamConnection disguised(StreamConnection connection, int uid)
      throws IOException {
    PeerProcess peer = new PeerProcess(connection.peer().pid(), uid, uid, List.of());
    return new StreamConnection(connection) {
      @Override
      public PeerProcess peer() {
        return peer;
      }
    };
  }

  @Override
  public void close() {
    listener.close();
  }
}
