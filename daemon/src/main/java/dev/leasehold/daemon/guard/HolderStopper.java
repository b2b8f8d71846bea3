// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.Clock;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/**
 * Stops the holders of expired leases while no daemon runs. On a host without a watchdog, nothing
 * else would keep them from writing after another host has taken their disks. Thread-safe.
 */
public final class HolderStopper {

  private final Processes processes;
  private final Clock clock;
  private final Consumer<String> log;
  private final List<GuardedHolder> holders = new ArrayList<>();
  private final Set<ProcessId> asked = ConcurrentHashMap.newKeySet();

  /**
   * Creates a stopper without holders.
   *
   * @param log takes urgent messages, and must not block
   */
  public HolderStopper(Processes processes, Clock clock, Consumer<String> log) {
    this.processes = processes;
    this.clock = clock;
    this.log = log;
  }

  /** Replaces the list of holders. */
  public synchronized void set(List<GuardedHolder> all) {
    holders.clear();
    holders.addAll(all);
    asked.clear();
  }

  /** Adds to the list of holders. */
  public synchronized void add(List<GuardedHolder> more) {
    holders.addAll(more);
  }

  /** Returns the list of holders, with those that have exited. */
  public synchronized List<GuardedHolder> holders() {
    return List.copyOf(holders);
  }

  /** Whether a holder still runs. */
  public boolean hasLiveHolders() {
    return holders().stream().anyMatch(holder -> processes.isAlive(holder.process()));
  }

  /** Sends SIGTERM to each holder whose leases have expired, and SIGKILL after its grace period. */
  public void stopExpired() {
    long now = clock.bootNanos();
    for (GuardedHolder holder : holders()) {
      if (now >= holder.expiresAt()
          && asked.add(holder.process())
          && processes.signal(holder.process(), Restrictions.SIGTERM)) {
        log.accept(
            "process %d is stopped, because its leases have expired and no daemon runs; start the daemon"
                .formatted(holder.process().pid()));
      }
      if (now >= holder.killAt()) {
        boolean _ = processes.signal(holder.process(), Restrictions.SIGKILL);
      }
    }
  }
}
