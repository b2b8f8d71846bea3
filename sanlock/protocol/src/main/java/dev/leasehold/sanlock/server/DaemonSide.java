// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;
import java.util.Map;

/** The server's interface to the daemon that it belongs to. Implementations must be thread-safe. */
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
  void logLine(System.Logger.Level level, String line);

  /** CLOCK_MONOTONIC in whole seconds, as on disk. */
  long monotonicSeconds();

  /** Whether the peer may give every command, also for the processes and lockspaces of others. */
  default boolean isOperator(PeerProcess peer) {
    return peer.uid() == 0 || peer.uid() == Account.current().uid();
  }

  /** Called when a connection is registered. If it is kept open, a later daemon can resume it. */
  default void registered(HolderId holder, StreamConnection connection) {}

  /** Called when a registered connection has ended. */
  default void unregistered(HolderId holder) {}

  /**
   * Called when a registered process forbids all further commands on its connection (RESTRICT), as
   * a guest's process does just before it becomes QEMU. The process waits for the reply. This
   * method may block, and may acquire leases.
   *
   * @throws LeaseException whose code becomes the result of the RESTRICT
   */
  default void beforeExec(HolderId holder, int pid) throws LeaseException {}

  /**
   * Whether an ACQUIRE for a process that has restricted its connection is granted leases that the
   * process already has, for example from {@link #beforeExec}. Otherwise it is refused with EEXIST.
   */
  default boolean mayRepeat(int pid, List<ResourceId> leases) {
    return false;
  }

  /**
   * Whether an ACQUIRE creates this lease if it is missing. That is for the leases of disks on the
   * daemon's lease device, where a client cannot create them.
   */
  default boolean createsLease(ResourceLocation where) {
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
   * Whether the wrapper from {@link #runner} can run the program now. This may take seconds, and is
   * called in the background.
   */
  default boolean canRun(List<String> runner, String program) {
    return true;
  }

  /**
   * Called when a client has shut the engine down: every lockspace is gone, and the process must
   * exit. It is called after the client has its reply, once for each client that asked for the
   * shutdown.
   */
  void engineEnded();
}
