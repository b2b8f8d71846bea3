// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.socket;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.SocketCalls;
import java.io.IOException;
import java.util.List;

/** Two connections, each the other end of the other. */
public final class SocketPair {
  private SocketPair() {}

  public static List<StreamConnection> of(UnixSockets sockets) throws IOException {
    int[] ends = new int[2];
    Errno.check(SocketCalls.socketPair(ends), "a pair of sockets cannot be created");
    return List.of(sockets.inheritedConnection(ends[0]), sockets.inheritedConnection(ends[1]));
  }
}
