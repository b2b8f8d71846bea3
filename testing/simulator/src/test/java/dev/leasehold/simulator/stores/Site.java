// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.stores;

import dev.leasehold.cluster.PromiseNetwork;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.kernel.Trace;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A simulated site: three hosts, a lease store that is a directory or a device, and on another
 * storage a lockspace that a client of sanlock's socket has joined. The hosts run the real engine
 * and the real code of the module {@code cluster}. While guests come and go, an administrator
 * changes the cluster's settings, paths to the storages fail, and hosts lose their power. The seed
 * decides all of it.
 *
 * <p>Three things must hold:
 *
 * <ul>
 *   <li>{@code two-holders}: no two guests that live have been granted the same disk.
 *   <li>{@code stopped}: a guest is stopped only if its host has had trouble with the storage of
 *       its lease.
 *   <li>{@code liveness}: when all faults have ended, every host can start a guest on every disk.
 * </ul>
 */
public final class Site implements AutoCloseable {
  static final long SECOND = 1_000_000_000L;

  static final Volume CLIENT_VOLUME = Volume.NAS2;
  static final String CLIENT_LOCKSPACE = "client";
  static final String CLIENT_LOCKSPACE_PATH = CLIENT_VOLUME.store() + "/ids";

  private static final int HOSTS = 3;
  private static final int BUSY_SECONDS = 400;
  private static final long DEVICE_BYTES = 12L << 20;

  /** After trouble with a store, a host may still find that it has lost its leases there. */
  private static final long AFTERMATH = 120 * SECOND;

  /** Within this time every guest has ended, every host has booted, and the dead have expired. */
  private static final int RECOVERY_SECONDS = 1500;

  private final Scheduler scheduler;
  private final DiskFaults faults;
  private final SimDisk disk;
  private final Dice dice;
  private final boolean hasNetwork;
  private final Volume storeVolume;
  private final List<String> guestDisks;
  private final List<SiteHost> hosts;
  private final SiteAdministrator administrator;
  private final Map<String, SortedMap<String, byte[]>> directories = new HashMap<>();
  private final Map<String, Grant> grants = new TreeMap<>();
  private final Map<String, Integer> counts = new TreeMap<>();

  /** Until when a host's path to a storage was or is down, by its lane. */
  private final Map<Integer, Long> outages = new HashMap<>();

  private boolean isBusy = true;

  /** The last guest that was granted a disk, and the store of its lease. */
  private record Grant(SiteHost host, SimProcess guest, Volume store) {}

  /**
   * What became of one seed.
   *
   * @param violation the invariant that did not hold, a colon, and the details
   * @param counts how often each kind of event has happened
   * @param timeline what has happened, if it was recorded
   */
  public record Result(
      Optional<String> violation, Map<String, Integer> counts, List<Trace.Line> timeline) {}

  private Site(long seed, boolean isRecorded, boolean hasNetwork) {
    this.hasNetwork = hasNetwork;
    this.scheduler = new Scheduler(seed, new Trace(isRecorded));
    this.faults = new DiskFaults(seed);
    this.disk = new SimDisk(scheduler, faults, 512);
    this.dice = Dice.named(seed, "site");
    this.storeVolume = dice.chance(0.3) ? Volume.SAN1 : Volume.NAS1;
    this.guestDisks = IntStream.range(0, 3).mapToObj(i -> storeVolume.disk("d" + i)).toList();
    this.hosts =
        IntStream.rangeClosed(1, HOSTS)
            .mapToObj(number -> new SiteHost(this, number, Dice.named(seed, "host" + number)))
            .toList();
    this.administrator = new SiteAdministrator(this, Dice.named(seed, "administrator"));
  }

  /** Plays one seed. */
  public static Result play(long seed, boolean isRecorded) {
    return play(seed, isRecorded, false);
  }

  /**
   * Plays one seed with hosts that confirm their renewals to each other. No storage splits, so the
   * run fails with {@code false-alarm} if a host says that one has.
   */
  public static Result playWithNetwork(long seed) {
    return play(seed, false, true);
  }

  private static Result play(long seed, boolean isRecorded, boolean hasNetwork) {
    try (Site site = new Site(seed, isRecorded, hasNetwork)) {
      site.setUp();
      site.suffer();
      site.recover();
      return new Result(
          site.scheduler.violation().map(found -> found.invariant() + ": " + found.message()),
          site.counts,
          site.scheduler.trace().lines());
    }
  }

  /** Returns a site whose hosts have joined, for a test that causes its own faults. */
  static Site healthy(long seed) {
    Site site = new Site(seed, false, false);
    site.isBusy = false;
    site.setUp();
    site.pass(120);
    return site;
  }

  List<SiteHost> hosts() {
    return hosts;
  }

  boolean hasNetwork() {
    return hasNetwork;
  }

  /** The network of one host. The address of a host is its number. */
  PromiseNetwork networkOf(SiteHost from) {
    if (!hasNetwork) {
      return PromiseNetwork.NONE;
    }
    return (store, addresses, question) ->
        addresses.forEach(
            to -> transmit(from, hosts.get(Integer.parseInt(to) - 1), store, question));
  }

  private void transmit(SiteHost from, SiteHost to, UUID store, PromiseMessage message) {
    scheduler.after(
        dice.around(SECOND / 10),
        () ->
            to.daemon()
                .flatMap(daemon -> daemon.cluster().receive(store, message))
                .ifPresent(answer -> {
                  count("answer");
                  transmit(to, from, store, answer);
                }));
  }

  // ---- the course of a run ----

  private void setUp() {
    disk.make(Volume.SAN1.store(), DEVICE_BYTES);
    LeaderRecord slot = LeaderRecord.freshDelta(Name.of(CLIENT_LOCKSPACE), Geometry.SECTOR_512, 10);
    disk.make(CLIENT_LOCKSPACE_PATH, AreaImages.lockspace(Geometry.SECTOR_512, slot));
    hosts.forEach(SiteHost::boot);
    if (storeVolume.isVolumeGroup()) {
      SiteHost.Daemon first = hosts.getFirst().daemon().orElseThrow();
      first.start("setup", () -> formatDevice(first.system(), first.config()));
    }
    pass(30);
  }

  private void formatDevice(SimHostSystem system, LeaseholdConfig config) {
    try {
      LeaseStore.at(system, config.store())
          .initialize(
              new LeaseStore.FirstLockspace(
                  system.randomId(), config.ioTimeout(), false, OptionalInt.empty()),
              config,
              _ -> {});
    } catch (LeaseFailure e) {
      throw new IllegalStateException("the device cannot be formatted: " + e.message(), e);
    }
  }

  private void suffer() {
    if (dice.chance(0.4)) {
      faults.rates(new DiskFaults.Rates(0.002, 0.002, 0.001, 0, 0.2, 0.2));
    }
    double outageChance = dice.pick(List.of(0.0, 0.1, 0.25));
    double powerCutChance = dice.pick(List.of(0.0, 0.03, 0.08));
    for (int second = 0; second < BUSY_SECONDS; second += 10) {
      if (dice.chance(0.05)) {
        dice.pick(hosts).daemon().ifPresent(administrator::act);
      }
      if (dice.chance(outageChance)) {
        beginOutage();
      }
      if (dice.chance(powerCutChance)) {
        SiteHost victim = dice.pick(hosts);
        scheduler.after(dice.between(0, 10 * SECOND), () -> victim.reset("power cut"));
      }
      pass(10);
    }
  }

  /** One host loses its path to a storage, or all do. */
  private void beginOutage() {
    List<Grant> running = grants.values().stream().filter(it -> it.guest().alive()).toList();
    if (running.isEmpty() || dice.chance(0.5)) {
      Volume volume = dice.chance(0.7) ? storeVolume : CLIENT_VOLUME;
      takeDown(dice.chance(0.3) ? hosts : List.of(dice.pick(hosts)), volume, dice.between(1, 300));
      return;
    }
    // The hardest case for the others: a guest runs on without its storage.
    Grant victim = dice.pick(running);
    takeDown(List.of(victim.host()), victim.store(), dice.between(100, 300));
  }

  private void takeDown(List<SiteHost> victims, Volume volume, long seconds) {
    long nanos = seconds * SECOND;
    DiskFaults.Outage kind = dice.pick(List.of(DiskFaults.Outage.values()));
    for (SiteHost host : victims) {
      int lane = volume.lane(host.number());
      if (!disk.pathDown(lane)) {
        log(host.number(), "its path to " + volume + " " + kind + " for " + seconds + " s");
        outages.put(lane, scheduler.now() + nanos);
        disk.takeDown(lane, kind);
        scheduler.after(nanos, () -> disk.bringUp(lane));
      }
    }
  }

  /** Ends all faults. */
  private void recover() {
    isBusy = false;
    faults.rates(DiskFaults.Rates.HEALTHY);
    long end = scheduler.now() + RECOVERY_SECONDS * SECOND;
    List<String> refusals;
    do {
      pass(30);
      refusals = startEverythingOnce();
    } while (!refusals.isEmpty() && scheduler.now() < end && scheduler.violation().isEmpty());
    if (!refusals.isEmpty()) {
      scheduler.fail(Invariant.LIVENESS, refusals.getFirst());
    }
  }

  /** Starts a guest on each disk on each host, one after the other, up to the first refusal. */
  private List<String> startEverythingOnce() {
    for (SiteHost host : hosts) {
      for (String guestDisk : guestDisksOf(host)) {
        Optional<String> refusal = startOnce(host, guestDisk);
        if (refusal.isPresent()) {
          return List.of(host + " is refused " + guestDisk + ": " + refusal.get());
        }
      }
    }
    return List.of();
  }

  private Optional<String> startOnce(SiteHost host, String guestDisk) {
    if (host.daemon().isEmpty()) {
      return Optional.of("it is off");
    }
    SiteHost.Daemon daemon = host.daemon().get();
    List<Optional<String>> answer = new ArrayList<>();
    daemon.start(
        "last guest",
        () -> {
          SimProcess guest =
              daemon.system().processes().start("last", SimProcess.SignalBehavior.COOPERATIVE);
          Optional<String> refusal = host.tryToStart(daemon, guest, guestDisk);
          guest.end();
          daemon.tasks().sleep(Duration.ofMillis(500)); // for the release
          answer.add(refusal);
        });
    for (int second = 0; second < 300 && answer.isEmpty(); second++) {
      pass(1);
    }
    return answer.isEmpty() ? Optional.of("there is no answer") : answer.getFirst();
  }

  void pass(int seconds) {
    if (scheduler.violation().isEmpty()) {
      scheduler.run(scheduler.now() + seconds * SECOND, Long.MAX_VALUE);
    }
  }

  // ---- the checks ----

  /** A guest has got the lease of a disk, and writes from now until it ends. */
  void granted(SiteHost host, SimProcess guest, String guestDisk, Volume store) {
    if (!guest.alive()) {
      return;
    }
    log(host.number(), "has " + guestDisk + " by a lease in " + store);
    count("grant in " + (store == storeVolume ? kindOf(store) : "the client's lockspace"));
    Grant before = grants.put(guestDisk, new Grant(host, guest, store));
    if (before != null && before.guest().alive()) {
      scheduler.fail(
          Invariant.TWO_HOLDERS,
          "%s: %s has a lease in %s, and %s has one in %s"
              .formatted(guestDisk, before.guest().name(), before.store(), guest.name(), store));
    }
    guest.onEnd(() -> log(host.number(), "has ended its guest on " + guestDisk));
    guest.whenStopped(() -> {
      if (!hasHadFault(store.lane(host.number()))) {
        scheduler.fail(Invariant.STOPPED, guest.name() + " is stopped, and " + store + " is well");
      }
    });
  }

  private static String kindOf(Volume store) {
    return store.isVolumeGroup() ? "device" : "directory";
  }

  private boolean hasHadFault(int lane) {
    long last = Math.max(outages.getOrDefault(lane, -1L), disk.lastFault(lane));
    return last >= 0 && last + AFTERMATH > scheduler.now();
  }

  // ---- for the hosts and the administrator ----

  Scheduler scheduler() {
    return scheduler;
  }

  SimDisk disk() {
    return disk;
  }

  Volume storeVolume() {
    return storeVolume;
  }

  /**
   * The shared disks, and one of the host's own with a lease in the client's lockspace. Hosts
   * publish no timeouts there, so hosts whose timeouts differ must not compete there.
   */
  List<String> guestDisksOf(SiteHost host) {
    return Stream.concat(guestDisks.stream(), Stream.of(CLIENT_VOLUME.disk(host.toString())))
        .toList();
  }

  /** Whether guests are still started, and faults still happen. */
  boolean isBusy() {
    return isBusy;
  }

  /** The small files in a shared directory. */
  SortedMap<String, byte[]> directory(String path) {
    return directories.computeIfAbsent(path, _ -> new TreeMap<>());
  }

  void count(String event) {
    counts.merge(event, 1, Integer::sum);
  }

  /** Adds a line to the timeline. */
  void log(int host, String line) {
    scheduler.trace().line(scheduler.now(), host, 0, () -> "== " + line);
  }

  @Override
  public void close() {
    scheduler.close();
  }
}
