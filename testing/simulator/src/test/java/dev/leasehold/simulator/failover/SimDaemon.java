// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.StoreWatch;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseJournal;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ha.control.DelayedAutostart;
import dev.leasehold.ha.ports.StoreLoss;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.worker.ProcessGate;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.FencedHost;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.HostPublications;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.leases.LeaseFileWatch;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.ProcessTable;
import dev.leasehold.simulator.host.SimClock;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimPause;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimProcesses;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.host.SimWatchdog;
import dev.leasehold.simulator.host.SimWdmd;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.TaskGroup;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.UnaryOperator;

/**
 * What runs on a host between a boot and a reset: the real engine, the real controllers, and
 * libvirt.
 */
final class SimDaemon {
  private static final int GRACE_SECONDS = 10;

  /** How long systemd waits for the daemon in a shutdown. */
  private static final long STOP_LIMIT = 45 * World.SECOND;

  private final World world;
  private final FailoverHost host;
  private final Dice dice;
  private final TaskGroup group;
  private final SimClock clock;
  private final SimStorage storage;
  private final SimTasks tasks;
  private final ProcessTable processes;
  private final SimWdmd watchdog;
  private final LeaseManager manager;
  private final StoreWatch watch;
  private final SimLibvirt libvirt;
  private final LocalDisk untilBoot = new LocalDisk();
  private final LocalDisk jobs = new LocalDisk();
  private final List<StoreLoss> losses = new ArrayList<>();
  private final Optional<SimFencing> fencing;
  private final HeadlineCheck headlineCheck;
  private SimControllers controllers;

  /** Each join names the previous membership, as {@code StoreMembership} does. */
  private JoinOptions nextJoin = JoinOptions.DEFAULT;

  private boolean isShuttingDown;

  SimDaemon(World world, FailoverHost host, int boot, Dice dice) {
    Scheduler scheduler = world.scheduler();
    Timing timing = world.settings().timing();
    this.world = world;
    this.host = host;
    this.dice = dice;
    this.headlineCheck = new HeadlineCheck(world, this);
    this.group = scheduler.newGroup(host.toString());
    this.clock = new SimClock(scheduler, dice.between(20, 100), 0);
    SimContext context = new SimContext(scheduler, host.id(), group, clock, dice);
    this.storage =
        new SimStorage(
            world.disk(), new SimContext(scheduler, host.id(), group, clock, new Dice(dice.any())));
    dice.skip(1);
    this.tasks = new SimTasks(context);
    this.processes = new ProcessTable(scheduler);
    this.watchdog =
        new SimWdmd(scheduler, clock, timing.watchdogFire(), () -> 1, () -> host.reset("watchdog"));
    SimProcess self = processes.start("daemon", SimProcess.SignalBehavior.COOPERATIVE);
    this.manager =
        Engine.start(
            new EnginePorts(
                clock,
                tasks,
                storage,
                new SimProcesses(
                    context, processes, self, "boot" + boot, SimProcesses.Unwritten.NONE),
                new SimWatchdog(context, watchdog, host.hasWatchdog(), false),
                new SplittableRandom(dice.any())),
            EngineConfig.of(Name.of("%016x.%s".formatted(boot, host)))
                .withIoTimeout(timing.ioTimeout())
                .withWatchdog(timing.watchdogFire(), GRACE_SECONDS),
            LeaseJournal.NONE);
    manager
        .lockspaces()
        .waitBy(
            Name.of(LeaseholdConfig.LOCKSPACE), world.store().lockspacePath(), new HostRecords());
    this.watch = new StoreWatch(manager, new HostClock(), world.store(), timing.ioTimeout());
    this.libvirt = new SimLibvirt(world, this);
    this.controllers = newControllers();
    this.fencing =
        host.traits().contains(FailoverHost.Trait.FENCE_COMMAND)
            ? Optional.of(new SimFencing(world, this, storage, new Dice(dice.any())))
            : Optional.empty();
  }

  /** What {@code HostRegistry} reads of the other hosts. All have the same timeouts. */
  private final class HostRecords implements HostPublications {
    @Override
    public int fireTimeoutOf(long hostId) {
      return 0;
    }

    @Override
    public boolean isReadSince(long hostId, long bootNanos) {
      return true;
    }

    @Override
    public boolean isFoundDead(long hostId, LeaderRecord record) {
      return false;
    }

    @Override
    public Fencing fencingOf(long hostId, LeaderRecord record) {
      if (world.hosts().stream()
          .noneMatch(it -> it.selves().containsKey(hostId) && !it.hasWatchdog())) {
        return Fencing.WATCHDOG;
      }
      return fencing.isPresent() ? Fencing.COMMAND : Fencing.MANUAL;
    }
  }

  /** The host's own clocks. */
  private final class HostClock implements Clock {
    @Override
    public long monotonicSeconds() {
      return clock.monotonicSeconds();
    }

    @Override
    public long bootNanos() {
      return clock.bootNanos();
    }

    @Override
    public Instant wallTime() {
      return host.now();
    }
  }

  Clock hostClock() {
    return new HostClock();
  }

  private SimControllers newControllers() {
    return new SimControllers(world, this, storage, untilBoot, dice);
  }

  void start() {
    manager.addListener(new LossListener());
    fencing.ifPresent(SimFencing::start);
    spawn(
        "join",
        () -> {
          while (!group.dead()) {
            attempt("join", this::join);
            tasks.sleep(Duration.ofSeconds(5));
          }
        });
    controllers.start();
    manager.leases().guardCreation(lease -> controllers.scheduler().objectionToCreating(lease));
    spawn("lease files", this::watchLeaseFiles);
    spawn("autostart", libvirt::autostartAll);
  }

  private void watchLeaseFiles() {
    LeaseFileWatch files = new LeaseFileWatch(manager, world.store(), SimLibvirt.CREATION);
    while (!group.dead()) {
      tasks.sleep(LeaseFileWatch.INTERVAL);
      for (LeaseFileWatch.Loss loss : files.poll()) {
        if (loss.fault().isEmpty()) {
          world.count("lease file: put back");
          host.report("event lease_restored: " + loss.lease().diskPath().orElseThrow());
          loss.lease().holders().stream()
              .flatMap(it -> libvirt.processOf(it.holder()).stream())
              .forEach(libvirt::writeLastWriter);
        }
      }
    }
  }

  /** Keeps the losses of the store as the daemon's journal does. */
  private final class LossListener implements LeaseListener {
    private Optional<Member> member = Optional.empty();

    @Override
    public void lost(Name lockspace, LossReason reason, String message) {
      host.mayCountAsDead();
      losses.add(new StoreLoss(lockspace.toString(), member, Set.of(), false));
      if (reason == LossReason.EXPIRED && world.settings().restartsAfterOutage()) {
        controllers.scheduler().outageStopsGuests();
      }
    }

    @Override
    public void renewed(Name lockspace, long timestamp) {
      world.messages().heartbeats().hasRenewed(host);
    }

    @Override
    public void holderStopped(Name lockspace, HolderSnapshot holder, String action) {
      changeOpenLoss(
          lockspace,
          it -> {
            Set<Integer> pids = new HashSet<>(it.pids());
            pids.add(holder.process().pid());
            return new StoreLoss(it.lockspace(), it.member(), pids, false);
          });
    }

    @Override
    public void joined(LockspaceView lockspace) {
      host.mayCountAsDead(); // The other hosts take a moment to see that this host is back.
      member = Optional.of(new Member(lockspace.spec().hostId(), lockspace.generation()));
      world.messages().heartbeats().hasRenewed(host);
      changeOpenLoss(
          lockspace.spec().name(),
          it -> new StoreLoss(it.lockspace(), it.member(), it.pids(), true));
    }

    private void changeOpenLoss(Name lockspace, UnaryOperator<StoreLoss> change) {
      losses.replaceAll(it ->
          !it.isOver() && it.lockspace().equals(lockspace.toString()) ? change.apply(it) : it);
    }
  }

  List<StoreLoss> losses() {
    return List.copyOf(losses);
  }

  /**
   * Ends the controllers, and starts new ones after a while. The engine keeps its leases meanwhile.
   */
  void restartControllers(long pause) {
    if (controllers.hasEnded() || isShuttingDown) {
      return;
    }
    host.log("its daemon is restarted");
    controllers.end();
    world.guests().forEach(guest -> guest.closesFirmwareOn(host));
    spawn(
        "restart of the daemon",
        () -> {
          tasks.sleep(Duration.ofNanos(pause));
          libvirt.forgetExits();
          controllers = newControllers();
          controllers.start();
        });
  }

  void wakeControllers() {
    if (!group.dead()) {
      controllers.scheduler().wakeSignal().raise();
    }
  }

  boolean isMember() {
    return !host.traits().contains(FailoverHost.Trait.LOCKS_ONLY);
  }

  /** A call of libvirt that the gate of a guest answers. */
  @FunctionalInterface
  interface GateCall {
    void make(ProcessGate gate) throws LeaseFailure;
  }

  /** Makes a call of the gate. It waits for a daemon, and fails if that daemon ends meanwhile. */
  void gate(Qemu qemu, GateCall call) throws IOException {
    if (!isMember()) {
      return;
    }
    while (controllers.hasEnded()) {
      tasks.sleep(Duration.ofMillis(100));
    }
    SimControllers called = controllers;
    try {
      call.make(called.scheduler().gateOf(qemu.named()));
    } catch (LeaseFailure e) {
      throw new IOException(e.message(), e);
    }
    if (called.hasEnded()) {
      throw new IOException("the daemon has ended");
    }
  }

  /** A call of libvirt that a host with only locks answers. */
  @FunctionalInterface
  interface AutostartCall {
    void make(DelayedAutostart autostart) throws LeaseFailure;
  }

  /** Like {@link #gate(Qemu, GateCall)}, for a call that a host with only locks answers too. */
  void gate(Qemu qemu, GateCall ofMember, AutostartCall withOnlyLocks) throws IOException {
    try {
      if (!isMember()) {
        withOnlyLocks.make(controllers.autostart());
      }
    } catch (LeaseFailure e) {
      throw new IOException(e.message(), e);
    }
    gate(qemu, ofMember);
  }

  private void join() throws IOException, LeaseException {
    Name name = Name.of(LeaseholdConfig.LOCKSPACE);
    if (!isShuttingDown && manager.lockspaces().find(name).isEmpty()) {
      LockspaceSpec spec = new LockspaceSpec(name, host.hostId(), world.store().lockspacePath(), 0);
      Member former = host.selves().get(spec.hostId());
      if (host.traits().contains(FailoverHost.Trait.PHYSICAL)
          && former != null
          && nextJoin.predecessor().isEmpty()) {
        nextJoin = nextJoin.withPredecessor(provenPredecessor(former));
      }
      LockspaceView joined = manager.lockspaces().addLockspace(spec, nextJoin);
      host.selves().put(spec.hostId(), new Member(spec.hostId(), joined.generation()));
      Predecessor self = Predecessor.unproven(manager.config().hostName(), joined.generation());
      nextJoin = JoinOptions.DEFAULT.withPredecessor(self);
      host.log("has joined " + world.store().path() + " in generation " + joined.generation());
    }
  }

  /** Returns what a physical host has noted before its boot. */
  private Predecessor provenPredecessor(Member former) throws IOException, LeaseException {
    Duration timeout = world.settings().timing().io();
    try (BlockStore file = storage.open(world.store().lockspacePath(), timeout)) {
      LeaseArea area = new LeaseArea(file, 0, Geometry.SECTOR_512);
      LeaderRecord last =
          DeltaRecords.read(area, Name.of(LeaseholdConfig.LOCKSPACE), host.hostId(), timeout);
      return new Predecessor(last.resourceName(), former.generation());
    } catch (StorageException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** The fencer; empty unless the host has a {@code fence_command}. */
  Optional<SimFencing> fencing() {
    return fencing;
  }

  /** Starts a process that holds a lease until it ends; empty if that lease is held already. */
  Optional<SimProcess> claim(String lease) throws IOException {
    SimProcess process = processes.start("claim", SimProcess.SignalBehavior.COOPERATIVE);
    boolean isHeld = false;
    try {
      isHeld = acquire(process, lease, lease);
      return isHeld ? Optional.of(process) : Optional.empty();
    } finally {
      if (!isHeld) {
        process.end();
      }
    }
  }

  /** Acquires a lease for the process of a command, and returns false if it is held already. */
  boolean acquire(SimProcess process, String command, String lease) throws IOException {
    try {
      HolderId holder =
          manager
              .leases()
              .register(process.id().pid(), Lifetime.PROCESS, HolderLabel.command(command));
      LeaseRequest request =
          LeaseRequest.of(world.store().lease(lease), HoldMode.EXCLUSIVE)
              .creating(SimLibvirt.CREATION);
      AcquireResult result =
          manager
              .leases()
              .acquire(
                  holder,
                  new AcquireRequest(List.of(request), AcquireOptions.DEFAULT.withoutWaiting()));
      if (result instanceof AcquireResult.Refused(Refusal refusal) && !refusal.code().isInUse()) {
        throw new IOException(refusal.message());
      }
      return result instanceof AcquireResult.Granted;
    } catch (LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** The administrator runs {@code leasehold fenced} on this host, if the other one is off. */
  void fence(FailoverHost other) {
    spawn("fenced", () -> confirmFenced(other, UnaryOperator.identity()));
  }

  /** The same, but each write of that command lands late. */
  void fenceLate(FailoverHost other, Duration delay) {
    spawn(
        "fenced",
        () -> confirmFenced(other, file -> new LateWritingStore(file, () -> tasks.sleep(delay))));
  }

  private void confirmFenced(FailoverHost other, UnaryOperator<BlockStore> path)
      throws IOException, LeaseException {
    Duration timeout = world.settings().timing().io();
    Name lockspace = Name.of(LeaseholdConfig.LOCKSPACE);
    try (BlockStore file = storage.open(world.store().lockspacePath(), timeout)) {
      LeaseArea area = new LeaseArea(path.apply(file), 0, Geometry.SECTOR_512);
      LeaderRecord shown = DeltaRecords.read(area, lockspace, other.hostId(), timeout);
      if (other.daemon().isEmpty() && !shown.isFree()) {
        host.log("confirms " + other + " as fenced in " + world.store().path());
        new FencedHost(
                area, lockspace, Optional.empty(), "admin", timeout, clock, new SimPause(tasks))
            .run(List.of(shown), Duration.ZERO, step -> world.count("fenced: " + step));
      }
    } catch (StorageException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** Stops the guests, records that if it can, leaves the lockspaces, and switches the host off. */
  void shutDown() {
    isShuttingDown = true;
    world.guests().forEach(guest -> guest.hostShutsDown(host));
    controllers.scheduler().retire();
    libvirt.running().forEach(qemu -> qemu.end(End.HOST_SHUTDOWN));
    world.scheduler().after(STOP_LIMIT, this::switchOff);
    spawn(
        "shutdown",
        () -> {
          for (int second = 0;
              second < 20 && controllers.scheduler().hasUnrecordedEnds();
              second++) {
            tasks.sleep(Duration.ofSeconds(1));
          }
          for (LockspaceView joined : manager.lockspaces().all()) {
            manager.lockspaces().removeLockspace(joined.spec(), false);
          }
          world.scheduler().after(0, this::switchOff);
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
      world.scheduler().start(group, name, () -> attempt(name, work));
    }
  }

  /** Runs work, and notes its failure in the timeline. */
  void attempt(String name, Work work) {
    try {
      work.run();
    } catch (IOException | LeaseException e) {
      host.log(name + " has failed: " + e.getMessage());
    }
  }

  /** Ends the daemon and all guests at once. Their writes may still land for a second. */
  void kill() {
    group.kill();
    watchdog.retire();
    processes.endAll();
    world.disk().orphan(host.id(), World.SECOND);
  }

  FailoverHost host() {
    return host;
  }

  /** Returns where this host keeps its jobs until its next boot. */
  LocalDisk jobs() {
    return jobs;
  }

  /** Whether this host has saved a job for a request, and has not ended that job. */
  boolean isWorkingOn(Request request) {
    return jobs.read("job-" + request.id())
        .filter(it -> new String(it, StandardCharsets.UTF_8).contains("final=false"))
        .isPresent();
  }

  TaskGroup group() {
    return group;
  }

  SimClock clock() {
    return clock;
  }

  SimStorage storage() {
    return storage;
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

  StoreWatch watch() {
    return watch;
  }

  HeadlineCheck headlineCheck() {
    return headlineCheck;
  }

  SimControllers controllers() {
    return controllers;
  }

  SimLibvirt libvirt() {
    return libvirt;
  }
}
