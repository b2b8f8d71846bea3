// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.lease.Timing;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.failover.FailoverHost.Trait;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * One seeded cluster whose hosts all have a {@code fence_command}. It suffers one harmless fault
 * after the other, none of which may get a host fenced early ({@link SimFencing}). In the end a
 * host loses its power, which adds one invariant:
 *
 * <ul>
 *   <li>{@code slow-failover}: its guest runs on another host within {@link #FAILOVER_SECONDS}.
 * </ul>
 */
public final class FencingRun implements World.Driver {
  /** The detection takes 6 s at most, the agent 1 s, and the wait for late writes 3 s. */
  private static final int FAILOVER_SECONDS = 13;

  private static final int FAULTS = 8;

  /** The faults after which every host still has its power. */
  private enum Fault {
    /** A daemon crashes, is upgraded, or gets no processor. Its kernel still answers. */
    DAEMON_STANDS_STILL,
    NETWORK,
    /** A firewall drops what comes in, but lets the host's own questions and their answers pass. */
    FIREWALL,
    STORAGE_OF_ONE_HOST,
    /** A host loses the network for a moment, while its storage has long been hanging. */
    NETWORK_WHILE_STORAGE_HANGS,
    SLOW_NAS,
    NETWORK_WHILE_NAS_IS_SLOW,
    NAS_REBOOTS,
    /** The only switch reboots. Its ports come back one by one, and some go down once more. */
    SWITCH_REBOOTS
  }

  private final Dice dice;
  private final World world;

  private FencingRun(long seed, boolean isRecorded) {
    this.dice = Dice.named(seed, "fencing");
    RestartPolicy restarts =
        new RestartPolicy(RestartPolicy.Scope.ALL, List.of(), Duration.ZERO, 0, 100);
    this.world =
        new World(
            seed,
            isRecorded,
            new World.Settings(Timing.DEFAULT, Duration.ofMillis(500), restarts, false),
            this);
  }

  /** Plays a seed, and returns the invariant that did not hold. */
  public static Optional<String> violationIn(long seed) {
    return play(seed, false).violation();
  }

  static SeedResult play(long seed, boolean isRecorded) {
    FencingRun run = new FencingRun(seed, isRecorded);
    try (World world = run.world) {
      run.setUp();
      for (int i = 0; i < FAULTS; i++) {
        run.suffer(run.dice.pick(List.of(Fault.values())), run.dice.pick(world.hosts()));
        run.pass(run.dice.chance(0.3) ? 0 : 70, 90);
      }
      run.cutPower();
      return SeedResult.of(world);
    }
  }

  private void setUp() {
    long hosts = dice.between(2, 4);
    for (int i = 1; i <= hosts; i++) {
      world.addHost("kvm" + i, true, 100).traits().add(Trait.FENCE_COMMAND);
    }
    if (dice.chance(0.2)) {
      dice.pick(world.hosts()).traits().add(Trait.DROPS_PINGS);
    }
    for (FailoverHost host : world.hosts()) {
      host.boot();
      pass(0, 20); // The hosts renew and ask at different moments.
    }
    pass(90, 90);
    for (FailoverHost host : world.hosts()) {
      Vm guest = world.addGuest("guest-of-" + host, Optional.empty(), 1, false);
      SimDefinition definition = new SimDefinition(guest, guest.toString(), 1, "");
      host.files().define(definition);
      SimDaemon daemon = host.daemon().orElseThrow();
      daemon.spawn("start", () -> daemon.libvirt().startByHand(definition));
    }
    pass(70, 70);
  }

  /** Lets a random number of seconds pass. */
  private void pass(long min, long max) {
    world.pass(seconds(min, max));
  }

  private long seconds(long min, long max) {
    return dice.between(min * World.SECOND, max * World.SECOND);
  }

  private void suffer(Fault fault, FailoverHost host) {
    host.log("suffers " + fault);
    world.count(fault.name());
    switch (fault) {
      case DAEMON_STANDS_STILL -> {
        long time = seconds(1, 22);
        host.freeze(time);
        world.pass(time + 1);
      }
      case NETWORK -> during(host, Trait.NO_NETWORK, seconds(1, 100));
      case FIREWALL -> during(host, Trait.CLOSED_FIREWALL, seconds(1, 100));
      case STORAGE_OF_ONE_HOST -> withoutStorage(List.of(host), () -> pass(1, 22));
      case NETWORK_WHILE_STORAGE_HANGS ->
          withoutStorage(
              List.of(host),
              () -> {
                pass(23, 24); // By now one of its renewals has met the fault.
                during(host, Trait.NO_NETWORK, seconds(6, 10));
              });
      case SLOW_NAS -> whileSlow(() -> pass(10, 100));
      case NETWORK_WHILE_NAS_IS_SLOW ->
          whileSlow(() -> during(host, Trait.NO_NETWORK, seconds(6, 40)));
      case NAS_REBOOTS -> withoutStorage(world.hosts(), () -> pass(5, 45));
      case SWITCH_REBOOTS -> rebootSwitch();
    }
  }

  private void during(FailoverHost host, Trait trait, long nanos) {
    host.traits().add(trait);
    world.pass(nanos);
    host.traits().remove(trait);
  }

  private void withoutStorage(List<FailoverHost> hosts, Runnable meanwhile) {
    DiskFaults.Outage how = dice.pick(List.of(DiskFaults.Outage.values()));
    hosts.forEach(it -> world.disk().takeDown(it.id(), how));
    meanwhile.run();
    for (FailoverHost host : hosts) {
      pass(0, hosts.size() == 1 ? 0 : 3); // Each client reconnects by its own back-off.
      world.disk().bringUp(host.id());
    }
  }

  private void whileSlow(Runnable meanwhile) {
    world.faults().slowDown(seconds(0, 1), seconds(0, 4));
    meanwhile.run();
    world.faults().slowDown(0, 0);
  }

  private void rebootSwitch() {
    long last = 0;
    for (FailoverHost host : world.hosts()) {
      long up = seconds(6, 25);
      setPort(host, seconds(0, 1), up);
      if (dice.chance(0.3)) {
        long down = up + seconds(2, 8);
        up = down + seconds(6, 10);
        setPort(host, down, up);
      }
      last = Math.max(last, up);
    }
    world.pass(last + 1);
  }

  /** Takes a host's only port down and up again, after so many nanoseconds. */
  private void setPort(FailoverHost host, long down, long up) {
    world.scheduler().after(down, () -> host.setPort(false));
    world.scheduler().after(up, () -> host.setPort(true));
  }

  private void cutPower() {
    // A long fault may have cost a host its leases, or its power after the usual time.
    for (int i = 0; i < 1000 && !isHealthy(); i++) {
      pass(1, 1);
    }
    pass(150, 170);
    world.awaitProgress(Duration.ofMinutes(10), it -> it.running().isEmpty());
    if (world.violation().isPresent()) {
      return;
    }
    Vm guest = dice.pick(world.guests());
    FailoverHost host = guest.running().orElseThrow().host();
    boolean isPinged = !host.traits().contains(Trait.DROPS_PINGS);
    host.diePermanently();
    long begun = world.scheduler().now();
    while (guest.running().isEmpty() && world.violation().isEmpty()) {
      long taken = (world.scheduler().now() - begun) / World.SECOND;
      if (taken >= (isPinged ? FAILOVER_SECONDS : 70)) {
        world
            .scheduler()
            .fail(Invariant.SLOW_FAILOVER, guest + " does not run after " + taken + " s");
      }
      world.pass(World.SECOND / 10);
    }
    world.count(
        "failover within %2d s"
            .formatted(Math.ceilDiv(world.scheduler().now() - begun, World.SECOND)));
    pass(60, 60); // The messages about the failover are checked, too.
  }

  private boolean isHealthy() {
    return world.hosts().stream()
        .allMatch(host -> host.daemon().flatMap(it -> it.watch().member()).isPresent());
  }
}
