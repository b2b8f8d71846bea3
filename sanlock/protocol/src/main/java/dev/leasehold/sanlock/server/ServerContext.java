// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.Leases;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.rindex.ResourceIndexes;
import dev.leasehold.linux.RateLimiter;
import java.util.concurrent.Semaphore;

/**
 * What the parts of the server share.
 *
 * @param linesOfOthers the rate-limited log for read-only clients
 * @param longAnswers limits the long answers to those clients that are under way at once: each may
 *     have a MiB that nobody reads
 * @param messagesOfOthers the rate limit that all read-only clients share
 */
record ServerContext(
    LeaseManager manager,
    ResourceIndexes indexes,
    DaemonSide daemon,
    ServerLimits limits,
    ClientTable clients,
    EventConnections events,
    StatusMemory memory,
    RateLimitedLog linesOfOthers,
    Semaphore longAnswers,
    RateLimiter messagesOfOthers) {

  Lockspaces lockspaces() {
    return manager.lockspaces();
  }

  Leases leases() {
    return manager.leases();
  }

  /** The check that keeps clients from overwriting areas that are in use. */
  AreaGuard guard() {
    return new AreaGuard(manager);
  }

  /** Logs a line about a connection. Lines are rate-limited, except for root and operators. */
  void log(System.Logger.Level level, Client client, String message) {
    String line = "client " + client.slot() + " pid " + client.peer().pid() + ": " + message;
    if (daemon.isOperator(client.peer())) {
      daemon.logLine(level, line);
    } else {
      linesOfOthers.log(level, line);
    }
  }
}
