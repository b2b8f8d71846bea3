// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.shutdown;

import dev.leasehold.console.HolderNames;
import dev.leasehold.daemon.systemd.ServiceJob;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.engine.resource.ResourceState;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Ends the holders that are left when a shutdown of the host waits for nothing but the daemon.
 *
 * <p>systemd stops a guest before the daemon only through libvirt-guests or a scope of
 * systemd-machined. Any other guest would get its signals after the daemon's end, when nobody
 * renews its leases and the storage is unmounted. So the daemon sends these signals itself.
 *
 * <p>This class releases no lease and disarms no watchdog. The engine does both as after any other
 * end of a holder: when the process has exited, and none of its writes can land. Not thread-safe.
 */
final class HostShutdown {
  /** How long the daemon stays for holders and releases that hang on their storage. */
  static final Duration LIMIT = Duration.ofSeconds(150);

  private final Processes processes;
  private final Duration grace;
  private final Duration limit;
  private final Consumer<String> warning;

  /** The last signal that each holder was sent. */
  private final Map<ProcessId, Integer> sent = new HashMap<>();

  private boolean wasLast;
  private Optional<Long> begin = Optional.empty();

  /**
   * @param grace the time from SIGTERM to SIGKILL
   * @param limit the time from SIGKILL until the shutdown is overdue; usually {@link #LIMIT}
   * @param warning takes lines for the log
   */
  HostShutdown(Processes processes, Duration grace, Duration limit, Consumer<String> warning) {
    this.processes = processes;
    this.grace = grace;
    this.limit = limit;
    this.warning = warning;
  }

  /**
   * Checks the progress of the shutdown once, and signals the holders if it is time for that.
   *
   * @param now the boot-time clock, in nanoseconds
   * @return whether the daemon is to exit, although it has not left all lockspaces
   */
  boolean poll(ServiceJob job, ResourceSnapshot resources, long now) {
    // Between two jobs of systemd there is a moment in which none runs, so one poll proves nothing.
    boolean isLast = job == ServiceJob.LAST_OF_SHUTDOWN;
    if (begin.isEmpty() && isLast && wasLast) {
      begin = Optional.of(now);
    }
    wasLast = isLast;
    if (begin.isEmpty()) {
      return false;
    }
    Duration waited = Duration.ofNanos(now - begin.get());
    List<HolderSnapshot> holders = resources.holdersOf(_ -> true);
    holders.forEach(holder -> stop(holder, waited));
    // Persistent leases have no process that could be ended: a logical volume may still be in use.
    boolean onlyOrphans =
        resources.leases().stream().allMatch(lease -> lease.state() == ResourceState.ORPHAN);
    return (holders.isEmpty() && onlyOrphans) || isOverdue(now);
  }

  /** Whether the holders and their releases have had all their time, by the boot-time clock. */
  boolean isOverdue(long now) {
    return begin.filter(it -> now - it > grace.plus(limit).toNanos()).isPresent();
  }

  private void stop(HolderSnapshot holder, Duration waited) {
    boolean kills = sent.containsKey(holder.process()) && waited.compareTo(grace) >= 0;
    int signal = kills ? Restrictions.SIGKILL : Restrictions.SIGTERM;
    if (Integer.valueOf(signal).equals(sent.put(holder.process(), signal))) {
      return;
    }
    if (processes.signal(holder.process(), signal)) {
      warning.accept(
          "the host is shutting down, and %s still runs: sending %s"
              .formatted(
                  HolderNames.of(List.of(holder)).describe(), kills ? "SIGKILL" : "SIGTERM"));
    }
  }
}
