// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.socket;

import java.io.IOException;

/** A source of incoming connections. Thread-safe. */
public interface StreamListener extends AutoCloseable {

  /**
   * Waits for the next connection.
   *
   * @throws java.nio.channels.ClosedChannelException when closed
   * @throws IOException if a connection could not be accepted, e.g. for lack of descriptors; it may
   *     be tried again later
   */
  StreamConnection accept() throws IOException;

  /**
   * Stops accepting connections; the accepted ones stay open. The socket's file stays too.
   * Idempotent.
   */
  @Override
  void close();
}
