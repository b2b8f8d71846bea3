// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.watchdog;

import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.daemon.watchdog.WatchdogSettings;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.disk.SimFile;
import dev.leasehold.simulator.host.ProcessTable;
import dev.leasehold.simulator.host.SimClock;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimProcesses;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.Trace;
import dev.leasehold.simulator.stores.Volume;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * One boot of a host with two lockspaces, whose daemons and guards run the real code. It ends with
 * the first reset. Three rules are checked four times a second:
 *
 * <ul>
 *   <li>{@code late}: a watchdog that the host claims has fired before other hosts take the leases
 *       of a guest that still writes.
 *   <li>{@code needless}: the host is not reset while its daemon works or is restarted in time, and
 *       no guest writes under a lost lease.
 *   <li>{@code stopped}: no guest is stopped while its leases are valid.
 * </ul>
 */
final class Host implements AutoCloseable {
  static final long SECOND = 1_000_000_000L;

  /**
   * How long a daemon may need to call a reset off: to replace a guard, and to try a storage that
   * hangs.
   */
  private static final long REACTION = 20 * SECOND;

  final Scheduler scheduler;
  final Dice dice;
  final SimClock clock;
  final SimDisk disk;
  final ProcessTable processes;
  final List<Store> stores;
  final List<Chip> chips = new ArrayList<>();
  final ModelWdmd wdmd = new ModelWdmd(this);
  final StringBuilder journal = new StringBuilder();
  final SortedMap<String, byte[]> runDirectory = new TreeMap<>();
  final Map<String, Integer> counts = new TreeMap<>();
  WatchdogSettings settings =
      new WatchdogSettings(WatchdogChoice.AUTO, KernelWatchdogs.FIRST, 60, 60);
  boolean isJournalFull;
  Optional<SimDaemon> daemon = Optional.empty();
  Optional<SimGuard> guard = Optional.empty();

  /** Until when a reset does not count as needless, by the scheduler's time. */
  long resetJustifiedUntil;

  private final Set<SimProcess> doomed = new HashSet<>();
  private long guardWorkedAt;
  private long stepsUntilKill = -1;
  private boolean killsGuard;
  private boolean isReset;

  Host(long seed, boolean isRecorded) {
    scheduler = new Scheduler(seed, new Trace(isRecorded));
    dice = Dice.named(seed, "host");
    clock = new SimClock(scheduler, dice.between(100, 1000), 0);
    disk = new SimDisk(scheduler, new DiskFaults(seed), 512);
    processes = new ProcessTable(scheduler);
    stores = List.of(new Store(this, "A", Volume.NAS1), new Store(this, "B", Volume.NAS2));
    disk.monitor((file, sector, _, after, _) -> landed(file, sector, after));
    scheduler.after(0, this::check);
  }

  private void landed(SimFile file, int sector, byte[] content) {
    for (Store store : stores) {
      if (sector == 0 && file.originalName().equals(store.spec.path())) {
        store.renewed(LeaderRecord.decode(MemorySegment.ofArray(content), 0).timestamp());
        daemon.ifPresent(it -> it.publishIn(store));
      }
    }
  }

  private void check() {
    long now = scheduler.now();
    boolean daemonWorks = daemon.filter(it -> !it.context.group().paused()).isPresent();
    for (Store store : stores) {
      if (store.seemsExpired() || !store.isWanted) {
        doomed.addAll(store.guests);
      }
      if (store.seemsExpired() && !daemonWorks) {
        justifyReset();
      }
      if (store.guests.stream().anyMatch(it -> !it.alive() && !doomed.contains(it))) {
        scheduler.fail(Invariant.STOPPED, "a guest in " + store.spec.name() + " had valid leases");
      }
    }
    guardWorkedAt = guard.filter(it -> !it.isFrozen).isPresent() ? now : guardWorkedAt;
    boolean isDeserted =
        !daemonWorks
            && chips.stream()
                .anyMatch(
                    chip -> chip.runs() && now - guardWorkedAt > (chip.timeout() - 10) * SECOND);
    if (isDeserted || doomed.stream().anyMatch(SimProcess::alive)) {
      justifyReset();
    }
    if (chips.stream().anyMatch(Chip::hasFired)) {
      reset();
      return;
    }
    stores.stream()
        .filter(it -> it.isTakenOver() && it.hasWriter())
        .forEach(it ->
            scheduler.fail(
                Invariant.LATE, "a guest writes, and its lease in " + it.spec.name() + " is free"));
    wdmd.tick();
    scheduler.after(SECOND / 4, this::check);
  }

  private void justifyReset() {
    resetJustifiedUntil = Math.max(resetJustifiedUntil, scheduler.now() + REACTION);
  }

  private void reset() {
    isReset = true;
    count("reset");
    if (scheduler.now() > resetJustifiedUntil) {
      scheduler.fail(Invariant.NEEDLESS, "the host was reset");
    }
    scheduler.stop();
  }

  boolean isReset() {
    return isReset;
  }

  void pass(long nanos) {
    if (!isReset) {
      var _ = scheduler.run(scheduler.now() + nanos, Long.MAX_VALUE);
    }
  }

  void startDaemon() {
    if (daemon.isEmpty()) {
      count("daemon");
      daemon = Optional.of(new SimDaemon(this));
    }
  }

  void killDaemon() {
    daemon.ifPresent(SimDaemon::kill);
    daemon = Optional.empty();
    guard.ifPresent(SimGuard::daemonEnded);
    wdmd.daemonEnded();
  }

  /**
   * Kills the guard, unless it is frozen, or was at a deadline. The kernel's last ping for such a
   * guard can delay a reset (docs/internals/safety.md).
   */
  void killGuard() {
    guard.filter(it -> !it.isFrozen && !it.wasFrozenAtDeadline).ifPresent(SimGuard::end);
  }

  /** Kills the daemon, and starts the next one after a second, as systemd does. */
  void restartDaemon(boolean withGuard) {
    killDaemon();
    if (withGuard) {
      killGuard();
    }
    scheduler.after(SECOND, this::startDaemon);
  }

  /** Has the daemon killed and restarted after this many more of its steps. */
  void killAtStep(long steps, boolean withGuard) {
    stepsUntilKill = steps;
    killsGuard = withGuard;
  }

  void step() {
    if (stepsUntilKill-- == 0) {
      count("kill at a step");
      restartDaemon(killsGuard);
    }
  }

  SimContext newContext(String name) {
    return new SimContext(scheduler, 1, scheduler.newGroup(name), clock, new Dice(dice.any()));
  }

  Processes processesOf(SimContext context, SimProcess self) {
    return new SimProcesses(context, processes, self, "boot", SimProcesses.Unwritten.NONE);
  }

  void count(String event) {
    log(event);
    counts.merge(event, 1, Integer::sum);
  }

  void log(String text) {
    scheduler.trace().line(scheduler.now(), 1, 0, () -> text);
  }

  @Override
  public void close() {
    scheduler.close();
  }
}
