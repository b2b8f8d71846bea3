// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimFile;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.node.Node;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Injects the faults of the run's plan. */
final class Nemesis {

  private static final long SECOND = 1_000_000_000L;

  private final World world;
  private final ClusterPlan plan;
  private final Map<Fault, Dice> dice = new EnumMap<>(Fault.class);
  private final Map<Integer, byte[]> earlier = new HashMap<>();
  private final CommonOutage commonOutage;
  private boolean stopped;
  private boolean damaged;

  Nemesis(World world) {
    this.world = world;
    this.plan = world.plan();
    for (Fault fault : Fault.values()) {
      dice.put(fault, Dice.named(plan.seed(), fault.name()));
    }
    this.commonOutage = new CommonOutage(world, dice(Fault.COMMON_OUTAGE));
  }

  void start() {
    world
        .faults()
        .rates(
            new DiskFaults.Rates(
                0.02 * plan.rate(Fault.SLOW_IO),
                0.004 * plan.rate(Fault.FAILED_IO),
                0.006 * plan.rate(Fault.LATE_IO),
                0.002 * plan.rate(Fault.STUCK_IO),
                0.3,
                0.4));
    Dice late = dice(Fault.LATE_IO);
    world.faults().latestLanding(SECOND + late.around(plan.hostDead() * SECOND / 2));
    world.faults().typicalLatency(late.chance(0.8) ? 1_500_000 : 60_000_000);
    for (Fault fault : Fault.values()) {
      if (fault.episode() && plan.has(fault)) {
        next(fault);
      }
    }
  }

  /** Ends all faults. Damaged sectors stay damaged. */
  void stop() {
    stopped = true;
    world.faults().rates(DiskFaults.Rates.HEALTHY);
    world.faults().typicalLatency(1_500_000);
    for (Machine machine : world.machines()) {
      machine.regainPath();
      machine.regainDataPath();
      machine.wake();
      machine.unpause();
      machine.makeRoom();
      machine.mount();
    }
    world.witnesses().repair();
    world.disk().unblockTransfers();
  }

  /**
   * Whether a sector was damaged. Some leases may then be unusable until the {@link Administrator}
   * repairs them.
   */
  boolean damaged() {
    return damaged;
  }

  private Dice dice(Fault fault) {
    Dice found = dice.get(fault);
    if (found == null) {
      throw new IllegalStateException("no dice for " + fault);
    }
    return found;
  }

  private void next(Fault fault) {
    long mean = ((long) (meanGap(fault) / plan.rate(fault))) * SECOND;
    world
        .scheduler()
        .after(
            dice(fault).around(mean),
            () -> {
              if (!stopped) {
                world.count(fault.name());
                inject(fault, dice(fault));
                next(fault);
              }
            });
  }

  /** The mean time in seconds between two injections of a fault, at rate 1. */
  private long meanGap(Fault fault) {
    return switch (fault) {
      case GUEST_KILL -> 40;
      case PATH_LOSS, DATA_PATH_LOSS, DAEMON_PAUSE, WRITES_HANG -> 150 + plan.hostDead();
      case CLOCK_JUMP, REQUEST, LEAVE, PARTITION, COMMON_OUTAGE -> 100;
      case STORAGE_LOSS, GARBAGE, STALE_SECTOR -> 4 * plan.hostDead();
      default -> 150 + 2 * plan.hostDead();
    };
  }

  private void inject(Fault fault, Dice d) {
    Machine machine = d.pick(world.machines());
    switch (fault) {
      case PATH_LOSS -> machine.losePath(outage(d), randomDuration(d));
      case WRITES_HANG -> {
        if (d.chance(0.5)) {
          killDaemon(machine);
        }
        machine.losePath(DiskFaults.Outage.WRITES_HANG, randomDuration(d));
      }
      case MOUNT_LOSS -> machine.loseMount(randomDuration(d));
      case DATA_PATH_LOSS -> machine.loseDataPath(randomDuration(d));
      case STORAGE_LOSS -> {
        DiskFaults.Outage outage = outage(d);
        long nanos = randomDuration(d);
        world.machines().forEach(each -> each.losePath(outage, nanos + d.between(0, SECOND)));
      }
      case CRASH -> machine.crash("crash");
      case DAEMON_KILL -> killDaemon(machine);
      case DAEMON_PAUSE -> machine.pauseDaemon(randomDuration(d));
      case SUSPEND -> machine.suspend(randomDuration(d));
      case VM_SAVE -> machine.save(randomDuration(d));
      case GUEST_KILL -> killSomeGuest(machine, d);
      case CLOCK_JUMP -> machine.clock().jumpWallClock(d.between(-100_000, 100_000));
      case JOURNAL_FULL -> machine.fillJournal(randomDuration(d), () -> d.chance(0.7));
      case JOURNAL_TORN -> machine.killInNote();
      case FENCED -> fence(machine, d);
      case COMMON_OUTAGE -> commonOutage.inject();
      case TOLERANCE_CHANGE -> world.witnesses().changeTolerances();
      case PARTITION -> world.witnesses().cut(machine, d.pick(world.machines()), randomDuration(d));
      case MISSING_KEY -> world.witnesses().bringOrLoseKey(machine);
      case ANNOUNCEMENT -> world.witnesses().announce(!world.witnesses().isAnnounced());
      case FORMAT_CHANGE -> world.witnesses().changeFormat();
      case GARBAGE -> garbage(d);
      case STALE_SECTOR -> stale(d);
      default -> {}
    }
  }

  private static DiskFaults.Outage outage(Dice d) {
    return d.chance(0.7) ? DiskFaults.Outage.HANGS : DiskFaults.Outage.FAILS;
  }

  /**
   * Chooses a random duration for a fault, in nanoseconds, from half a second to longer than any
   * timeout, and often close to a timeout.
   */
  private long randomDuration(Dice d) {
    int n = plan.maxTimeout();
    long seconds =
        switch (d.below(6)) {
          case 0 -> 1;
          case 1 -> n;
          case 2 -> 2L * n;
          case 3 -> 8L * n;
          case 4 -> plan.hostDead();
          default -> 2 * plan.hostDead() + (plan.statesTerms() ? d.below(2) * plan.tolerance() : 0);
        };
    return d.between(seconds * SECOND / 2, seconds * SECOND * 5 / 4);
  }

  /** Kills a machine's daemon, unless the machine is suspended. */
  static void killDaemon(Machine machine) {
    if (!machine.suspended()) {
      machine.killDaemon();
    }
  }

  /**
   * Confirms a machine as fenced. Usually its power really is cut first, but sometimes the
   * confirmation is wrong.
   */
  private void fence(Machine machine, Dice d) {
    Machine says = d.pick(world.machines());
    Machine.Identity host = machine.identity();
    Machine.Daemon at = says.daemon();
    if (d.chance(0.8)) {
      machine.crash("power cut");
    }
    if (host != null && says != machine && at != null && !says.plan().original()) {
      at.operator().fence(machine, host);
    }
  }

  private void killSomeGuest(Machine machine, Dice d) {
    List<SimProcess> guests = new ArrayList<>(machine.processes().all());
    guests.removeIf(process -> process.name().equals("daemon"));
    if (!guests.isEmpty() && machine.up() && !machine.suspended()) {
      SimProcess victim = d.pick(guests);
      machine.log(victim.name() + " is killed");
      victim.signal(9);
    }
  }

  private void garbage(Dice d) {
    List<String> paths = new ArrayList<>(List.of(Node.AREA));
    world.resources().forEach(resource -> paths.add(Node.DIRECTORY + "/" + resource));
    SimFile file = world.disk().find(d.pick(paths)).orElse(null);
    if (file == null) {
      return;
    }
    // Only sectors with a checksum are damaged, because a damaged mode block cannot be detected.
    int hosts = plan.hosts().size();
    int sector = file.originalName().equals(Node.AREA) ? d.below(hosts) : 0;
    byte[] content = new byte[plan.unit()];
    for (int i = 0; i < content.length; i++) {
      content[i] = (byte) d.any();
    }
    damaged = true;
    world
        .scheduler()
        .trace()
        .line(
            world.scheduler().now(),
            0,
            7001,
            () -> "random bytes on sector " + sector + " of " + file.originalName());
    world.disk().overwrite(file, sector, content);
  }

  private static boolean sameJoin(byte[] a, byte[] b) {
    ByteBuffer left = ByteBuffer.wrap(a).order(ByteOrder.LITTLE_ENDIAN);
    ByteBuffer right = ByteBuffer.wrap(b).order(ByteOrder.LITTLE_ENDIAN);
    return left.getLong(40) == right.getLong(40)
        && left.getLong(152) != 0
        && right.getLong(152) != 0;
  }

  private void stale(Dice d) {
    SimFile area = world.disk().find(Node.AREA).orElseThrow();
    int sector = d.below(plan.hosts().size());
    byte[] now = area.sector(sector);
    byte[] old = earlier.put(sector, now);
    // Only an older renewal of the same join is restored, because hosts must trust a record that
    // says that a host is free or has rejoined.
    if (old != null && !Arrays.equals(old, now) && sameJoin(old, now)) {
      damaged = true;
      world
          .scheduler()
          .trace()
          .line(
              world.scheduler().now(),
              0,
              7002,
              () -> "older content on sector " + sector + " of the lockspace");
      world.disk().overwrite(area, sector, old);
    }
  }
}
