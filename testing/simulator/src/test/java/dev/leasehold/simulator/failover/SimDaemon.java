// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.StoreLives;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.FencedHost;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.ProcessTable;
import dev.leasehold.simulator.host.Seat;
import dev.leasehold.simulator.host.SimClock;
import dev.leasehold.simulator.host.SimPause;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimProcesses;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.host.SimWatchdog;
import dev.leasehold.simulator.host.SimWdmd;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.TaskGroup;
import dev.leasehold.simulator.stores.Mounts;
import dev.leasehold.simulator.stores.Volume;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;

/** What runs on a host between a boot and a reset: the real engine and the real restarter. */
final class SimDaemon {
  private static final int GRACE_SECONDS = 10;

  /** How long systemd waits for the daemon in a shutdown. */
  private static final long STOP_LIMIT = 45 * FailoverRun.SECOND;

  /** The real daemon polls twice a second, which would make a seed several times as expensive. */
  private static final Duration POLL = Duration.ofSeconds(2);

  private final FailoverRun run;
  private final FailoverHost host;
  private final TaskGroup group;
  private final SimClock clock;
  private final Mounts storage;
  private final SimTasks tasks;
  private final ProcessTable processes;
  private final SimWdmd watchdog;
  private final LeaseManager manager;
  private final StoreLives lives;
  private final SharedRecords records;
  private final SimKeeper keeper;
  private final SimLibvirt libvirt;

  /** Each join names the previous membership in its store, as {@code StoreMembership} does. */
  private final Map<StoreAddress, JoinOptions> nextJoin = new HashMap<>();

  private boolean isShuttingDown;

  SimDaemon(FailoverRun run, FailoverHost host, int boot, Dice dice) {
    Scheduler scheduler = run.scheduler();
    Timing timing = run.timing();
    this.run = run;
    this.host = host;
    this.group = scheduler.newGroup(host.toString());
    this.clock = new SimClock(scheduler, dice.between(20, 100), 0);
    Seat seat = new Seat(scheduler, host.id(), group, clock, dice);
    Map<Volume, SimStorage> paths = new EnumMap<>(Volume.class);
    for (Volume volume : List.of(Volume.NAS1, Volume.NAS2)) {
      Seat path = new Seat(scheduler, volume.lane(host.id()), group, clock, new Dice(dice.any()));
      paths.put(volume, new SimStorage(run.disk(), path));
    }
    this.storage = new Mounts(paths);
    this.tasks = new SimTasks(seat);
    this.processes = new ProcessTable(scheduler);
    this.watchdog =
        new SimWdmd(scheduler, clock, timing.watchdogFire(), () -> 1, () -> host.reset("watchdog"));
    SimProcess self = processes.start("daemon", SimProcess.Temper.MEEK);
    this.manager =
        Engine.start(
            new EnginePorts(
                clock,
                tasks,
                storage,
                new SimProcesses(seat, processes, self, "boot" + boot, SimProcesses.Unwritten.NONE),
                new SimWatchdog(seat, watchdog, host.hasWatchdog(), false),
                new SplittableRandom(dice.any())),
            EngineConfig.of(Name.of("boot" + boot + "." + host))
                .withIoTimeout(timing.ioTimeout())
                .withWatchdog(timing.watchdogFire(), GRACE_SECONDS),
            LeaseJournal.NONE);
    this.lives =
        new StoreLives(manager, clock, run.stores().getFirst(), run::stores, timing.ioTimeout());
    this.records =
        new SharedRecords(run, host, storage.of(run.stores().getFirst().lockspacePath()), dice);
    this.keeper = new SimKeeper(run, host, tasks, lives, records);
    this.libvirt = new SimLibvirt(run, this);
  }

  void start() {
    manager.addListener(
        new LeaseListener() {
          @Override
          public void holderStopped(Name lockspace, HolderSnapshot holder, String action) {
            if (StoreAddress.isAdditional(lockspace.toString())) {
              libvirt.processOf(holder.id()).ifPresent(Qemu::losesAdditionalStore);
            }
          }
        });
    Restarter restarter = new Restarter(new SimSite(run, this), host.machine(), _ -> 0);
    for (StoreAddress store : run.stores()) {
      repeat("join", Duration.ofSeconds(5), () -> join(store));
    }
    repeat("records", POLL, () -> keeper.follow(libvirt.running()));
    repeat("restarts", POLL, () -> restart(restarter));
  }

  private void join(StoreAddress store) throws LeaseException {
    Name name = Name.of(store.lockspace());
    if (!isShuttingDown && manager.lockspaces().find(name).isEmpty()) {
      LockspaceSpec spec = new LockspaceSpec(name, host.id(), store.lockspacePath(), 0);
      JoinOptions options = nextJoin.getOrDefault(store, JoinOptions.DEFAULT);
      LockspaceView joined = manager.lockspaces().addLockspace(spec, options);
      Predecessor self = Predecessor.unproven(manager.config().hostName(), joined.generation());
      nextJoin.put(store, JoinOptions.DEFAULT.withPredecessor(self));
      host.say("has joined " + store.path() + " in generation " + joined.generation());
    }
  }

  private void restart(Restarter restarter) throws IOException {
    Optional<Restarter.Cluster> hosts = lives.cluster();
    if (hosts.isPresent()) {
      for (GuestRecord guest : restarter.poll(hosts.get())) {
        spawn("restart", () -> restarter.attempt(guest));
      }
    }
  }

  /** The administrator runs {@code leasehold fenced} on this host, if the other one is off. */
  void fence(FailoverHost other) {
    run.stores().forEach(store -> spawn("fenced", () -> fence(other, store)));
  }

  private void fence(FailoverHost other, StoreAddress store) throws IOException, LeaseException {
    Duration timeout = run.timing().io();
    Name lockspace = Name.of(store.lockspace());
    try (BlockStore file = storage.open(store.lockspacePath(), timeout)) {
      LeaseArea area = new LeaseArea(file, 0, Geometry.SECTOR_512);
      LeaderRecord shown = DeltaRecords.read(area, lockspace, other.id(), timeout);
      if (other.daemon().isEmpty() && !shown.isFree()) {
        host.say("confirms " + other + " as fenced in " + store.path());
        new FencedHost(
                area, lockspace, Optional.empty(), "admin", timeout, clock, new SimPause(tasks))
            .run(List.of(shown), Duration.ZERO, step -> run.count("fenced: " + step));
      }
    } catch (StorageException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** Stops the guests, records that if it can, leaves the lockspaces, and switches the host off. */
  void shutDown() {
    isShuttingDown = true;
    libvirt.running().forEach(qemu -> qemu.end(End.HOST_SHUTDOWN));
    run.scheduler().after(STOP_LIMIT, this::switchOff);
    spawn(
        "shutdown",
        () -> {
          for (int second = 0; second < 20 && keeper.hasUnrecordedEnds(); second++) {
            tasks.sleep(Duration.ofSeconds(1));
          }
          for (LockspaceView joined : manager.lockspaces().all()) {
            manager.lockspaces().removeLockspace(joined.spec(), false);
          }
          run.scheduler().after(0, this::switchOff);
        });
  }

  private void switchOff() {
    if (!group.dead()) {
      host.reset("shutdown");
    }
  }

  boolean isShuttingDown() {
    return isShuttingDown;
  }

  /** Work that may fail because of the storage or of a lease. */
  @FunctionalInterface
  interface Work {
    void run() throws IOException, LeaseException;
  }

  /** Begins a task that ends with this boot. */
  void spawn(String name, Work work) {
    if (!group.dead()) {
      run.scheduler().start(group, name, () -> attempt(name, work));
    }
  }

  private void repeat(String name, Duration pause, Work work) {
    spawn(
        name,
        () -> {
          while (!group.dead()) {
            attempt(name, work);
            tasks.sleep(pause);
          }
        });
  }

  private void attempt(String name, Work work) {
    try {
      work.run();
    } catch (IOException | LeaseException e) {
      host.say(name + " has failed: " + e.getMessage());
    }
  }

  /** Ends the daemon and all guests at once. Their writes may still land for a second. */
  void kill() {
    group.kill();
    watchdog.retire();
    processes.endAll();
    run.stores().forEach(store -> run.disk().orphan(run.lane(host, store), FailoverRun.SECOND));
  }

  FailoverHost host() {
    return host;
  }

  TaskGroup group() {
    return group;
  }

  SimClock clock() {
    return clock;
  }

  SimTasks tasks() {
    return tasks;
  }

  ProcessTable processes() {
    return processes;
  }

  LeaseManager manager() {
    return manager;
  }

  StoreLives lives() {
    return lives;
  }

  SharedRecords records() {
    return records;
  }

  SimKeeper keeper() {
    return keeper;
  }

  SimLibvirt libvirt() {
    return libvirt;
  }
}
