// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.ondisk.LeaseFormat;
import dev.leasehold.simulator.kernel.Dice;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/**
 * Everything that a seed decides about a cluster before it starts.
 *
 * @param seed the seed of the run
 * @param unit the sector size in bytes
 * @param watchdogFire the watchdog timeout (W) in seconds
 * @param watchdog whether the machines have watchdogs
 * @param hosts the configuration of each machine
 * @param resources the number of leases
 * @param numHosts the num_hosts of the leases that exist from the start; 0 for the maximum
 * @param preformatted how many leases exist from the start
 * @param busySeconds how long faults are injected
 * @param pace the mean pause of a host between two commands, in seconds
 * @param faults the faults of the run with their rates, where 1 is typical
 * @param autoIds whether hosts choose a host id at each join
 */
record ClusterPlan(
    long seed,
    int unit,
    int watchdogFire,
    boolean watchdog,
    List<HostPlan> hosts,
    int resources,
    int numHosts,
    int preformatted,
    long busySeconds,
    int pace,
    Map<Fault, Double> faults,
    boolean autoIds) {

  /** The host id of the machine for which the leases have no room at first. */
  private static final long HIGH_HOST_ID = 12;

  private static final int SMALL_HOST_CAPACITY = 8;

  private static final List<Integer> TIMEOUTS = List.of(1, 1, 2, 5, 10, 10, 20);
  private static final List<Integer> FIRES = List.of(60, 60, 30, 10);

  /**
   * The faults that only a watchdog can make harmless (safety rule 3 of docs/internals/design.md).
   */
  private static final Set<Fault> NEED_WATCHDOG =
      EnumSet.of(Fault.DAEMON_PAUSE, Fault.UNKILLABLE_GUEST, Fault.SUSPEND, Fault.VM_SAVE);

  private static final Set<Fault> NOT_WITH_ORIGINALS =
      EnumSet.of(
          Fault.DAEMON_AWAY,
          Fault.WRITES_HANG,
          Fault.MOUNT_LOSS,
          Fault.JOURNAL_TORN,
          Fault.JOURNAL_FULL);

  /**
   * The faults that have an effect only if hosts publish outage terms
   * (docs/internals/outage-design.md).
   */
  private static final Set<Fault> NEED_TERMS =
      EnumSet.range(Fault.RESTART_IN_OUTAGE, Fault.FORMAT_CHANGE);

  private static final Set<Fault> OF_NETWORK =
      EnumSet.of(Fault.NETWORK_FAULTS, Fault.PARTITION, Fault.MISSING_KEY);

  /** Whether the lockspace begins in Leasehold's format, and its hosts publish outage terms. */
  boolean statesTerms() {
    return has(Fault.OUTAGE_TERMS) || has(Fault.COMMON_OUTAGE);
  }

  /**
   * The longest outage that the hosts are to survive, in seconds; 0 if they publish no outage
   * terms.
   */
  long tolerance() {
    return statesTerms() ? Math.max(2 * hostDead(), isolation() + Math.min(isolation(), 130)) : 0;
  }

  /** The seconds for which the switch may be off; 0 without {@link Fault#LONG_ISOLATION}. */
  long isolation() {
    return has(Fault.LONG_ISOLATION)
        ? hostDead() * (1 + Dice.named(seed, "isolation").below(4))
        : 0;
  }

  /** The num_hosts to which guests raise a lease when they acquire it; 0 if they never do. */
  int raisedRoom() {
    return has(Fault.RAISED_NUM_HOSTS) ? 16 : 0;
  }

  /** The on-disk format of the lockspace and the leases. */
  LeaseFormat format() {
    if (has(Fault.COMPARE_AND_WRITE)) {
      return LeaseFormat.COMPARE_AND_WRITE;
    }
    return has(Fault.NEW_FORMAT) ? LeaseFormat.SANLOCK_5 : LeaseFormat.SANLOCK_3;
  }

  /** Whether two machines have one host id by mistake. */
  boolean twinIds() {
    return !autoIds && hosts.stream().anyMatch(HostPlan::twin);
  }

  boolean has(Fault fault) {
    return faults.containsKey(fault);
  }

  double rate(Fault fault) {
    return faults.getOrDefault(fault, 0.0);
  }

  /** How many nanoseconds the first boot of a machine is delayed. */
  long startsLate(int lane) {
    Dice dice = Dice.named(seed, "late start " + lane);
    boolean late = has(Fault.LATE_START) && lane > 1 && dice.chance(0.6);
    return late ? dice.between(0, busySeconds * 800_000_000L) : 0;
  }

  /** Whether a daemon of this machine resumes the leases of its killed predecessor. */
  boolean resumes(HostPlan host) {
    return !host.original()
        && !host.tied()
        && (!has(Fault.JOURNAL_LOST) || Dice.named(seed, "resumes " + host.lane()).chance(0.7));
  }

  int maxTimeout() {
    return hosts.stream().mapToInt(HostPlan::ioTimeout).max().orElse(1);
  }

  int minTimeout() {
    return hosts.stream().mapToInt(HostPlan::ioTimeout).min().orElse(1);
  }

  /**
   * The seconds after which the host with the longest io timeout counts as dead: 8 io timeouts plus
   * the watchdog timeout.
   */
  long hostDead() {
    return 8L * maxTimeout() + watchdogFire;
  }

  /** The faults that the seed picks, with their rates. Some of them may exclude each other. */
  static Map<Fault, Double> pick(ClusterRun.Order order, Dice dice) {
    long seed = order.seed();
    Map<Fault, Double> faults = new EnumMap<>(Fault.class);
    for (Fault fault : Fault.values()) {
      // Random numbers are drawn for every fault, so that removing one fault leaves the others
      // unchanged. Faults that were added later have their own random stream, so that older seeds
      // keep their meaning.
      boolean later = fault.compareTo(Fault.CLEANUP) >= 0;
      String name = fault.name().toLowerCase(Locale.ROOT);
      Dice own = later ? Dice.named(seed, name + " plan") : dice;
      double rate = Math.pow(4, 2 * own.unit() - 1);
      boolean picked = own.chance(chance(fault));
      if ((picked || order.every()) && order.faults().contains(fault)) {
        faults.put(fault, rate);
      }
    }
    return faults;
  }

  static ClusterPlan draw(ClusterRun.Order order) {
    long seed = order.seed();
    int hostCount = order.hosts();
    Dice dice = Dice.named(seed, "plan");
    Map<Fault, Double> faults = pick(order, dice);
    if (faults.containsKey(Fault.C_HOSTS)) {
      // sanlock creates no lease files, so a cleanup would soon leave none
      // (docs/internals/simulator.md).
      faults.remove(Fault.CLEANUP);
      faults.remove(Fault.NEW_FORMAT); // the modelled sanlock cannot read this format
      faults.remove(Fault.COMPARE_AND_WRITE);
      // sanlock is not safe if a late write lowers num_hosts again (docs/internals/safety.md).
      faults.remove(Fault.RAISED_NUM_HOSTS);
      // sanlock is not safe against late writes of dead daemons either: they set a leader record
      // back, and sanlock then grants one lver twice (docs/internals/simulator.md).
      faults.keySet().removeAll(NOT_WITH_ORIGINALS);
      faults.remove(Fault.OUTAGE_TERMS); // sanlock refuses Leasehold's format
      faults.remove(Fault.COMMON_OUTAGE);
    }
    if (!faults.containsKey(Fault.OUTAGE_TERMS) && !faults.containsKey(Fault.COMMON_OUTAGE)) {
      boolean hasNetwork = faults.containsKey(Fault.SPLIT_WATCH);
      faults
          .keySet()
          .removeIf(it -> NEED_TERMS.contains(it) && !(hasNetwork && OF_NETWORK.contains(it)));
    }
    boolean watchdog = dice.chance(0.7);
    if (!watchdog) {
      faults.keySet().removeAll(NEED_WATCHDOG);
    }
    int unit = dice.chance(0.75) ? 512 : 4096;
    int drawnFire = dice.pick(FIRES);
    boolean originals = faults.containsKey(Fault.C_HOSTS);
    int fire = originals ? 60 : drawnFire;
    int drawn = dice.pick(TIMEOUTS);
    int timeout = order.ioTimeout() == 0 ? drawn : order.ioTimeout();
    List<HostPlan> hosts = new ArrayList<>();
    Twins twins = Twins.draw(seed, faults);
    for (int lane = 1; lane <= hostCount; lane++) {
      hosts.add(host(dice, lane, timeout, fire, faults, twins));
    }
    int resources = 1 + dice.below(3);
    boolean autoIds =
        Dice.named(seed, "auto").chance(0.15)
            && !originals
            && hosts.stream().allMatch(host -> host.ioTimeout() == hosts.getFirst().ioTimeout());
    int drawnRoom = dice.chance(0.2) ? 0 : hostCount + dice.below(6);
    boolean raised = faults.containsKey(Fault.RAISED_NUM_HOSTS) && !autoIds && hostCount > 2;
    if (raised) {
      HostPlan last = hosts.removeLast();
      hosts.add(last.withId(HIGH_HOST_ID));
    } else {
      faults.remove(Fault.RAISED_NUM_HOSTS);
    }
    int ownRoom = raised ? Math.min(SMALL_HOST_CAPACITY, hostCount) : drawnRoom;
    int numHosts = autoIds ? hostCount + 1 + (int) Math.floorMod(seed, 5L) : ownRoom;
    int preformatted = faults.containsKey(Fault.C_HOSTS) ? resources : dice.below(resources + 1);
    int pace = 1 + (int) dice.around(4 + timeout);
    return new ClusterPlan(
        seed,
        unit,
        fire,
        watchdog,
        hosts,
        resources,
        numHosts,
        preformatted,
        order.busySeconds(),
        pace,
        faults,
        autoIds);
  }

  /**
   * The host id or name that the first two machines share by mistake.
   *
   * @param ioTimeout the io timeout of both machines if they share a host id. It must be equal,
   *     because a late write of one machine can hide the other's record, and with it the other's io
   *     timeout (docs/internals/simulator.md)
   */
  private record Twins(boolean sameId, boolean sameName, int ioTimeout) {

    static Twins draw(long seed, Map<Fault, Double> faults) {
      Dice dice = Dice.named(seed, "twins");
      boolean sameName = faults.containsKey(Fault.TWIN_NAME);
      boolean sameId = faults.containsKey(Fault.TWIN_ID) || (sameName && dice.chance(0.7));
      return new Twins(sameId, sameName, dice.pick(TIMEOUTS));
    }
  }

  private static HostPlan host(
      Dice dice, int lane, int timeout, int fire, Map<Fault, Double> faults, Twins twins) {
    long ppm = dice.between(-500, 501);
    int ownTimeout = dice.pick(TIMEOUTS);
    boolean original = dice.chance(0.4);
    boolean tied = dice.chance(0.3);
    boolean connections = dice.chance(0.3);
    boolean killPath = dice.chance(0.3);
    boolean fixedName = dice.chance(0.3);
    boolean isTwin = twins.sameId() && lane <= 2;
    boolean sameName = twins.sameName() && lane <= 2;
    String name = fixedName && !original ? "host" + lane : "";
    return new HostPlan(
        lane,
        isTwin ? 1 : lane,
        sameName ? HostPlan.TWIN_NAME : name,
        original && faults.containsKey(Fault.C_HOSTS) && !sameName,
        mixedTimeout(faults, timeout, isTwin ? twins.ioTimeout() : ownTimeout),
        dice.below(Math.min(40, fire - 5) + 1),
        faults.containsKey(Fault.DRIFT) ? ppm : 0,
        tied,
        connections,
        killPath,
        isTwin);
  }

  private static int mixedTimeout(Map<Fault, Double> faults, int common, int own) {
    if (!faults.containsKey(Fault.MIXED_TIMEOUTS)) {
      return common;
    }
    // sanlock judges sharers by its last renewal read. If its own lease stays valid for longer than
    // another host needs to count as dead, it clears live sharers (docs/internals/simulator.md).
    boolean originals = faults.containsKey(Fault.C_HOSTS);
    return originals ? (own > 5 ? 10 : 5) : own;
  }

  private static double chance(Fault fault) {
    return switch (fault) {
      case VM_SAVE, RAISED_NUM_HOSTS, NEW_FORMAT, FENCED, COMPARE_AND_WRITE -> 0.3;
      case TWIN_ID, TWIN_NAME, OUTAGE_TERMS, COMMON_OUTAGE -> 0.1;
      case FORMAT_CHANGE -> 0.2;
      case SPLIT_WATCH, LONG_ISOLATION, TOLERANCE_CHANGE, HANDOVER -> 0;
      case GARBAGE, STALE_SECTOR -> 0.1;
      case C_HOSTS, MIXED_TIMEOUTS -> 0.25;
      case STORAGE_LOSS, UNKILLABLE_GUEST, SUSPEND -> 0.3;
      default -> 0.5;
    };
  }
}
