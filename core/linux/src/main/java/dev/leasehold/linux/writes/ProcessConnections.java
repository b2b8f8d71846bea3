// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.ffi.ConnectionCalls;
import dev.leasehold.linux.ffi.ConnectionCalls.Connection;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The TCP connections of one process, over which QEMU writes to its network disks. When the process
 * exits, the kernel closes them, but keeps trying to send their data for about 100 s. A server that
 * comes back within that time carries the writes out (docs/spec/late-writes.md 9).
 *
 * <p>So a closed connection is waited for while it makes progress, and is destroyed when it stalls.
 * Nothing says which connections lead to a disk, so this holds for all of them. Thread-safe; no
 * method waits.
 */
final class ProcessConnections {
  /**
   * The states of a connection that may yet send data: SYN-SENT, ESTABLISHED and CLOSE-WAIT while
   * it is open, and FIN-WAIT-1, LAST-ACK and CLOSING once it is closed.
   */
  private static final int MAY_SEND =
      (1 << 2) | (1 << 1) | (1 << 8) | (1 << 4) | (1 << 9) | (1 << 11);

  /** For how many nanoseconds a connection may be without progress while the leases are valid. */
  private static final long STALL = 2_000_000_000L;

  /** How many bytes a connection has had to send, and since when, by {@link System#nanoTime}. */
  private record Backlog(long bytes, long since) {}

  private Set<Long> sockets = Set.of();

  /** The connections by their cookies, with those that the process has closed by now. */
  private Map<Long, Backlog> known = new HashMap<>();

  /** Records the sockets that the process has open now, by their inodes. */
  synchronized void note(Set<Long> open) {
    if (open.equals(sockets)) {
      return;
    }
    List<Connection> all = new ArrayList<>();
    int _ = ConnectionCalls.list(MAY_SEND, all); // A kernel without IPv6 lists the rest.
    sockets = open;
    Map<Long, Backlog> own = new HashMap<>();
    for (Connection connection : all) {
      if (open.contains(connection.inode()) || known.containsKey(connection.cookie())) {
        own.put(connection.cookie(), new Backlog(0, 0));
      }
    }
    known = own;
  }

  /**
   * Whether the process, which has exited, has left no data that the kernel is going to send. A
   * connection that cannot be destroyed counts until the kernel gives it up.
   *
   * <p>A connection can stay open after the exit: for a moment if io_uring has polled it, and for
   * longer if another process shares it. It is then destroyed only if the leases are lost.
   *
   * @param isLost whether the leases are lost, so that no connection is waited for
   */
  synchronized boolean areDrained(boolean isLost) {
    if (known.isEmpty()) {
      return true;
    }
    List<Connection> all = new ArrayList<>();
    int _ = ConnectionCalls.list(MAY_SEND, all);
    long now = System.nanoTime();
    Map<Long, Backlog> sending = new HashMap<>();
    for (Connection connection : all) {
      Backlog before = known.get(connection.cookie());
      long bytes = connection.unacknowledged() - 1; // A FIN or SYN is no data.
      if (before != null && bytes > 0) {
        Backlog backlog = before.bytes() == bytes ? before : new Backlog(bytes, now);
        boolean isToGo = isLost || (connection.inode() == 0 && now - backlog.since() > STALL);
        if (!isToGo || ConnectionCalls.destroy(connection) < 0) {
          sending.put(connection.cookie(), backlog);
        }
      }
    }
    known = sending;
    return known.isEmpty();
  }
}
