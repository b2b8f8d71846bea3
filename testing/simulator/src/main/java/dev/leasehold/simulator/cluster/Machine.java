// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.Resumption;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.disk.SimStorage;
import dev.leasehold.simulator.host.ProcessTable;
import dev.leasehold.simulator.host.SimClock;
import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimProcesses;
import dev.leasehold.simulator.host.SimWatchdog;
import dev.leasehold.simulator.host.SimWdmd;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.TaskGroup;
import dev.leasehold.simulator.node.Node;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One simulated machine. It boots, runs a daemon and guests, and can be crashed, paused, suspended
 * or cut off from the storage.
 */
final class Machine {

  private static final long SECOND = 1_000_000_000L;

  /**
   * The writes that a machine had in flight at its reset land within this many nanoseconds, or
   * never.
   */
  static final long ORPHANS_LAND_WITHIN = 8 * SECOND;

  /**
   * The most seconds between a daemon's learning that a lease is lost and the end of its holder.
   */
  private static final long MAX_KILL_SECONDS = 5;

  /** The shortest time that a boot takes, in nanoseconds. */
  private static final long FASTEST_BOOT = 12 * SECOND;

  private final World world;
  private HostPlan plan;
  private final Dice dice;
  private int boots;
  private int starts;
  private long lastWake = -1;
  private boolean clockMissed;
  private long lastFault;
  private long suspensions;
  private long pauses;
  private SimClock clock;
  private ProcessTable processes;
  private SimWdmd watchdog;
  private boolean up;
  private boolean isShuttingDown;
  private @Nullable Daemon daemon;
  private @Nullable Legacy legacy;

  /** The last membership, which a real daemon keeps on its host's disk ({@code KnownStore}). */
  private Optional<Predecessor> predecessor = Optional.empty();

  private long servedSince;
  private long aloneSince;

  /**
   * What a killed daemon leaves to its successor: the journal, its name and its open connections.
   *
   * @param servedSince when the first daemon of the current chain of resuming daemons was started
   */
  record Legacy(Resumption left, String name, long servedSince) {}

  private @Nullable Identity identity;
  private long fencedAt = Long.MIN_VALUE / 2;
  private Optional<BooleanSupplier> journalFull = Optional.empty();
  private long fillings;
  private long guards;

  /**
   * A running daemon process.
   *
   * @param name the name that it writes into its delta lease
   * @param process its entry in the process table
   */
  record Daemon(
      String name,
      Node node,
      SimContext context,
      SimStorage storage,
      SimProcess process,
      Operator operator) {}

  /** The host id and name with which a machine joined last. */
  record Identity(long hostId, String name) {}

  Machine(World world, HostPlan plan) {
    this.world = world;
    this.plan = plan;
    this.dice = Dice.named(world.plan().seed(), "machine " + plan.lane());
    this.clock = new SimClock(world.scheduler(), dice.between(20, 100_000), plan.driftPpm());
    this.processes = new ProcessTable(world.scheduler());
    this.watchdog = newWatchdog();
  }

  HostPlan plan() {
    return plan;
  }

  /** Gives the machine a unique host id, from the next start of its daemon on. */
  void assignUniqueId() {
    plan = plan.withUniqueId();
  }

  World world() {
    return world;
  }

  Dice dice() {
    return dice;
  }

  ProcessTable processes() {
    return processes;
  }

  SimClock clock() {
    return clock;
  }

  boolean up() {
    return up;
  }

  boolean suspended() {
    return clock.suspended();
  }

  /**
   * Whether a holder may still run although another host has its lease, because it could not have
   * been stopped yet. That is so while the machine is suspended, and shortly after it has woken,
   * the lockspace was replaced, or the machine was wrongly confirmed as fenced. No host can prevent
   * such an overlap (docs/internals/simulator.md).
   */
  boolean mayNotKnowYet(SimProcess holder, long since) {
    return suspended()
        || isRecent(lastWake, clockMissed ? hostLease() : 0, holder, since)
        || isRecent(world.replacedAt(), 2L * plan.ioTimeout(), holder, since)
        || isRecent(fencedAt, hostLease(), holder, since);
  }

  /**
   * Whether another host may have taken this machine's host id while none of the machine's clocks
   * shows that its lease has expired.
   */
  boolean mayNotKnowOfItsLoss() {
    return suspended()
        || (clockMissed && world.scheduler().now() - lastWake <= hostLease() * SECOND);
  }

  /** Records the host id with which the daemon has joined. */
  void joinedAs(long hostId, long generation) {
    Daemon now = daemon;
    if (now != null) {
      identity = new Identity(hostId, now.name());
      if (plan.isPhysical()) {
        predecessor = Optional.of(Predecessor.unproven(Name.of(now.name()), generation));
      }
    }
  }

  @Nullable Identity identity() {
    return identity;
  }

  /**
   * Records that this machine's leases were freed because it was confirmed as fenced. If it is
   * still running, it cannot learn that while its storage does not answer or it has no daemon
   * (docs/internals/safety.md).
   */
  void noteFencing() {
    if (up && (daemon == null || !healthy())) {
      fencedAt = world.scheduler().now();
    }
  }

  /** The longest time in seconds that this machine's host lease stays valid without a renewal. */
  private long hostLease() {
    return 8L * plan.ioTimeout() + world.plan().tolerance();
  }

  /**
   * Whether an event is so recent that the holder need not have been stopped yet. The daemon
   * notices the event within {@code noticed} seconds, and may still grant leases until then.
   */
  private boolean isRecent(long event, long noticed, SimProcess holder, long since) {
    Daemon now = daemon;
    boolean itsDaemonIsGone = now == null || since < servedSince;
    boolean onlyReset = !holder.alive() || holder.unkillable() || itsDaemonIsGone;
    long ends = onlyReset ? hostLease() + world.plan().watchdogFire() : 0;
    return since < event + noticed * SECOND
        && world.scheduler().now() - event <= (noticed + ends + MAX_KILL_SECONDS) * SECOND;
  }

  @Nullable Daemon daemon() {
    return daemon;
  }

  /** Whether this is the node that runs here now. */
  boolean runs(Node node) {
    Daemon now = daemon;
    return now != null && now.node().equals(node);
  }

  /** Whether a daemon runs here that has joined the lockspace. */
  boolean isMember() {
    Daemon now = daemon;
    return now != null && now.operator().joined();
  }

  boolean daemonPaused() {
    Daemon now = daemon;
    return now == null || now.context().group().paused();
  }

  void log(String text) {
    world.scheduler().trace().line(world.scheduler().now(), plan.lane(), 7000, () -> text);
  }

  /**
   * The transfers that a daemon leaves in flight when it ends. The port reports all such transfers
   * of the machine, whether they are of that daemon or of a predecessor.
   */
  private record InFlight(SimDisk disk, int lane) implements SimProcess.PendingWrites {
    @Override
    public boolean mayLand() {
      return disk.hasLeft(lane);
    }

    @Override
    public void cutOff() {}
  }

  // ---- up and down ----

  void powerOn() {
    up = true;
    log("machine is up, boot " + ++boots);
    startDaemon();
  }

  private void startDaemon() {
    if (!up || daemon != null) {
      return;
    }
    if (world.scheduler().now() - aloneSince > 4L * plan.ioTimeout() * SECOND) {
      recordFault(); // no daemon has renewed the host lease for too long
    }
    starts++;
    SimProcess process = processes.start("daemon", SimProcess.SignalBehavior.COOPERATIVE);
    TaskGroup group = world.scheduler().newGroup(this + " daemon " + starts);
    SimContext context =
        new SimContext(world.scheduler(), plan.lane(), group, clock, new Dice(dice.any()));
    SimStorage storage = new SimStorage(world.disk(), context);
    process.leaves(new InFlight(world.disk(), plan.lane()));
    String boot = plan.lane() + "-" + boots;
    SimProcesses port =
        new SimProcesses(context, processes, process, boot, world.writes().of(this));
    Legacy before = legacy;
    SimWatchdog dog = new SimWatchdog(context, watchdog, world.plan().watchdog(), before != null);
    String fresh = plan.hostName().isEmpty() ? "h" + plan.lane() + "s" + starts : plan.hostName();
    String name = before == null ? fresh : before.name();
    servedSince = before == null ? world.scheduler().now() : before.servedSince();
    Optional<Resumption> left = Optional.ofNullable(before).map(Legacy::left);
    Node node =
        world
            .nodes()
            .start(world.plan(), plan, name, context, storage, port, dog, left, this::joinOptions);
    Operator operator = new Operator(this, node, context, process);
    node.journalIsFull(journalFull);
    daemon = new Daemon(name, node, context, storage, process, operator);
    log("daemon " + starts + " started as " + name);
    world.scheduler().start(group, "operator " + plan.lane(), operator::run);
    process.onEnd(() -> world.checker().processEnded(process));
    // A daemon that is itself a holder may be told to end its own process, which counts as a kill.
    process.onEnd(() -> daemonEnded(process));
  }

  private JoinOptions joinOptions() {
    return predecessor.map(JoinOptions.DEFAULT::withPredecessor).orElse(JoinOptions.DEFAULT);
  }

  private void daemonEnded(SimProcess process) {
    Daemon now = daemon;
    if (now != null && now.process() == process) {
      killDaemon();
    }
  }

  /** Kills the daemon at once. Its transfers stay in flight, and its holders keep running. */
  void killDaemon() {
    Fault away = Fault.DAEMON_AWAY;
    killDaemon(
        world.chance(dice, away, 0.3)
            ? dice.between(0, 2 * world.plan().hostDead() * SECOND)
            : dice.between(SECOND / 10, 20 * SECOND));
  }

  /** Kills the daemon, and starts its successor {@code away} nanoseconds later. */
  void killDaemon(long away) {
    Daemon gone = daemon;
    if (gone == null) {
      return;
    }
    daemon = null;
    isShuttingDown = false; // the task that would have powered the machine off is gone
    log("daemon killed");
    aloneSince = world.scheduler().now();
    Optional<Resumption> noted = gone.node().left();
    legacy =
        noted
            .filter(left -> world.plan().resumes(plan) && !left.lockspaces().isEmpty())
            .map(left -> new Legacy(left, gone.name(), servedSince))
            .orElse(null);
    gone.context().group().kill();
    world.disk().disown(gone.storage());
    world.checker().left(gone.node());
    gone.process().end();
    boolean endWithDaemon = plan.tied() || (plan.original() && !world.plan().watchdog());
    for (SimProcess process : processes.all()) {
      if (endWithDaemon || !world.checker().holdsSomething(process)) {
        process.end();
      }
    }
    if (!world.plan().watchdog()) {
      // Without a watchdog, Leasehold gives no guarantee for the guests' pending writes, so they
      // are dropped.
      world.writes().reset(this);
      noted.ifPresent(this::guard);
    }
    int boot = boots;
    world.scheduler().after(away, () -> startAfter(gone.storage(), boot));
  }

  /**
   * Simulates the guard process. It kills the holders of a dead daemon when their leases expire,
   * unless another daemon has read the journal by then.
   */
  private void guard(Resumption left) {
    if (left.lockspaces().isEmpty()) {
      return;
    }
    Duration good = left.lockspaces().getFirst().left(clock.bootNanos());
    long number = ++guards;
    int boot = boots;
    world
        .scheduler()
        .after(
            Math.max(0, clock.trueNanos(good.toNanos())),
            () -> {
              if (number == guards && boot == boots) {
                endUnsupervised();
              }
            });
  }

  private void endUnsupervised() {
    for (SimProcess process : processes.all()) {
      if (world.checker().usesOf(process).stream().anyMatch(this::isUnsupervised)) {
        log("the guard ends " + process.name());
        process.signal(9);
      }
    }
    // Leasehold gives no guarantee for the pending writes of these holders, or of holders that
    // ended earlier, so they are dropped.
    world.writes().drop(this, this::isUnsupervised);
  }

  private boolean isUnsupervised(Checker.Use use) {
    return daemon == null || use.since() < servedSince;
  }

  /** Kills the daemon. Its successor knows which member it was, but cannot resume its leases. */
  void restartWithoutJournal() {
    Daemon gone = daemon;
    if (gone != null) {
      Name name = Name.of(gone.name());
      long generation = gone.operator().generation();
      predecessor = Optional.of(Predecessor.unproven(name, generation));
      killDaemon(SECOND);
      legacy = null;
    }
  }

  /** Kills the daemon in the middle of its next journal entry. */
  void killInNote() {
    Daemon now = daemon;
    if (now != null) {
      now.node()
          .onNextJournalEntry(() -> {
            if (!world.closing()) {
              log("in the middle of a note:");
              killDaemon();
              now.context().enter();
            }
          });
    }
  }

  /** Makes the journal's disk full for {@code nanos} nanoseconds. */
  void fillJournal(long nanos, BooleanSupplier refuses) {
    long number = ++fillings;
    log("the journal's disk is full");
    journalFull = Optional.of(refuses);
    reportJournalState();
    world
        .scheduler()
        .after(
            nanos,
            () -> {
              if (number == fillings) {
                makeRoom();
              }
            });
  }

  void makeRoom() {
    if (journalFull.isPresent()) {
      log("the journal's disk has room");
      journalFull = Optional.empty();
      reportJournalState();
    }
  }

  private void reportJournalState() {
    Daemon now = daemon;
    if (now != null) {
      now.node().journalIsFull(journalFull);
    }
  }

  /**
   * Starts the next daemon. A killed process is gone only when its last transfer has ended, so this
   * may wait for that.
   */
  private void startAfter(SimStorage storage, int boot) {
    if (boot != boots) {
      return;
    }
    // A daemon that resumes copes with its predecessor's transfers, so it is started at once.
    boolean waits = legacy == null && world.disk().inFlight(storage);
    if (suspended() || waits) {
      world.scheduler().after(SECOND, () -> startAfter(storage, boot));
    } else {
      startDaemon();
    }
  }

  /**
   * Resets the machine, which then boots again. Only writes that are on their way to the disk
   * survive.
   */
  void crash(String why) {
    if (!up) {
      return;
    }
    up = false;
    isShuttingDown = false;
    legacy = null;
    predecessor =
        predecessor
            .filter(_ -> plan.isPhysical())
            .map(it -> new Predecessor(it.owner(), it.generation()));
    log("machine reset: " + why);
    world.count(why);
    Daemon gone = daemon;
    daemon = null;
    if (gone != null) {
      gone.context().group().kill();
      world.disk().disown(gone.storage());
      world.checker().left(gone.node());
    }
    world.disk().orphan(plan.lane(), ORPHANS_LAND_WITHIN);
    processes.endAll();
    world.writes().reset(this);
    if (clock.suspended()) {
      clock.resume();
    }
    watchdog.retire();
    processes = new ProcessTable(world.scheduler());
    long down = Math.max(FASTEST_BOOT, dice.around(60 * SECOND));
    world
        .scheduler()
        .after(
            down,
            () -> {
              clock = new SimClock(world.scheduler(), dice.between(5, 20), plan.driftPpm());
              watchdog = newWatchdog();
              powerOn();
            });
  }

  /** Reboots the machine cleanly: its daemon first leaves the lockspace, which stops its guests. */
  void rebootInOrder() {
    Daemon now = daemon;
    if (now != null && now.operator().joined() && !isShuttingDown) {
      isShuttingDown = true;
      now.operator().leaveAndThen(() -> world.scheduler().after(0, () -> crash("orderly reboot")));
    }
  }

  boolean isShuttingDown() {
    return isShuttingDown;
  }

  private SimWdmd newWatchdog() {
    long drift = driftAllowance();
    boolean latest = world.plan().has(Fault.LATE_WATCHDOG);
    return new SimWdmd(
        world.scheduler(),
        clock,
        world.plan().watchdogFire(),
        () ->
            1
                + drift
                + (latest
                    ? 0
                    : dice.between(0, Math.min(10, world.plan().watchdogFire() / 2) * SECOND)),
        () -> crash("watchdog"));
  }

  /**
   * How many nanoseconds earlier the watchdog fires to make up for clock drift, for which the
   * inequality of docs/spec/algorithms.md 1.3 has no room.
   */
  private long driftAllowance() {
    if (!world.plan().has(Fault.DRIFT)) {
      return 0;
    }
    return world.plan().hostDead() * 1_200_000L;
  }

  /**
   * What the previous daemon has left; null if there is nothing, or the current daemon has resumed
   * it.
   */
  @Nullable Legacy legacy() {
    return legacy;
  }

  /**
   * Records that the daemon has resumed its predecessor's state, or has failed to.
   *
   * @param inTime whether the daemon now supervises the holders from before the restart
   */
  void tookOver(boolean inTime) {
    legacy = null;
    servedSince = inTime ? servedSince : world.scheduler().now();
  }

  // ---- pauses and suspension ----

  void pauseDaemon(long nanos) {
    Daemon now = daemon;
    if (now == null || now.context().group().paused() || suspended() || plan.original()) {
      // sanlock is never paused, because afterwards it trusts what it read before the pause
      // (docs/internals/simulator.md).
      return;
    }
    recordFault();
    log("daemon paused for " + nanos / 1_000_000 + " ms");
    now.context().group().pause();
    long number = ++pauses;
    world
        .scheduler()
        .after(
            nanos,
            () -> {
              if (number == pauses && !suspended()) {
                unpause();
              }
            });
  }

  void unpause() {
    Daemon now = daemon;
    pauses++;
    if (now != null && now.context().group().paused()) {
      recordFault();
      log("daemon continues");
      now.context().group().resume();
    }
  }

  void suspend(long nanos) {
    if (!up || suspended() || plan.original()) {
      return;
    }
    log("machine suspended for " + nanos / 1_000_000 + " ms");
    clock.suspend();
    clockMissed = false;
    Daemon now = daemon;
    if (now != null) {
      now.context().group().pause();
    }
    sleep(nanos);
  }

  /**
   * Saves the machine as a hypervisor would, so that none of its clocks counts the time until it is
   * restored.
   */
  void save(long nanos) {
    if (!up || suspended() || plan.original()) {
      return;
    }
    log("virtual machine saved for " + nanos / 1_000_000 + " ms");
    clock.save();
    clockMissed = true;
    Daemon now = daemon;
    if (now != null) {
      now.context().group().stopTime();
    }
    sleep(nanos);
  }

  private void sleep(long nanos) {
    long number = ++suspensions;
    SimClock asleep = clock;
    world
        .scheduler()
        .after(
            nanos,
            () -> {
              if (number == suspensions && asleep == clock) {
                wake();
              }
            });
  }

  void wake() {
    suspensions++;
    if (!up || !suspended()) {
      return;
    }
    log("machine wakes");
    clock.resume();
    recordFault();
    lastWake = world.scheduler().now();
    watchdog.resume();
    unpause();
  }

  // ---- guests that are stopped ----

  /** Records that something has happened to this machine that may justify stopping its guests. */
  void recordFault() {
    lastFault = world.scheduler().now();
  }

  /**
   * Whether nothing was wrong with this host, or its storage, for so long that there is no reason
   * to stop a guest.
   */
  boolean healthy() {
    long since = Math.max(lastFault, world.disk().lastFault(plan.lane()));
    long quiet = 10L * plan.ioTimeout() + plan.grace() + 10;
    return up
        && !suspended()
        && world.disk().mounted(plan.lane())
        && world.scheduler().now() - since > quiet * SECOND;
  }

  // ---- the path to the storage ----

  void losePath(DiskFaults.Outage outage, long nanos) {
    recordFault();
    log("path to the storage lost: " + outage);
    world.disk().takeDown(plan.lane(), outage);
    world.scheduler().after(nanos, this::regainPath);
  }

  void regainPath() {
    if (world.disk().pathDown(plan.lane())) {
      recordFault();
      log("path to the storage is back");
      world.disk().bringUp(plan.lane());
      world.writes().pathIsBack(this);
    }
  }

  /**
   * Unmounts the lease directory for {@code nanos} nanoseconds. Meanwhile its paths lead to a local
   * directory.
   */
  void loseMount(long nanos) {
    recordFault();
    log("the lease directory is not mounted");
    world.disk().mounted(plan.lane(), false);
    world.scheduler().after(nanos, this::mount);
  }

  void mount() {
    if (world.disk().mounted(plan.lane(), true)) {
      recordFault();
      log("the lease directory is mounted again");
    }
  }

  void loseDataPath(long nanos) {
    log("path to the guests' disks lost");
    world.writes().losePath(this);
    world.scheduler().after(nanos, this::regainDataPath);
  }

  void regainDataPath() {
    world.writes().regainPath(this);
  }

  @Override
  public String toString() {
    return (plan.original() ? "C host " : "host ") + plan.lane();
  }
}
