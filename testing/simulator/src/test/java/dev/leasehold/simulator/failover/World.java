// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.Trace;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;

/**
 * One simulated cluster with high availability. Its hosts run the real engine and the real
 * controllers of guests. Only libvirt, the hosts' files and the storage are models. A {@link
 * FailoverRun} drives it by a seed, and a {@link Scenario} by a file. {@link Vm}, {@link
 * HeadlineCheck} and {@link MessageCheck} have what must hold in both.
 */
final class World implements AutoCloseable {
  static final long MILLI = 1_000_000L;
  static final long SECOND = 1000 * MILLI;

  /** Whoever drives a world: it hears what happens, and may add faults at the worst moments. */
  interface Driver {
    /** A host begins something. Races need a fault or a command at that very moment. */
    default void ambush(FailoverHost host, Vm guest) {}

    /** The work on a request has reached a step. */
    default void reaches(SimMoves.Step step, FailoverHost host, Vm guest) {
      ambush(host, guest);
    }

    /** Decides whether a write or a removal of one of a guest's files lands late. */
    default Optional<LateWrite> lateWrite(FailoverHost host, Vm guest) {
      return Optional.empty();
    }

    /** Whether a daemon's change marks are lost, so that other hosts see its writes late. */
    default boolean losesChangeMarks(Dice dice) {
      return false;
    }

    /** By how much the clock of a new host is ahead. */
    default Duration clockError() {
      return Duration.ZERO;
    }

    /** How many nanoseconds a guest needs to shut down. */
    default long shutdownTime(Vm guest) {
      return (guest.has(Vm.Trait.SLOW_SHUTDOWN) ? 360 : 3) * SECOND;
    }

    /** Whether QEMU fails while it starts. */
    default boolean failsToStart() {
      return false;
    }

    /** A host has logged a line, or something has happened that an administrator would notice. */
    default void hears(FailoverHost host, String line) {}

    /** The controllers of a host have finished a round. */
    default void afterRound(GuestScheduler controllers) {}
  }

  /**
   * A write that lands after a delay in nanoseconds, whatever has become of its host.
   *
   * @param isGivenUp whether the writer gets an error at once, as on a soft mount
   */
  record LateWrite(long delay, boolean isGivenUp) {}

  /**
   * The settings of all hosts.
   *
   * @param poll the pause between two rounds of the controllers
   * @param restartsAfterOutage whether the store counts as having Leasehold's format
   */
  record Settings(
      Timing timing, Duration poll, RestartPolicy restarts, boolean restartsAfterOutage) {}

  private final long seed;
  private final Settings settings;
  private final Driver driver;
  private final Scheduler scheduler;
  private final DiskFaults faults;
  private final SimDisk disk;
  private final StoreAddress store = new StoreAddress("/nas1/leases");
  private final Share records = new Share(this);
  private final SimCommands commands = new SimCommands(this);
  private final MessageCheck messages = new MessageCheck(this);
  private final RuleCheck rules = new RuleCheck(this);
  private final List<FailoverHost> hosts = new ArrayList<>();
  private final List<Vm> guests = new ArrayList<>();
  private final Map<String, Integer> counts = new TreeMap<>();
  private final Map<KnownFailure, String> knownFailures = new EnumMap<>(KnownFailure.class);

  World(long seed, boolean isRecorded, Settings settings, Driver driver) {
    this.seed = seed;
    this.settings = settings;
    this.driver = driver;
    this.scheduler = new Scheduler(seed, new Trace(isRecorded));
    this.faults = new DiskFaults(seed);
    this.disk = new SimDisk(scheduler, faults, Geometry.SECTOR_512.sectorSize());
    LeaderRecord slot =
        LeaderRecord.freshDelta(
            Name.of(LeaseholdConfig.LOCKSPACE), Geometry.SECTOR_512, settings.timing().ioTimeout());
    disk.make(store.lockspacePath(), AreaImages.lockspace(Geometry.SECTOR_512, slot));
    disk.monitor(messages.heartbeats());
  }

  /** Adds a host, which is still off. */
  FailoverHost addHost(String name, boolean hasWatchdog, long memory) {
    hosts.add(
        new FailoverHost(
            this, hosts.size() + 1, name, hasWatchdog, memory, Dice.named(seed, name)));
    return hosts.getLast();
  }

  /** Adds a guest with this many disks. No host has its definition yet. */
  Vm addGuest(String name, Optional<Vm> copyOf, int disks, boolean hasFirmware) {
    guests.add(
        new Vm(
            this,
            name,
            copyOf.map(Vm::uuid).orElse(new UUID(0, guests.size() + 1)),
            guests.size(),
            disks,
            hasFirmware));
    return guests.getLast();
  }

  /** Lets time pass, unless an invariant has failed. */
  void pass(long nanos) {
    if (scheduler.violation().isEmpty()) {
      scheduler.run(scheduler.now() + nanos, Long.MAX_VALUE);
    }
  }

  /** Lets time pass until no guest is awaited. Beyond the limit, that is a violation. */
  void awaitProgress(Duration limit, Predicate<Vm> isAwaited) {
    long end = scheduler.now() + limit.toNanos();
    while (guests.stream().anyMatch(isAwaited) && scheduler.violation().isEmpty()) {
      if (scheduler.now() >= end) {
        scheduler.fail(
            Invariant.STALLS, guests.stream().filter(isAwaited).toList() + " should run by now");
      }
      pass(SECOND);
    }
  }

  /** Returns the invariant that did not hold, a colon, and the details. */
  Optional<String> violation() {
    return scheduler.violation().map(found -> found.invariant() + ": " + found.message());
  }

  /** Notes a violation whose cause is a known fault of the product. The run goes on. */
  void fail(KnownFailure failure, String details) {
    if (knownFailures.putIfAbsent(failure, details) == null) {
      scheduler.trace().line(scheduler.now(), 0, 0, () -> failure.mark() + ": " + details);
    }
  }

  /** Returns the known failures that have occurred, each with the details of its first time. */
  Map<KnownFailure, String> knownFailures() {
    return knownFailures;
  }

  Settings settings() {
    return settings;
  }

  Driver driver() {
    return driver;
  }

  Scheduler scheduler() {
    return scheduler;
  }

  DiskFaults faults() {
    return faults;
  }

  SimDisk disk() {
    return disk;
  }

  StoreAddress store() {
    return store;
  }

  List<FailoverHost> hosts() {
    return hosts;
  }

  List<Vm> guests() {
    return guests;
  }

  SimCommands commands() {
    return commands;
  }

  RuleCheck rules() {
    return rules;
  }

  MessageCheck messages() {
    return messages;
  }

  Share records() {
    return records;
  }

  /** Returns the first guest that has had a UUID. */
  Vm guest(UUID uuid) {
    return guests.stream().filter(guest -> guest.uuid().equals(uuid)).findFirst().orElseThrow();
  }

  /** The true time of day. Each host has its own: {@link FailoverHost#now}. */
  Instant now() {
    return Instant.ofEpochSecond(1_700_000_000L, scheduler.now());
  }

  void count(String event) {
    counts.merge(event, 1, Integer::sum);
  }

  Map<String, Integer> counts() {
    return counts;
  }

  /** Adds a line to the timeline. */
  void log(FailoverHost host, String line) {
    scheduler.trace().line(scheduler.now(), host.id(), 0, () -> "== " + line);
  }

  @Override
  public void close() {
    scheduler.close();
  }
}
