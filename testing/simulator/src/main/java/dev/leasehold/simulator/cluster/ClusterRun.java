// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.OutageTerms;
import dev.leasehold.simulator.disk.SimFile;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.Trace;
import dev.leasehold.simulator.kernel.Violation;
import dev.leasehold.simulator.node.Node;
import java.lang.foreign.MemorySegment;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * One run of one seed. It injects faults for a while, ends and repairs them, and then checks that
 * every host can acquire every lease again.
 */
public final class ClusterRun {

  private static final long SECOND = 1_000_000_000L;

  private ClusterRun() {}

  /**
   * The parameters of one run.
   *
   * @param seed the seed, which decides everything else
   * @param hosts the number of machines, 1 to 20
   * @param busySeconds how long faults are injected
   * @param faults the allowed faults
   * @param every whether the run has all allowed faults, and not only those that the seed picks
   * @param ioTimeout the io timeout (N) in seconds; 0 lets the seed pick it
   * @param eventBudget the number of events after which the run stops
   * @param recording whether to keep the timeline
   */
  public record Order(
      long seed,
      int hosts,
      long busySeconds,
      Set<Fault> faults,
      boolean every,
      int ioTimeout,
      long eventBudget,
      boolean recording) {

    /** Copies the set. */
    public Order {
      faults = Set.copyOf(faults);
    }

    /**
     * Returns an order for three hosts and twenty minutes, in which the seed picks from all faults.
     */
    public static Order of(long seed) {
      return new Order(seed, 3, 1200, EnumSet.allOf(Fault.class), false, 0, Long.MAX_VALUE, false);
    }

    /** The allowed faults that the seed picks. */
    public Set<Fault> picked() {
      return ClusterPlan.pick(this, Dice.named(seed, "plan")).keySet();
    }

    /** Returns a copy with other allowed faults. */
    public Order withFaults(Set<Fault> allowed) {
      return new Order(seed, hosts, busySeconds, allowed, every, ioTimeout, eventBudget, recording);
    }

    /** Returns a copy that has all allowed faults, whatever the seed picks. */
    public Order withEveryFault() {
      return new Order(seed, hosts, busySeconds, faults, true, ioTimeout, eventBudget, recording);
    }

    /** Returns a copy with another number of machines and another duration of the faults. */
    public Order withSize(int machines, long seconds) {
      return new Order(seed, machines, seconds, faults, every, ioTimeout, eventBudget, recording);
    }

    /** Returns a copy with a fixed io timeout. */
    public Order withIoTimeout(int seconds) {
      return new Order(seed, hosts, busySeconds, faults, every, seconds, eventBudget, recording);
    }

    /** Returns a copy with another seed. */
    public Order withSeed(long other) {
      return new Order(other, hosts, busySeconds, faults, every, ioTimeout, eventBudget, recording);
    }

    /** Returns a copy that keeps the timeline, and stops after {@code events} events. */
    public Order recorded(long events) {
      return new Order(seed, hosts, busySeconds, faults, every, ioTimeout, events, true);
    }
  }

  /**
   * The outcome of one run.
   *
   * @param hash the hash of the event log
   * @param violation the invariant that did not hold; empty if all held
   * @param events the number of events
   * @param switches the number of switches between tasks
   * @param nanos the simulated duration
   * @param grants the number of leases that were granted
   * @param lateWrites the number of writes that landed after their issuer had given up waiting
   * @param excused the number of overlaps with a holder that could not have been stopped yet, for
   *     example because its whole machine was suspended
   * @param stoppedNeedlessly the number of guests that were stopped although their host was healthy
   * @param faults the faults that the seed picked, with their rates
   * @param counts how often each fault and each notable event occurred
   * @param refusals the number of refusals by result code
   * @param lines the timeline; empty unless it was recorded
   */
  public record Result(
      Order order,
      long hash,
      Optional<Violation> violation,
      long events,
      long switches,
      long nanos,
      long grants,
      long lateWrites,
      long excused,
      long stoppedNeedlessly,
      Map<Fault, Double> faults,
      Map<String, Long> counts,
      Map<Integer, Long> refusals,
      List<Trace.Line> lines) {}

  /** Runs one seed. */
  public static Result run(Order order) {
    ClusterPlan plan = ClusterPlan.draw(order);
    Trace trace = new Trace(order.recording());
    World world = new World(plan, trace);
    try {
      play(world, order);
      return result(world, order, trace);
    } finally {
      world.close();
    }
  }

  private static void play(World world, Order order) {
    ClusterPlan plan = world.plan();
    Scheduler scheduler = world.scheduler();
    Nemesis nemesis = new Nemesis(world);
    for (Machine machine : world.machines()) {
      scheduler.after(
          machine.dice().between(0, 30 * SECOND) + plan.startsLate(machine.plan().lane()),
          machine::powerOn);
    }
    nemesis.start();
    if (scheduler.run(plan.busySeconds() * SECOND, order.eventBudget()) != Scheduler.End.TIME) {
      return;
    }
    world.close(true);
    nemesis.stop();
    endGuests(world);
    if (needsRepair(plan, nemesis)) {
      Administrator.repair(world);
    }
    if (!settle(world, order)) {
      return;
    }
    long settled = scheduler.now();
    Administrator.removeLeftovers(world);
    Prober prober = new Prober(world);
    scheduler.after(0, prober::start);
    long late = settled + 10L * plan.hosts().size() * plan.resources() * plan.hostDead() * SECOND;
    while (!prober.done() && scheduler.now() < late) {
      if (scheduler.run(scheduler.now() + 10 * SECOND, order.eventBudget()) != Scheduler.End.TIME) {
        return;
      }
    }
    if (!prober.done()) {
      scheduler.fail(Invariant.LIVENESS, "an acquisition does not end");
    }
  }

  /**
   * Whether leases may be lost until an administrator steps in: if a sector was damaged, or if two
   * machines wrote to one host's record, since a late write of the earlier machine can set the
   * record's generation back (docs/internals/simulator.md).
   */
  private static boolean needsRepair(ClusterPlan plan, Nemesis nemesis) {
    return nemesis.damaged() || plan.twinIds();
  }

  /**
   * Runs the cluster without faults until it is stable. With outage terms the worst case would take
   * most of the run, so there it is enough that all machines have been members for a while.
   *
   * @return false if the run has ended meanwhile
   */
  private static boolean settle(World world, Order order) {
    ClusterPlan plan = world.plan();
    Scheduler scheduler = world.scheduler();
    long latest = scheduler.now() + maxSettlingTime(plan) * SECOND;
    long step = plan.statesTerms() ? 10 * SECOND : latest;
    // An abandoned host id counts as dead only after the outage tolerance has passed too.
    long rest = plan.hostDead() + 4L * plan.maxTimeout() + (plan.autoIds() ? plan.tolerance() : 0);
    long restingSince = scheduler.now();
    while (scheduler.now() < Math.min(latest, restingSince + rest * SECOND)) {
      long until = Math.min(latest, scheduler.now() + step);
      if (scheduler.run(until, order.eventBudget()) != Scheduler.End.TIME) {
        return false;
      }
      if (!world.machines().stream().allMatch(Machine::isMember) || hasClaim(world)) {
        restingSince = scheduler.now();
      }
    }
    return true;
  }

  /**
   * Whether an unfinished join has left its claim in the lockspace. A claim takes the longest time
   * to count as dead.
   */
  private static boolean hasClaim(World world) {
    SimFile area = world.disk().find(Node.AREA).orElseThrow();
    // Hosts with automatic ids take the lowest free id, so the first sectors are enough.
    return IntStream.range(0, 4 * world.machines().size())
        .mapToObj(sector -> LeaderRecord.decode(MemorySegment.ofArray(area.sector(sector)), 0))
        .anyMatch(record -> record.isClaim() && !record.isFree());
  }

  /**
   * The seconds that suffice for every reset, reboot and join to finish, and for every dead host to
   * expire.
   */
  private static long maxSettlingTime(ClusterPlan plan) {
    // A host with an automatic id may wait for one claim after the other, and lose each race.
    long claims = plan.autoIds() ? plan.hosts().size() : 1;
    long forClaims =
        plan.statesTerms() ? claims * (OutageTerms.MAX_SECONDS + 2 * plan.hostDead()) : 0;
    return forClaims + 3 * plan.hostDead() + 2 * plan.tolerance() + 20L * plan.maxTimeout() + 700;
  }

  private static void endGuests(World world) {
    for (Machine machine : world.machines()) {
      // sanlock never retries a release that failed (docs/spec/algorithms.md 8, item 12).
      boolean reset = machine.plan().original();
      for (SimProcess process : machine.processes().all()) {
        if (!process.name().equals("daemon")) {
          process.signal(9);
          reset |= process.unkillable();
        }
      }
      if (reset) {
        machine.crash("administrator");
      }
    }
  }

  private static Result result(World world, Order order, Trace trace) {
    Map<String, Long> counts = new TreeMap<>(world.counts());
    if (world.checker().takeovers() > 0) {
      counts.put("TAKEOVER", world.checker().takeovers());
    }
    return new Result(
        order,
        trace.hash(),
        world.scheduler().violation(),
        world.scheduler().events(),
        world.scheduler().switches(),
        world.scheduler().now(),
        world.checker().grants(),
        world.disk().lateLandings(),
        world.checker().excused(),
        world.checker().stoppedNeedlessly(),
        Map.copyOf(world.plan().faults()),
        counts,
        new TreeMap<>(world.refusals()),
        trace.lines());
  }
}
