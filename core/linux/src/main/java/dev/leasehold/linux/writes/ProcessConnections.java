// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.ffi.ConnectionCalls;
import dev.leasehold.linux.ffi.ConnectionCalls.Connection;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The TCP connections of one process, over which QEMU writes to its network disks. When the process
 * exits, the kernel closes them, but keeps trying to send their data for about 100 s. A server that
 * comes back within that time carries the writes out (docs/spec/late-writes.md 9).
 *
 * <p>So a closed connection is waited for while its server answers, and is destroyed otherwise.
 * Nothing says which connections lead to a disk, so this holds for all that the process has made
 * itself. That is why a server that merely reads slowly is waited for: it may be receiving the end
 * of a backup. Thread-safe; no method waits.
 */
final class ProcessConnections {
  /**
   * The states of a connection that may yet send data: SYN-SENT, ESTABLISHED and CLOSE-WAIT while
   * it is open, and FIN-WAIT-1, LAST-ACK and CLOSING once it is closed.
   */
  private static final int MAY_SEND =
      (1 << 2) | (1 << 1) | (1 << 8) | (1 << 4) | (1 << 9) | (1 << 11);

  /**
   * A server counts as unreachable once it has left this many retransmissions in a row unanswered.
   * In a LAN the kernel needs about 25 s to send them.
   */
  private static final int UNREACHABLE = 7;

  private Set<Long> sockets = Set.of();

  /**
   * The connections that the process has made, including those that it has closed since. Each is
   * named by its cookie, a number that the kernel never gives to another socket.
   */
  private Set<Long> known = Set.of();

  /** Whether {@link #known} may include connections of other programs, which must be left alone. */
  private boolean isGuess;

  /**
   * Records every closed connection of this host, for a process that exited while nobody watched
   * it. The kernel does not say whose they were, so they are waited for, but never destroyed.
   */
  synchronized void noteAllClosed() {
    List<Connection> all = new ArrayList<>();
    if (ConnectionCalls.list(MAY_SEND, all) >= 0) {
      isGuess = true;
      known =
          all.stream()
              .filter(it -> it.inode() == 0)
              .map(Connection::cookie)
              .collect(Collectors.toSet());
    }
  }

  /** Records the sockets that the process has open now, by their inodes. */
  synchronized void note(Set<Long> open) {
    if (open.equals(sockets)) {
      return;
    }
    List<Connection> all = new ArrayList<>();
    if (ConnectionCalls.list(MAY_SEND | (1 << ConnectionCalls.LISTEN), all) < 0) {
      return; // The next scan tries again.
    }
    sockets = open;
    // A connection that the process has accepted, such as that of a VNC viewer, leads to no disk.
    Set<Integer> listening =
        all.stream()
            .filter(it -> it.state() == ConnectionCalls.LISTEN)
            .map(Connection::ownPort)
            .collect(Collectors.toSet());
    Set<Long> own = new HashSet<>();
    for (Connection connection : all) {
      boolean isOutgoing =
          open.contains(connection.inode()) && !listening.contains(connection.ownPort());
      if (isOutgoing || known.contains(connection.cookie())) {
        own.add(connection.cookie());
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
    if (ConnectionCalls.list(MAY_SEND, all) < 0) {
      return false;
    }
    Set<Long> sending = new HashSet<>();
    for (Connection connection : all) {
      // A FIN or SYN counts as one byte, and is no data.
      if (known.contains(connection.cookie()) && connection.unacknowledged() > 1) {
        boolean isToGo =
            isLost || (connection.inode() == 0 && connection.unanswered() >= UNREACHABLE);
        if (isGuess || !isToGo || ConnectionCalls.destroy(connection) < 0) {
          sending.add(connection.cookie());
        }
      }
    }
    known = sending;
    return known.isEmpty();
  }
}
