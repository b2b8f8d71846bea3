// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.StoreSplitNotes;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.outage.PeerView;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.ProcessTable;
import dev.leasehold.simulator.host.SimClock;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimProcesses;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.host.SimWatchdog;
import dev.leasehold.simulator.host.SimWdmd;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.TaskGroup;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.Stream;

/** One machine of a {@link Site}. Each boot runs the real engine and the real {@link Cluster}. */
final class SiteHost {
  private static final int GRACE_SECONDS = 10;

  private final Site site;
  private final Scheduler scheduler;
  private final int number;
  private final Dice dice;

  /** Hosts differ in their timeouts until the cluster has settings. */
  private final ConfigFiles files;

  /** The records on the host's own disk, by their directory. */
  private final Map<String, SortedMap<String, byte[]>> ownDisk = new HashMap<>();

  private Optional<Daemon> daemon = Optional.empty();
  private int boots;

  /** What runs on the host between a boot and a reset. */
  record Daemon(
      SimHostSystem system,
      SimTasks tasks,
      SimWdmd watchdog,
      LeaseholdConfig config,
      LeaseManager manager,
      Cluster cluster) {
    /** Begins a task that ends with this boot. */
    void start(String name, Runnable body) {
      system.context().scheduler().start(system.context().group(), name, body);
    }
  }

  SiteHost(Site site, int number, Dice dice) {
    this.site = site;
    this.scheduler = site.scheduler();
    this.number = number;
    this.dice = dice;
    String text =
        "disk_lease_dir = \"%s\"\nio_timeout = %s\nwatchdog_fire_timeout = %s\n"
            .formatted(
                site.storeVolume().store(),
                dice.pick(List.of(5, 10, 10)),
                dice.pick(List.of(60, 60, 150)));
    try {
      this.files =
          ConfigFiles.of(
              ConfFile.parse("leasehold.conf", text.getBytes(StandardCharsets.UTF_8)),
              ConfFile.empty("qemu-sanlock.conf"));
    } catch (ConfException e) {
      throw new AssertionError(e);
    }
  }

  int number() {
    return number;
  }

  /** The daemon; empty while the host is off. */
  Optional<Daemon> daemon() {
    return daemon;
  }

  Records memory(String topic) {
    return new MemoryRecords(
        topic, ownDisk.computeIfAbsent(topic, _ -> new TreeMap<>()), Runnable::run);
  }

  // ---- on and off ----

  void boot() {
    boots++;
    LeaseholdConfig config = files.withClusterSettings(memory(ClusterSettings.MEMORY)).config();
    site.log(
        number,
        "boots with io timeout %s and fire timeout %s"
            .formatted(config.ioTimeout(), config.watchdogFireTimeout()));
    SimClock clock = new SimClock(scheduler, dice.between(20, 100), 0);
    TaskGroup group = scheduler.newGroup(toString());
    SimContext context = new SimContext(scheduler, number, group, clock, new Dice(dice.any()));
    Map<Volume, SimStorage> paths = new EnumMap<>(Volume.class);
    for (Volume volume : Volume.values()) {
      SimContext path =
          new SimContext(scheduler, volume.lane(number), group, clock, new Dice(dice.any()));
      paths.put(volume, new SimStorage(site.disk(), path));
    }
    Mounts mounts = new Mounts(paths);
    ProcessTable processes = new ProcessTable(scheduler);
    SimHostSystem system =
        new SimHostSystem(site, this, context, processes, mounts, new DeviceStorage(mounts));
    SimWdmd watchdog =
        new SimWdmd(
            scheduler, clock, config.watchdogFireTimeout(), () -> 1, () -> reset("watchdog"));
    SimTasks tasks = new SimTasks(context);
    SimProcess self = processes.start("daemon", SimProcess.SignalBehavior.COOPERATIVE);
    LeaseManager manager =
        Engine.start(
            new EnginePorts(
                clock,
                tasks,
                system.storage(),
                new SimProcesses(
                    context, processes, self, "boot" + boots, SimProcesses.Unwritten.NONE),
                new SimWatchdog(context, watchdog, true, false),
                new SplittableRandom(dice.any())),
            EngineConfig.of(Name.of("boot" + boots + "." + this))
                .withIoTimeout(config.ioTimeout())
                .withWatchdog(config.watchdogFireTimeout(), GRACE_SECONDS),
            LeaseJournal.NONE);
    Cluster cluster =
        new Cluster(
            manager,
            system,
            tasks,
            config,
            () ->
                new HostFacts(
                    "simulated",
                    true,
                    0,
                    List.of(Integer.toString(number)),
                    false,
                    true,
                    Optional.empty(),
                    List.of(),
                    Optional.empty()),
            site.networkOf(this),
            Optional::empty,
            (_, line) -> site.log(number, line));
    if (site.hasNetwork()) {
      StoreSplitNotes.install(manager, system);
      manager.addListener(
          new LeaseListener() {
            @Override
            public void splitChanged(Name lockspace) {
              if (manager.outages().peers(lockspace).stream().anyMatch(PeerView::isSplit)) {
                scheduler.fail(
                    Invariant.FALSE_ALARM,
                    "host " + number + " says that " + lockspace + " has split");
              }
            }
          });
    }
    Daemon started = new Daemon(system, tasks, watchdog, config, manager, cluster);
    daemon = Optional.of(started);
    started.start("cluster", cluster::start);
    started.start("client", () -> keepClientLockspaceJoined(started));
    started.start("guests", () -> runGuests(started));
    started.start("more guests", () -> runGuests(started));
  }

  /** Cuts the power. The host boots again after a while, which may be a long one. */
  void reset(String cause) {
    daemon.ifPresent(running -> {
      site.log(number, "is reset: " + cause);
      site.count("reset: " + cause);
      daemon = Optional.empty();
      running.system().context().group().kill();
      running.watchdog().retire();
      running.system().processes().endAll();
      for (Volume volume : Volume.values()) {
        site.disk().orphan(volume.lane(number), Site.SECOND);
      }
      scheduler.after(dice.between(10, 200) * Site.SECOND, this::boot);
    });
  }

  private void keepClientLockspaceJoined(Daemon running) {
    LockspaceSpec spec =
        LockspaceSpec.of(Site.CLIENT_LOCKSPACE, number, Site.CLIENT_LOCKSPACE_PATH);
    while (!running.system().context().group().dead()) {
      try {
        if (running.manager().lockspaces().find(spec.name()).isEmpty()) {
          running.manager().lockspaces().addLockspace(spec, JoinOptions.DEFAULT);
        }
      } catch (LeaseException e) {
        site.log(number, "the client cannot join: " + e.getMessage());
      }
      running.tasks().sleep(Duration.ofSeconds(5));
    }
  }

  // ---- guests ----

  private void runGuests(Daemon running) {
    while (site.isBusy()) {
      running.tasks().sleep(Duration.ofSeconds(dice.between(1, 20)));
      SimProcess.SignalBehavior signalBehavior =
          dice.chance(0.5)
              ? new SimProcess.SignalBehavior(true, true, 0)
              : SimProcess.SignalBehavior.COOPERATIVE;
      SimProcess guest = running.system().processes().start("a guest of " + this, signalBehavior);
      if (tryToStart(running, guest, dice.pick(site.guestDisksOf(this))).isEmpty()) {
        long end = scheduler.now() + dice.between(1, dice.pick(List.of(20, 20, 300))) * Site.SECOND;
        while (guest.alive() && ((scheduler.now() < end && site.isBusy()) || hangs(guest))) {
          running.tasks().sleep(Duration.ofSeconds(5));
        }
      }
      guest.end();
    }
  }

  /** A guest that hangs in the kernel does so for as long as a path of its host is down. */
  private boolean hangs(SimProcess guest) {
    return guest.unkillable()
        && Stream.of(Volume.values()).anyMatch(it -> site.disk().pathDown(it.lane(number)));
  }

  /** Gets a guest the lease of a disk, as a start does. Returns why it was refused, if it was. */
  Optional<String> tryToStart(Daemon running, SimProcess guest, String disk) {
    try {
      HolderId holder =
          running
              .manager()
              .leases()
              .register(guest.id().pid(), Lifetime.PROCESS, HolderLabel.command("guest"));
      return acquire(running, holder, guest, disk).map(Refusal::message);
    } catch (LeaseException | LeaseFailure e) {
      site.log(number, disk + " is refused: " + e.getMessage());
      return Optional.of(String.valueOf(e.getMessage()));
    }
  }

  private Optional<Refusal> acquire(Daemon running, HolderId holder, SimProcess guest, String disk)
      throws LeaseFailure {
    String lease = LeaseName.ofPath(disk);
    Volume volume = Volume.of(disk).orElseThrow();
    ResourceLocation where;
    if (volume == Site.CLIENT_VOLUME) {
      where =
          ResourceLocation.of(
              ResourceId.of(Site.CLIENT_LOCKSPACE, lease),
              DiskLocation.of(volume.store() + "/" + lease));
    } else {
      running.cluster().awaitJoin();
      where = running.config().store().lease(lease);
    }
    LeaseRequest request =
        LeaseRequest.of(where, HoldMode.EXCLUSIVE).creating(running.config().creation());
    AcquireResult result =
        running
            .manager()
            .leases()
            .acquire(holder, new AcquireRequest(List.of(request), AcquireOptions.DEFAULT));
    if (result instanceof AcquireResult.Refused(Refusal why)) {
      site.log(number, disk + " is refused: " + why.message());
      return Optional.of(why);
    }
    site.granted(this, guest, disk, volume);
    return Optional.empty();
  }

  @Override
  public String toString() {
    return "host" + number;
  }
}
