// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.watchdog;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.files.JournalStore;
import dev.leasehold.daemon.journal.DaemonRecovery;
import dev.leasehold.daemon.watchdog.HostWatchdog;
import dev.leasehold.daemon.watchdog.WatchdogPorts;
import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.stores.MemoryRecords;
import dev.leasehold.simulator.stores.Mounts;
import dev.leasehold.simulator.stores.Volume;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;

/**
 * One daemon process, which starts through the real {@link DaemonRecovery}, and keeps both
 * lockspaces joined.
 */
final class SimDaemon implements JournalStore, HostWatchdog.Publication {
  private static final int GRACE_SECONDS = 5;

  final SimContext context;
  private final Host host;
  private final SimTasks tasks;
  private final SimProcess process;
  private final Map<Volume, SimStorage> paths = new EnumMap<>(Volume.class);
  private Optional<HostWatchdog> watchdog = Optional.empty();
  private Optional<LeaseManager> manager = Optional.empty();
  private int promisedTimeout;
  private boolean isChangingTimeout;

  SimDaemon(Host host) {
    this.host = host;
    this.context = host.newContext("daemon");
    this.tasks = new SimTasks(context);
    this.process = host.processes.start("daemon", SimProcess.SignalBehavior.COOPERATIVE);
    for (Store store : host.stores) {
      paths.put(
          store.volume,
          new SimStorage(
              host.disk,
              new SimContext(
                  host.scheduler, store.lane(), context.group(), host.clock, context.dice())));
    }
    tasks.start("main", this::start);
  }

  /** Marks a point at which this process can be killed. */
  private void step() {
    context.enter();
    host.step();
    context.enter();
  }

  private void start() {
    Processes processes = host.processesOf(context, process);
    Records run =
        new MemoryRecords(
            "/run",
            host.runDirectory,
            effect -> {
              step();
              effect.run();
            });
    WatchdogPorts ports =
        new WatchdogPorts(
            new SimGuard.Link(host, tasks, this::step),
            host.wdmd.linkFor(this::step),
            new Chip.Port(host.chips, this),
            path ->
                host.chips.stream().anyMatch(it -> it.path.equals(path) && it.isWantedBySystemd),
            run,
            host.clock,
            tasks,
            host::log);
    try {
      manager =
          Optional.of(
              new DaemonRecovery(
                      this,
                      ports,
                      processes,
                      host.settings,
                      new EventLog(host.clock, (_, line) -> host.log(line)),
                      (_, made, journal) -> engine(processes, made, journal))
                  .manager());
    } catch (IOException e) {
      host.log("the daemon cannot start: " + e.getMessage());
      host.killDaemon();
      return;
    }
    host.wdmd.closeRest();
    host.stores.forEach(store -> tasks.start("join", () -> keepJoined(store)));
  }

  private LeaseManager engine(Processes processes, HostWatchdog made, LeaseJournal journal) {
    watchdog = Optional.of(made);
    return Engine.start(
        new EnginePorts(
            host.clock,
            tasks,
            new Mounts(paths),
            processes,
            made,
            new SplittableRandom(host.dice.any())),
        EngineConfig.of(Name.of("kvm1"))
            .withIoTimeout(Store.IO_TIMEOUT)
            .withWatchdog(made.fireTimeout(), GRACE_SECONDS),
        journal);
  }

  private void keepJoined(Store store) {
    Lockspaces lockspaces = manager.orElseThrow().lockspaces();
    while (true) {
      try {
        boolean isJoined = lockspaces.find(store.spec.name()).isPresent();
        if (store.isWanted && !isJoined) {
          lockspaces.addLockspace(store.spec, JoinOptions.DEFAULT);
        } else if (!store.isWanted && isJoined) {
          lockspaces.removeLockspace(store.spec, false);
        }
      } catch (LeaseException e) {
        host.log(store.spec.name() + ": " + e.getMessage());
      }
      tasks.sleep(Duration.ofSeconds(5));
    }
  }

  Optional<HostWatchdog> watchdog() {
    return watchdog;
  }

  /** Publishes this host's claim and timeout in a store, as a real host does in its record. */
  void publishIn(Store store) {
    watchdog.ifPresent(
        it -> store.publish(it.protects(), Math.max(it.fireTimeout(), promisedTimeout)));
  }

  void startGuest(Store store, SimProcess.SignalBehavior signalBehavior) {
    manager.ifPresent(engine -> tasks.start("start", () -> acquire(engine, store, signalBehavior)));
  }

  private void acquire(LeaseManager engine, Store store, SimProcess.SignalBehavior signalBehavior) {
    SimProcess guest = host.processes.start("guest", signalBehavior);
    String name = "disk" + guest.id().startTicks();
    LeaseRequest request =
        LeaseRequest.of(
                ResourceLocation.of(
                    ResourceId.of(store.spec.name().toString(), name),
                    DiskLocation.of(store.volume.store() + "/" + name)),
                HoldMode.EXCLUSIVE)
            .creating(CreatePolicy.DEFAULT);
    boolean isGranted = false;
    try {
      HolderId holder =
          engine
              .leases()
              .register(guest.id().pid(), Lifetime.PROCESS, HolderLabel.command("guest"));
      isGranted =
          !(engine
                  .leases()
                  .acquire(holder, new AcquireRequest(List.of(request), AcquireOptions.DEFAULT))
              instanceof AcquireResult.Refused);
    } catch (LeaseException e) {
      host.log(String.valueOf(e.getMessage()));
    } finally {
      if (isGranted) {
        publishIn(store);
        store.guests.add(guest);
        host.count("grant");
      } else {
        guest.end();
      }
    }
  }

  /**
   * Changes the watchdog's timeout and exits, as a daemon does for a new setting of the cluster.
   */
  void changeTimeout(int seconds) {
    if (manager.isEmpty() || isChangingTimeout) {
      return;
    }
    isChangingTimeout = true;
    tasks.start(
        "restart",
        () -> {
          try {
            if (watchdog.orElseThrow().changeFireTimeout(seconds, this)) {
              host.count("new timeout");
              host.restartDaemon(false);
            }
          } catch (LeaseFailure | WatchdogException e) {
            host.log(String.valueOf(e.getMessage()));
          }
          isChangingTimeout = false;
        });
  }

  @Override
  public void publish(int seconds) throws LeaseFailure {
    step();
    if (!host.stores.stream().allMatch(Store::isHealthy)) {
      throw LeaseFailure.unavailable("a store does not answer");
    }
    promisedTimeout = Math.max(promisedTimeout, seconds);
    host.stores.forEach(this::publishIn);
    step();
  }

  @Override
  public void retract() {
    promisedTimeout = 0;
  }

  void letFire() {
    tasks.start("shutdown", watchdog.orElseThrow()::letFire);
  }

  void kill() {
    context.group().kill();
    paths.values().forEach(host.disk::disown);
    process.end();
  }

  // ---- the journal ----

  @Override
  public Path path() {
    return Path.of("/run", JournalFile.HOLDERS);
  }

  @Override
  public Optional<String> lines() {
    return Optional.of(host.journal.toString()).filter(text -> !text.isEmpty());
  }

  @Override
  public void replace(String lines) throws IOException {
    requireRoom();
    host.journal.replace(0, host.journal.length(), lines);
    step();
  }

  @Override
  public void add(String lines) throws IOException {
    requireRoom();
    host.journal.append(lines);
    step();
  }

  private void requireRoom() throws IOException {
    step();
    if (host.isJournalFull) {
      throw new IOException("no space left");
    }
  }
}
