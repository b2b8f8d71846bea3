// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;
import java.util.Map;

/** What the server needs to know of the daemon it belongs to, and tells it. Thread-safe. */
public interface DaemonSide {

  /**
   * The daemon's options for STATUS, with sanlock's keys in sanlock's order (docs/spec/wire.md
   * 4.21).
   */
  Map<String, String> options();

  /** Further keys and values for STATUS, without spaces. sanlock's own readers skip them. */
  default Map<String, String> more() {
    return Map.of();
  }

  /** For LOG_DUMP: the log in memory, oldest line first, without a final newline. */
  byte[] log();

  /** Takes a line for the log. Must not block. */
  void say(System.Logger.Level level, String line);

  /** CLOCK_MONOTONIC in whole seconds, as on disk. */
  long monotonicSeconds();

  /** Whether the peer may give every command, also for the processes and lockspaces of others. */
  default boolean isOperator(PeerProcess peer) {
    return peer.uid() == 0 || peer.uid() == Account.current().uid();
  }

  /** Called when a connection is registered. If it is kept open, a later daemon can resume it. */
  default void registered(HolderId holder, StreamConnection connection) {}

  /** A registered connection has ended. */
  default void unregistered(HolderId holder) {}

  /**
   * A registered process gives up all commands on its connection, as a guest's process does just
   * before it becomes QEMU. The process waits for the reply. May block, and may acquire leases.
   *
   * @throws LeaseException whose code becomes the result of the RESTRICT
   */
  default void beforeExec(HolderId holder, int pid) throws LeaseException {}

  /**
   * Whether an ACQUIRE for such a process is granted the leases that the process has already, for
   * example from {@link #beforeExec}. Otherwise it is refused with EEXIST.
   */
  default boolean mayRepeat(int pid, List<ResourceId> leases) {
    return false;
  }

  /**
   * The wrapper command that runs a kill program with the rights of the peer that set it; see
   * {@code KillPath}.
   *
   * @throws LeaseException EPERM if that is not possible
   */
  default List<String> runner(PeerProcess peer, String program) throws LeaseException {
    return List.of();
  }

  /**
   * Whether that runner can run the program now. May take seconds, and is asked in the background.
   */
  default boolean canRun(List<String> runner, String program) {
    return true;
  }

  /**
   * A client has ended the engine: every lockspace is gone, the process is to exit. Called after
   * the client has its reply, and once more if a second one has asked for it, too.
   */
  void engineEnded();
}
