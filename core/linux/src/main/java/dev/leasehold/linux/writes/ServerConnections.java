// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.ffi.ConnectionCalls;
import dev.leasehold.linux.ffi.Errno;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.HashSet;
import java.util.Set;

/**
 * The TCP connections to a file server. Data in a connection's send buffer is eventually sent, even
 * if the request that it belongs to was aborted on this host, and even after an ordinary close.
 * Only destroying the connection drops that data.
 *
 * <p>No program is started for this: its start may hang on that very server
 * (docs/spec/late-writes.md 7).
 */
record ServerConnections(Kernel kernel) {
  /**
   * All states but SYN-SENT and TIME-WAIT, in which a connection is not made yet or has sent
   * everything.
   */
  private static final int WITH_DATA = ConnectionCalls.ALL_STATES & ~((1 << 2) | (1 << 6));

  /** {@link ConnectionCalls#find} for one server. */
  @FunctionalInterface
  interface Kernel {
    int find(int states, boolean destroy, Set<Long> found);
  }

  /**
   * @param address of the server, in digits
   */
  static ServerConnections to(String address, int port) {
    byte[] bytes = InetAddress.ofLiteral(address.split("%", -1)[0]).getAddress();
    if (bytes.length > 4) {
      return new ServerConnections(
          (states, destroy, found) -> ConnectionCalls.find(bytes, port, states, destroy, found));
    }
    // An IPv6 socket can reach an IPv4 server, too, under the address ::ffff:a.b.c.d.
    byte[] mapped = ByteBuffer.allocate(16).putInt(8, 0xFFFF).put(12, bytes).array();
    return new ServerConnections(
        (states, destroy, found) ->
            Math.min(
                ConnectionCalls.find(bytes, port, states, destroy, found),
                ConnectionCalls.find(mapped, port, states, destroy, found)));
  }

  /**
   * Whether there is any connection to the server, in whatever state.
   *
   * @throws IOException if that is not known
   */
  boolean exist() throws IOException {
    return !list(ConnectionCalls.ALL_STATES).isEmpty();
  }

  /**
   * Destroys all connections that may have something to send; the client connects again by itself.
   *
   * @throws IOException unless it is proven that nothing that was given to them is sent any more
   */
  void destroy() throws IOException {
    Set<Long> before = list(WITH_DATA);
    int result = kernel.find(WITH_DATA, true, before);
    if (!Collections.disjoint(before, list(WITH_DATA))) {
      throw new IOException(
          "a connection to it stays"
              + (result < 0 ? " (" + Errno.describe(-result) + ")" : "")
              + "; to destroy it takes root, and a kernel with the option INET_DIAG_DESTROY");
    }
  }

  private Set<Long> list(int states) throws IOException {
    Set<Long> found = new HashSet<>();
    int result = kernel.find(states, false, found);
    if (result < 0) {
      throw new IOException("the kernel lists no connections (" + Errno.describe(-result) + ")");
    }
    return found;
  }
}
