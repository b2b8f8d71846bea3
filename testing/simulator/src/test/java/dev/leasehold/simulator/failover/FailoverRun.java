// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.Policy;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.Trace;
import dev.leasehold.simulator.stores.Volume;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * One simulated cluster with high availability. Its two to four hosts run the real engine, the real
 * {@link Restarter} and the real {@link StoreLives}, with one lease store or two. libvirt and the
 * keeping of records are models ({@link SimLibvirt}, {@link SimKeeper}). An administrator starts,
 * stops and migrates guests, QEMU crashes, and hosts lose their power, their storage, or stand
 * still. Then all faults end, except that one host may stay dead. The seed decides all of it, and
 * {@link Vm} has what must hold.
 */
public final class FailoverRun implements AutoCloseable {
  static final long MILLI = 1_000_000L;
  static final long SECOND = 1000 * MILLI;

  private static final int BUSY_SECONDS = 400;

  /** Within this time every host has booted and joined, and has tried each lost guest again. */
  private static final int RECOVERY_SECONDS = 1200;

  private final long seed;
  private final Scheduler scheduler;
  private final DiskFaults faults;
  private final SimDisk disk;
  private final Dice dice;
  private final Timing timing;
  private final List<StoreAddress> stores = new ArrayList<>();
  private final SharedRecords.Content records = new SharedRecords.Content();
  private final List<FailoverHost> hosts = new ArrayList<>();
  private final List<Vm> guests = new ArrayList<>();
  private final Map<String, Integer> counts = new TreeMap<>();

  /** How likely a fault follows at once when a host begins something. */
  private double ambushChance;

  /**
   * What became of one seed.
   *
   * @param violation the invariant that did not hold, a colon, and the details
   * @param counts how often each kind of event has happened
   * @param timeline what has happened, if it was recorded
   */
  public record Result(
      Optional<String> violation, Map<String, Integer> counts, List<Trace.Line> timeline) {}

  private FailoverRun(long seed, boolean isRecorded) {
    this.seed = seed;
    this.scheduler = new Scheduler(seed, new Trace(isRecorded));
    this.faults = new DiskFaults(seed);
    this.disk = new SimDisk(scheduler, faults, Geometry.SECTOR_512.sectorSize());
    this.dice = Dice.named(seed, "failover");
    this.timing = new Timing(dice.pick(List.of(10, 20)), dice.pick(List.of(30, 60)));
  }

  /** Plays one seed. */
  public static Result play(long seed, boolean isRecorded) {
    try (FailoverRun run = new FailoverRun(seed, isRecorded)) {
      run.setUp();
      run.suffer();
      run.recover();
      return new Result(
          run.scheduler.violation().map(found -> found.invariant() + ": " + found.message()),
          new TreeMap<>(run.counts),
          List.copyOf(run.scheduler.trace().lines()));
    }
  }

  // ---- the course of a run ----

  private void setUp() {
    stores.add(StoreAddress.primary(Volume.NAS1.store()));
    if (dice.chance(0.4)) {
      stores.add(StoreAddress.additional(Volume.NAS2.store(), new UUID(2, 2)));
    }
    stores.forEach(this::format);
    int hostCount = dice.pick(List.of(2, 2, 3, 3, 4));
    for (int id = 1; id <= hostCount; id++) {
      hosts.add(new FailoverHost(this, id, Dice.named(seed, "host" + id)));
    }
    int guestCount = 2 + dice.below(2 * hostCount - 1);
    for (int number = 1; number <= guestCount; number++) {
      List<StoreAddress> disks =
          Stream.generate(() -> dice.pick(stores)).limit(1 + dice.below(2)).toList();
      Vm guest = new Vm(this, number, dice.pick(List.of(1, 1, 2)), disks);
      guests.add(guest);
      if (dice.chance(0.2)) {
        records.policies().put(guest.uuid().toString(), Policy.USUAL.withApart("replicas"));
      }
    }
    hosts.forEach(FailoverHost::boot);
    pass(2 * timing.ioTimeout() + 5);
    for (Vm guest : guests) {
      dice.pick(hosts).daemon().ifPresent(daemon -> daemon.libvirt().startByHand(guest));
    }
    pass(5);
  }

  private void format(StoreAddress store) {
    Geometry geometry = Geometry.SECTOR_512;
    LeaderRecord slot =
        LeaderRecord.freshDelta(Name.of(store.lockspace()), geometry, timing.ioTimeout());
    disk.make(store.lockspacePath(), AreaImages.lockspace(geometry, slot));
  }

  private void suffer() {
    if (dice.chance(0.4)) {
      faults.rates(new DiskFaults.Rates(0.004, 0.01, 0.002, 0, 0.2, 0.2));
    }
    ambushChance = dice.pick(List.of(0.0, 0.1, 0.3));
    double faultChance = dice.pick(List.of(0.03, 0.06, 0.12));
    double commandChance = dice.pick(List.of(0.1, 0.3, 0.6));
    for (int second = 0; second < BUSY_SECONDS; second += 10) {
      if (dice.chance(faultChance)) {
        scheduler.after(dice.between(0, 10 * SECOND), this::strikeSomewhere);
      }
      if (dice.chance(commandChance)) {
        scheduler.after(dice.between(0, 10 * SECOND), () -> command(dice.pick(guests)));
      }
      pass(10);
    }
  }

  private void strikeSomewhere() {
    switch (dice.below(10)) {
      case 0 -> hosts.forEach(host -> host.reset("power cut"));
      case 1 -> hosts.forEach(this::cutPaths);
      default -> strike(dice.pick(hosts));
    }
  }

  private void strike(FailoverHost host) {
    switch (dice.below(7)) {
      case 0, 1, 2 -> host.reset("power cut");
      case 3, 4 -> cutPaths(host);
      case 5 -> host.daemon().ifPresent(SimDaemon::shutDown);
      default -> host.freeze(dice.between(1, 300) * SECOND);
    }
  }

  private void cutPaths(FailoverHost host) {
    if (dice.chance(0.3)) {
      stores.forEach(store -> cutPath(host, store));
    } else {
      cutPath(host, dice.pick(stores));
    }
  }

  private void cutPath(FailoverHost host, StoreAddress store) {
    int lane = lane(host, store);
    if (!disk.pathDown(lane)) {
      DiskFaults.Outage kind = dice.pick(List.of(DiskFaults.Outage.values()));
      long seconds = dice.between(1, dice.pick(List.of(30, 300)));
      say(host, "its path to " + store.path() + " " + kind + " for " + seconds + " s");
      disk.takeDown(lane, kind);
      scheduler.after(seconds * SECOND, () -> disk.bringUp(lane));
    }
  }

  /** A host begins something. Races need a fault or a command at that very moment. */
  void ambush(FailoverHost host, Vm guest) {
    if (dice.chance(ambushChance)) {
      long delay = dice.between(0, dice.pick(List.of(20, 100, 1000)) * MILLI);
      scheduler.after(delay, dice.chance(0.6) ? () -> strike(host) : () -> command(guest));
    }
  }

  /** For how long a write of a guest's record waits for the file system, in nanoseconds. */
  long delayOfWrite(FailoverHost host, Vm guest) {
    if (!dice.chance(ambushChance / 2)) {
      return 0;
    }
    long delay = dice.between(0, dice.pick(List.of(3, 30, 200)) * SECOND);
    say(host, "its write of the record of " + guest + " waits for " + delay / SECOND + " s");
    for (int i = dice.below(3); i > 0; i--) {
      scheduler.after(dice.between(0, Math.min(delay, 10 * SECOND)), () -> command(guest));
    }
    return delay;
  }

  /** Something happens to a guest: by the administrator, or because its QEMU crashes. */
  private void command(Vm guest) {
    Optional<SimDaemon> somewhere = dice.pick(hosts).daemon();
    Optional<Qemu> running = guest.running();
    int choice = dice.below(10);
    if (choice == 0) {
      Instant until = now().plusSeconds(dice.between(10, 200));
      String what = dice.chance(0.5) ? guest.uuid().toString() : dice.pick(hosts).machine();
      records.policies().merge(what, Policy.USUAL.withPause(until), (it, _) -> it.withPause(until));
    } else if (choice == 1) {
      somewhere.ifPresent(
          daemon -> hosts.stream().filter(it -> it.daemon().isEmpty()).forEach(daemon::fence));
    } else if (running.isEmpty() || choice == 2) {
      somewhere.ifPresent(daemon -> daemon.libvirt().startByHand(guest));
    } else if (choice < 5) {
      somewhere.ifPresent(daemon -> daemon.libvirt().receive(running.get()));
    } else {
      running.get().end(choice < 8 ? End.ON_PURPOSE : End.CRASHED);
      ambush(running.get().host(), guest);
    }
  }

  private void recover() {
    ambushChance = 0;
    faults.rates(DiskFaults.Rates.HEALTHY);
    pass(2);
    FailoverHost victim = dice.pick(hosts);
    // Without a watchdog, the guests of a host's earlier generations would wait for a person.
    if (victim.hasWatchdog() && dice.chance(0.5)) {
      victim.dieForGood();
    }
    // A guest that is started wrongly would be started within this time.
    pass((int) timing.hostDead(0).toSeconds() + 100);
    for (int second = 0; second < RECOVERY_SECONDS && missing().isPresent(); second += 20) {
      pass(20);
    }
    missing().ifPresent(guest -> scheduler.fail("stays-down", guest.describe()));
    for (Vm guest : guests) {
      count(
          guest.isDown()
              ? "end: down, " + excuse(guest).orElse("without an excuse")
              : "end: as it should be");
    }
  }

  private Optional<Vm> missing() {
    return guests.stream().filter(guest -> guest.isDown() && excuse(guest).isEmpty()).findFirst();
  }

  private Optional<String> excuse(Vm guest) {
    boolean hasRoom =
        hosts.stream().anyMatch(host -> !host.isDeadForGood() && host.room() >= guest.memory());
    return guest.excuse().or(() -> hasRoom ? Optional.empty() : Optional.of("no room"));
  }

  private void pass(int seconds) {
    if (scheduler.violation().isEmpty()) {
      scheduler.run(scheduler.now() + seconds * SECOND, Long.MAX_VALUE);
    }
  }

  // ---- for the hosts and the guests ----

  Scheduler scheduler() {
    return scheduler;
  }

  SimDisk disk() {
    return disk;
  }

  Timing timing() {
    return timing;
  }

  /** The lease stores, the primary store first. */
  List<StoreAddress> stores() {
    return stores;
  }

  /** The number under which the simulated disk knows the path from a host to a store. */
  int lane(FailoverHost host, StoreAddress store) {
    return Volume.of(store.lockspacePath()).orElseThrow().lane(host.id());
  }

  SharedRecords.Content records() {
    return records;
  }

  Vm guest(UUID uuid) {
    return guests.stream().filter(guest -> guest.uuid().equals(uuid)).findFirst().orElseThrow();
  }

  /** Whether QEMU fails while it starts. */
  boolean failsToStart() {
    return dice.chance(ambushChance / 2);
  }

  /** The time of day, on which all hosts agree. */
  Instant now() {
    return Instant.ofEpochSecond(1_700_000_000L, scheduler.now());
  }

  void count(String event) {
    counts.merge(event, 1, Integer::sum);
  }

  /** Adds a line to the timeline. */
  void say(FailoverHost host, String line) {
    scheduler.trace().line(scheduler.now(), host.id(), 0, () -> "== " + line);
  }

  @Override
  public void close() {
    scheduler.close();
  }
}
