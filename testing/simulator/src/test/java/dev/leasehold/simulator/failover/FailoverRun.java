// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Request;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Timing;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Scheduler;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * A {@link World} of two to four hosts that a seed drives. An administrator starts, stops,
 * migrates, backs up, redefines and forgets guests, and removes their lease files; the guests
 * change their firmware state, in every fourth seed daemons drain hosts and move, start and stop
 * guests on request, QEMU crashes, daemons are restarted, and hosts lose their power, their
 * storage, or stand still. Clocks differ by minutes, and writes of records land late. Then all
 * faults end, except that one host may stay dead.
 *
 * <p>Every third seed has random placement rules, and begins with the death of a host that no other
 * fault accompanies. With a negative seed, the storage is also slow from the first start of a guest
 * to the end.
 */
public final class FailoverRun implements World.Driver {
  private static final long MILLI = World.MILLI;
  private static final long SECOND = World.SECOND;
  private static final int BUSY_SECONDS = 400;

  /** On slow storage, guests must run within so many io timeouts. */
  private static final int SLOW_TIMEOUTS = 300;

  /** The real daemon polls twice a second, which would make a seed several times as expensive. */
  private static final Duration POLL = Duration.ofSeconds(2);

  private final Dice dice;
  private final SimCommands commands;
  private final Timing timing;
  private final boolean isSlow;
  private final boolean makesRequests;
  private final boolean definesFirst;
  private final boolean hasRules;
  private final World world;
  private final EndCheck end;
  private final Scheduler scheduler;
  private final List<FailoverHost> hosts;
  private final List<Vm> guests;
  private final Map<Vm, SimDefinition> definitions = new HashMap<>();

  /** How likely a fault follows at once when a host begins something. */
  private double ambushChance;

  private boolean isRecovering;

  private FailoverRun(long seed, boolean isRecorded) {
    this.dice = Dice.named(seed, "failover");
    this.isSlow = seed < 0;
    this.makesRequests = seed % 4 == 0;
    this.definesFirst = seed % 10 == 4;
    this.hasRules = seed % 3 == 2;
    this.timing = new Timing(dice.pick(List.of(10, 20)), dice.pick(List.of(30, 60)));
    RestartPolicy restarts =
        new RestartPolicy(
            RestartPolicy.Scope.ALL, dice.chance(0.3) ? List.of("g2", "g1") : List.of(), 0);
    dice.skip(1);
    this.world =
        new World(seed, isRecorded, new World.Settings(timing, POLL, restarts, false), this);
    this.end = new EndCheck(world);
    this.commands = world.commands();
    this.scheduler = world.scheduler();
    this.hosts = world.hosts();
    this.guests = world.guests();
  }

  /** Plays a seed, and returns the invariant that did not hold. */
  public static Optional<String> violationIn(long seed) {
    return play(seed, false).violation();
  }

  static SeedResult play(long seed, boolean isRecorded) {
    FailoverRun run = new FailoverRun(seed, isRecorded);
    try (World world = run.world) {
      run.setUp();
      run.suffer();
      run.recover();
      return SeedResult.of(world);
    }
  }

  // ---- the course of a run ----

  private void setUp() {
    int hostCount = dice.pick(hasRules ? List.of(3, 3, 4) : List.of(2, 2, 3, 3, 4));
    for (int id = 1; id <= hostCount; id++) {
      world.addHost("host" + id, dice.chance(0.75), dice.between(3, 9));
    }
    int guestCount = (hasRules ? 4 : 2) + dice.below(2 * hostCount - 1);
    for (int number = 1; number <= guestCount; number++) {
      int disks = 1 + dice.below(2);
      dice.skip(disks);
      Vm guest = world.addGuest("g" + number, Optional.empty(), disks, dice.chance(0.6));
      definitions.put(
          guest, new SimDefinition(guest, guest.toString(), dice.pick(List.of(1, 1, 2)), ""));
      if (dice.chance(0.2)) {
        world
            .records()
            .change(
                guest.uuid().toString(), it -> it.withRules(rules -> rules.withApart("replicas")));
      }
    }
    hosts.forEach(FailoverHost::boot);
    pass(2 * timing.ioTimeout() + 5);
    if (isSlow) {
      slowDown();
    }
    for (Vm guest : guests) {
      if (definesFirst) {
        // Its first record, which two hosts may write, races with the faults and its first start.
        dice.pick(hosts).files().define(definitions.get(guest));
        dice.pick(hosts).files().define(definitions.get(guest));
      } else {
        FailoverHost host = hasRules && dice.chance(0.4) ? hosts.getFirst() : dice.pick(hosts);
        host.daemon().ifPresent(daemon -> startByHand(daemon, guest));
      }
    }
    pass(5);
    if (hasRules) {
      setRules();
      failOverAsForecast();
    }
    if (isSlow) {
      requireProgress();
    }
  }

  /** The rules may be broken from the start, and may contradict each other. */
  private void setRules() {
    for (Vm guest : guests) {
      List<String> only =
          dice.chance(0.3)
              ? hosts.stream().filter(_ -> dice.chance(0.6)).map(FailoverHost::toString).toList()
              : List.of();
      PlacementRules rules =
          new PlacementRules(
              only,
              dice.pick(List.of("", "", "", "shop", "shop", "lab")),
              dice.pick(List.of("", "", "", "", "dns", "db")),
              false);
      world.records().change(guest.uuid().toString(), it -> it.withRules(_ -> rules));
      scheduler.trace().line(scheduler.now(), 0, 0, () -> "== " + guest + " " + rules.phrases());
    }
    if (dice.chance(0.3)) {
      FailoverHost host = dice.pick(hosts);
      world.log(host, "leasehold ha --reserve " + host);
      world
          .records()
          .change(
              PlacementRules.subjectOf(host.toString()),
              it -> it.withRules(rules -> rules.withReserved(true)));
    }
  }

  private void failOverAsForecast() {
    FailoverHost victim = hosts.getFirst();
    pass(70); // A host that has just joined leaves guests to their own hosts.
    hosts.forEach(it -> it.daemon().ifPresent(daemon -> daemon.controllers().offerSoon()));
    pass(10);
    List<Placement.Choice> forecast = world.rules().forecast(victim);
    victim.traits().add(FailoverHost.Trait.STAYS_OFF);
    victim.reset("power cut");
    pass((int) timing.hostDead(0).toSeconds() + 4 * timing.ioTimeout() + 100);
    world.rules().requireAsForecast(forecast);
    victim.traits().remove(FailoverHost.Trait.STAYS_OFF);
    victim.boot();
  }

  /** Writes take 50% to 90% of the io timeout, and in half of the runs reads do so too. */
  private void slowDown() {
    long write = timing.io().toNanos() * dice.between(50, 91) / 100;
    world.faults().slowDown(dice.chance(0.5) ? write : 0, write);
  }

  /**
   * Slow storage is the only fault so far. So each start by hand succeeds at its first attempt, and
   * only a lack of memory may keep a guest down after a crash or the death of its host.
   */
  private void requireProgress() {
    Duration limit = timing.io().multipliedBy(SLOW_TIMEOUTS);
    world.awaitProgress(limit, guest -> !guest.isRecordedAsRunning());
    FailoverHost victim = dice.pick(hosts);
    if (victim.hasWatchdog()) {
      victim.traits().add(FailoverHost.Trait.STAYS_OFF);
      victim.reset("power cut");
    }
    dice.pick(guests).running().ifPresent(qemu -> qemu.end(End.CRASHED));
    world.awaitProgress(
        limit, guest -> guest.isDown() && end.hasRoom(guest, host -> host.daemon().isPresent()));
    victim.traits().remove(FailoverHost.Trait.STAYS_OFF);
    victim.boot();
  }

  private void suffer() {
    if (dice.chance(0.4)) {
      world.faults().rates(new DiskFaults.Rates(0.004, 0.01, 0.002, 0, 0.2, 0.2));
    }
    ambushChance = dice.pick(List.of(0.0, 0.1, 0.3));
    double faultChance = dice.pick(List.of(0.03, 0.06, 0.12));
    double commandChance = dice.pick(List.of(0.1, 0.3, 0.6));
    double requestChance = makesRequests ? dice.pick(List.of(0.2, 0.6)) : 0;
    for (int second = 0; second < BUSY_SECONDS; second += 10) {
      if (dice.chance(faultChance)) {
        scheduler.after(dice.between(0, 10 * SECOND), this::strikeSomewhere);
      }
      if (dice.chance(commandChance)) {
        scheduler.after(dice.between(0, 10 * SECOND), () -> command(dice.pick(guests)));
      }
      if (makesRequests && dice.chance(requestChance)) {
        scheduler.after(dice.between(0, 10 * SECOND), () -> request(dice.pick(guests)));
      }
      scheduler.after(dice.between(0, 10 * SECOND), () -> writeFirmware(dice.pick(guests)));
      pass(10);
    }
  }

  private void strikeSomewhere() {
    switch (dice.below(10)) {
      case 0 -> hosts.forEach(host -> host.reset("power cut"));
      case 1 -> hosts.forEach(this::cutPath);
      default -> inject(dice.pick(hosts));
    }
  }

  private void inject(FailoverHost host) {
    switch (dice.below(8)) {
      case 0, 1, 2 -> host.reset("power cut");
      case 3, 4 -> cutPath(host);
      case 5 -> host.daemon().ifPresent(SimDaemon::shutDown);
      case 6 -> host.daemon().ifPresent(it -> it.restartControllers(dice.between(0, 3 * SECOND)));
      default -> host.freeze(dice.between(1, 300) * SECOND);
    }
  }

  private void cutPath(FailoverHost host) {
    dice.skip(dice.chance(0.3) ? 0 : 1);
    int lane = host.id();
    if (!world.disk().pathDown(lane)) {
      DiskFaults.Outage kind = dice.pick(List.of(DiskFaults.Outage.values()));
      long seconds = dice.between(1, dice.pick(List.of(30, 300)));
      world.log(host, "its path to the storage " + kind + " for " + seconds + " s");
      world.disk().takeDown(lane, kind);
      scheduler.after(seconds * SECOND, () -> world.disk().bringUp(lane));
    }
  }

  @Override
  public void ambush(FailoverHost host, Vm guest) {
    if (dice.chance(ambushChance)) {
      long delay = dice.between(0, dice.pick(List.of(20, 100, 1000)) * MILLI);
      scheduler.after(delay, dice.chance(0.6) ? () -> inject(host) : () -> command(guest));
    }
  }

  @Override
  public Optional<World.LateWrite> lateWrite(FailoverHost host, Vm guest) {
    if (!dice.chance(ambushChance / 2)) {
      return Optional.empty();
    }
    long delay = dice.between(0, dice.pick(List.of(3, 30, 200)) * SECOND);
    world.log(host, "its write to a file of " + guest + " waits for " + delay / SECOND + " s");
    for (int i = dice.below(3); i > 0; i--) {
      scheduler.after(dice.between(0, Math.min(delay, 10 * SECOND)), () -> command(guest));
    }
    return Optional.of(new World.LateWrite(delay, dice.chance(0.25)));
  }

  @Override
  public boolean losesChangeMarks(Dice ofHost) {
    return ofHost.chance(0.5);
  }

  @Override
  public Duration clockError() {
    long limit = dice.pick(List.of(0, 2, 300));
    return Duration.ofSeconds(dice.between(-limit, limit + 1));
  }

  @Override
  public long shutdownTime(Vm guest) {
    return dice.pick(List.of(3, 3, 3, 60, 360, 100_000)) * SECOND;
  }

  @Override
  public boolean failsToStart() {
    return dice.chance(ambushChance / 2);
  }

  private void writeFirmware(Vm guest) {
    guest.writeFirmware(dice.pick(List.of(FirmwareKind.values())));
  }

  /** Something happens to a guest: by the administrator, or because its QEMU crashes. */
  private void command(Vm guest) {
    Optional<SimDaemon> somewhere = dice.pick(hosts).daemon();
    Optional<Qemu> running = guest.running();
    int choice = dice.below(13);
    if (choice == 11) {
      HoldMode mode = dice.chance(0.7) ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
      Duration time = Duration.ofSeconds(dice.between(1, 30));
      somewhere.ifPresent(it ->
          byHand(
              it, guest, "leasehold run " + mode, () -> it.libvirt().useDisk(guest, mode, time)));
    } else if (choice == 12 && guest.isRecordedAsRunning()) {
      running.orElseThrow().host().log("the lease files of " + guest + " are removed");
      guest.losesLeaseFiles();
      somewhere.ifPresent(daemon -> startByHand(daemon, guest));
    } else if (choice == 0) {
      Instant until = world.now().plusSeconds(dice.between(10, 200));
      world
          .records()
          .change(
              dice.chance(0.5) ? guest.uuid().toString() : dice.pick(hosts).machine(),
              it -> it.withPause(until));
    } else if (choice == 1) {
      somewhere.ifPresent(
          daemon -> hosts.stream().filter(it -> it.daemon().isEmpty()).forEach(daemon::fence));
    } else if (running.isEmpty() || choice == 2) {
      if (dice.chance(0.25)) {
        somewhere.ifPresent(daemon -> forgetAndStart(daemon.host(), guest));
      } else {
        if (guest.isAtRest() && dice.chance(0.33)) {
          undefineOnLastHost(guest);
        }
        somewhere.ifPresent(daemon -> startByHand(daemon, guest));
      }
    } else if (choice < 5) {
      boolean isPersistent = dice.chance(0.6);
      somewhere.ifPresent(daemon ->
          byHand(
              daemon,
              guest,
              "virsh migrate",
              () ->
                  daemon
                      .libvirt()
                      .receive(running.get(), isPersistent, SimLibvirt.MigrationStep.END)));
    } else {
      writeFirmware(guest); // A guest changes its TPM in the last moment of a shutdown.
      Optional<SimDaemon> own = running.get().host().daemon();
      if (makesRequests && choice == 8 && own.isPresent()) {
        guest.wishes().isOverruled();
        own.get().libvirt().destroy(running.get(), true);
      } else {
        running.get().end(choice < 9 ? End.ON_PURPOSE : End.CRASHED);
      }
      if (choice == 5) {
        somewhere.ifPresent(daemon -> startByHand(daemon, guest));
      }
      ambush(running.get().host(), guest);
    }
  }

  /** The administrator asks a daemon for something, or the share's writer replays all requests. */
  private void request(Vm guest) {
    FailoverHost other = dice.pick(hosts);
    FailoverHost own = guest.running().map(Qemu::host).orElse(other);
    Set<Request.Flag> way =
        new TreeSet<>(
            dice.pick(
                List.of(
                    Set.<Request.Flag>of(),
                    Set.of(Request.Flag.COLD),
                    Set.of(Request.Flag.RESTART))));
    if (hasRules && dice.chance(0.5)) {
      way.add(Request.Flag.IGNORE_RULES);
    }
    Optional<String> target =
        Optional.of(other.toString()).filter(_ -> !other.equals(own) && dice.chance(0.3));
    if (dice.chance(0.5)) {
      // Another administrator wants something else, of the same guest or of the same memory.
      Vm next = dice.chance(0.7) ? guest : dice.pick(guests);
      scheduler.after(
          dice.between(0, dice.pick(List.of(1, 5, 30)) * SECOND), () -> requestUnlessOver(next));
    }
    int choice = dice.below(13);
    if (choice == 10) {
      world.log(own, "leasehold stop --cancel " + guest);
      var _ = commands.ask(own, Request.Kind.CANCEL, guest.uuid(), Optional.empty(), Set.of());
    } else if (choice < 3) {
      world.log(own, "leasehold drain " + way + " " + target);
      var _ = commands.drain(own, target, way);
      scheduler.after(dice.between(5, 120) * SECOND, () -> endDrain(own));
    } else if (choice == 3 && !commands.made().isEmpty()) {
      commands.cancelLast();
    } else if (choice == 4) {
      commands.replayAll();
    } else if (choice == 5 || (choice > 10 && guest.running().isPresent())) {
      world.log(own, "leasehold stop " + guest);
      var _ =
          commands.ask(
              own,
              Request.Kind.STOP,
              guest.uuid(),
              Optional.empty(),
              dice.chance(0.5) ? Set.of(Request.Flag.FORCE) : Set.of());
    } else if (guest.running().isPresent() && choice < 9) {
      world.log(own, "leasehold migrate " + guest + " " + way + " " + target);
      var _ = commands.ask(own, Request.Kind.MOVE, guest.uuid(), target, way);
    } else {
      Request.Kind kind = dice.chance(0.7) ? Request.Kind.START : Request.Kind.FETCH;
      world.log(other, "leasehold " + kind + " " + guest);
      var _ = commands.ask(other, kind, guest.uuid(), Optional.empty(), Set.of());
    }
  }

  private void requestUnlessOver(Vm guest) {
    if (!isRecovering) {
      request(guest);
    }
  }

  private void endDrain(FailoverHost host) {
    world.log(host, "leasehold drain --end");
    world.records().change(host.machine(), it -> it.withDrained(false));
  }

  /** The administrator tries to forget a guest, whatever it is doing, and then to start it. */
  private void forgetAndStart(FailoverHost host, Vm guest) {
    world.log(host, "leasehold guests " + guest + " --forget");
    var _ = commands.ask(host, Request.Kind.FORGET, guest.uuid(), Optional.empty(), Set.of());
    scheduler.after(
        dice.between(0, 10) * SECOND, () -> host.daemon().ifPresent(it -> startByHand(it, guest)));
  }

  private void undefineOnLastHost(Vm guest) {
    Optional<FailoverHost> lastHost =
        guest.lastRun().map(Qemu::host).filter(it -> it.daemon().isPresent());
    if (lastHost.isPresent()) {
      world.count("undefine");
      guest.wishes().isOverruled();
      lastHost.get().log("virsh undefine " + guest);
      lastHost.get().files().undefine(guest.uuid());
      lastHost.get().files().removeFirmware(guest);
    }
  }

  /** The administrator starts a guest on a host, and defines it there first if that is needed. */
  private void startByHand(SimDaemon daemon, Vm guest) {
    HostFiles files = daemon.host().files();
    byHand(
        daemon,
        guest,
        "virsh start",
        () -> {
          if (files.defined(guest.uuid()).isEmpty()) {
            daemon.tasks().sleep(Duration.ofMillis(20));
            files.define(definitions.get(guest));
          }
          daemon.libvirt().startByHand(definitions.get(guest));
        });
  }

  private void byHand(SimDaemon daemon, Vm guest, String command, SimDaemon.Work work) {
    if (daemon.host().room() >= definitions.get(guest).memory()) {
      daemon.spawn(
          command + " " + guest,
          () -> {
            daemon.host().log(command + " " + guest);
            work.run();
          });
    }
  }

  private void recover() {
    isRecovering = true;
    ambushChance = 0;
    world.faults().rates(DiskFaults.Rates.HEALTHY);
    pass(2);
    FailoverHost victim = dice.pick(hosts);
    // Without a watchdog, the guests of a host's earlier generations would wait for a person.
    if (victim.hasWatchdog() && dice.chance(0.5)) {
      victim.diePermanently();
    }
    // A guest that is started wrongly would be started within this time.
    pass((int) timing.hostDead(0).toSeconds() + 100);
    end.settle(isSlow ? SLOW_TIMEOUTS * timing.ioTimeout() : 0);
  }

  private void pass(int seconds) {
    world.pass(seconds * SECOND);
  }
}
