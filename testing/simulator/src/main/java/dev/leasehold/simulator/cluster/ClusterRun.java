// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.OutageTerms;
import dev.leasehold.simulator.disk.SimFile;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Dice;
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
 * One run of one seed: a time in which things go wrong, a time in which they are mended, and the
 * question whether everything works again.
 */
public final class ClusterRun {

  private static final long SECOND = 1_000_000_000L;

  private ClusterRun() {}

  /**
   * What to run.
   *
   * @param seed decides everything else
   * @param hosts machines, 1 to 20
   * @param busySeconds how long things go wrong
   * @param faults allowed ones
   * @param every whether there are all of those, not just those that the seed picks
   * @param ioTimeout N in seconds; 0 for what the seed picks
   * @param eventBudget to stop after so many events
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

    /** What the seed picks of all faults, three hosts, twenty minutes. */
    public static Order of(long seed) {
      return new Order(seed, 3, 1200, EnumSet.allOf(Fault.class), false, 0, Long.MAX_VALUE, false);
    }

    /** The allowed faults that the seed picks. */
    public Set<Fault> picked() {
      return ClusterPlan.pick(this, Dice.named(seed, "plan")).keySet();
    }

    /** The same with other faults allowed. */
    public Order withFaults(Set<Fault> allowed) {
      return new Order(seed, hosts, busySeconds, allowed, every, ioTimeout, eventBudget, recording);
    }

    /** The same with all of the allowed faults, whatever the seed picks. */
    public Order withEveryFault() {
      return new Order(seed, hosts, busySeconds, faults, true, ioTimeout, eventBudget, recording);
    }

    /** The same with a cluster of another size, for another time. */
    public Order withSize(int machines, long seconds) {
      return new Order(seed, machines, seconds, faults, every, ioTimeout, eventBudget, recording);
    }

    /** The same with an io timeout. */
    public Order withIoTimeout(int seconds) {
      return new Order(seed, hosts, busySeconds, faults, every, seconds, eventBudget, recording);
    }

    /** The same with another seed. */
    public Order withSeed(long other) {
      return new Order(other, hosts, busySeconds, faults, every, ioTimeout, eventBudget, recording);
    }

    /** The same, ended after so many events, with the timeline kept. */
    public Order recorded(long events) {
      return new Order(seed, hosts, busySeconds, faults, every, ioTimeout, events, true);
    }
  }

  /**
   * What came of it.
   *
   * @param hash of the event log
   * @param violation if an invariant did not hold
   * @param events of the run
   * @param switches of tasks
   * @param nanos simulated
   * @param grants leases granted
   * @param lateWrites that landed after their issuer had given up
   * @param excused overlaps with a holder whose machine had been suspended
   * @param stoppedForNothing guests that were stopped although nothing was wrong with their host
   * @param faults that the seed picked, with their rates
   * @param counts what went wrong how often
   * @param refusals by code
   * @param lines the timeline, if kept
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
      long stoppedForNothing,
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
    if (needsMending(plan, nemesis)) {
      Administrator.mend(world);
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
      scheduler.fail("liveness", "an acquisition does not end");
    }
  }

  /**
   * Whether leases may be lost until an administrator steps in: if a sector was damaged, or if two
   * machines wrote to one host's record, since the older one's late write can set its generation
   * back (docs/internals/simulator.md).
   */
  private static boolean needsMending(ClusterPlan plan, Nemesis nemesis) {
    return nemesis.damaged() || plan.twinIds();
  }

  /**
   * Lets the cluster come to rest. With outage terms the longest time for that is most of a run, so
   * there it is enough that all machines have been members for a while.
   *
   * @return false if the run has ended meanwhile
   */
  private static boolean settle(World world, Order order) {
    ClusterPlan plan = world.plan();
    Scheduler scheduler = world.scheduler();
    long latest = scheduler.now() + longestSettling(plan) * SECOND;
    long step = plan.statesTerms() ? 10 * SECOND : latest;
    // A host id that nobody has taken again counts as dead only after its long time.
    long rest =
        plan.hostDead() + 4L * plan.longestTimeout() + (plan.autoIds() ? plan.tolerance() : 0);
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

  /** Whether a join has left its record, whose leases count as good for the longest time. */
  private static boolean hasClaim(World world) {
    SimFile area = world.disk().find(Node.AREA).orElseThrow();
    // Hosts that look for a host id take the lowest one that is free.
    return IntStream.range(0, 4 * world.machines().size())
        .mapToObj(sector -> LeaderRecord.decode(MemorySegment.ofArray(area.sector(sector)), 0))
        .anyMatch(record -> record.isClaim() && !record.isFree());
  }

  /** Long enough for every reset, reboot, join and death that is under way. */
  private static long longestSettling(ClusterPlan plan) {
    // A host that looks for a host id may wait for one claim after the other, and lose each race.
    long claims = plan.autoIds() ? plan.hosts().size() : 1;
    long forClaims = plan.statesTerms() ? claims * (OutageTerms.LONGEST + 2 * plan.hostDead()) : 0;
    return forClaims
        + 3 * plan.hostDead()
        + 2 * plan.tolerance()
        + 20L * plan.longestTimeout()
        + 700;
  }

  private static void endGuests(World world) {
    for (Machine machine : world.machines()) {
      // The original never retries a release that failed (algorithms.md 8, item 12).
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
        world.checker().stoppedForNothing(),
        Map.copyOf(world.plan().faults()),
        counts,
        new TreeMap<>(world.refusals()),
        trace.lines());
  }
}
