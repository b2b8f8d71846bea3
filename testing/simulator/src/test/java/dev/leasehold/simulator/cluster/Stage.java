// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.simulator.disk.SimDisk;
import dev.leasehold.simulator.disk.SimFile;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Trace;
import dev.leasehold.simulator.node.Grant;
import dev.leasehold.simulator.node.Node;
import dev.leasehold.simulator.node.NodeException;
import dev.leasehold.simulator.node.WantedLease;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;

/** A cluster in which nothing happens but what a test brings about. */
final class Stage implements AutoCloseable {

  static final long SECOND = 1_000_000_000L;
  static final String DISK = "disk1";
  static final String OTHER_DISK = "disk2";

  private final World world;

  /** Machines with these io timeouts, two leases, and W 60. */
  Stage(long seed, boolean autoIds, Map<Fault, Double> faults, int... ioTimeouts) {
    this(seed, true, autoIds, faults, ioTimeouts);
  }

  /** The same, with or without watchdogs. */
  Stage(
      long seed, boolean watchdog, boolean autoIds, Map<Fault, Double> faults, int... ioTimeouts) {
    List<HostPlan> hosts =
        IntStream.rangeClosed(1, ioTimeouts.length)
            .mapToObj(lane ->
                new HostPlan(
                    lane, lane, "", false, ioTimeouts[lane - 1], 0, 0, false, false, false, false))
            .toList();
    this.world =
        new World(
            new ClusterPlan(seed, 512, 60, watchdog, hosts, 2, 8, 2, 0, 1, faults, autoIds),
            new Trace(Boolean.getBoolean("leasehold.simulate.told")));
    // No guests but ours.
    world.close(true);
  }

  World world() {
    return world;
  }

  Machine host(int lane) {
    return world.machines().get(lane - 1);
  }

  /** Does something at the moment at which a host sends its first write to the lockspace. */
  void whenSent(int lane, Runnable action) {
    world
        .disk()
        .monitor(
            new SimDisk.Monitor() {
              private boolean done;

              @Override
              public void landed(
                  SimFile file, int sector, byte[] before, byte[] after, int writer) {}

              @Override
              public void sent(SimFile file, int sector, int writer) {
                if (!done && writer == lane && file.originalName().equals(Node.AREA)) {
                  done = true;
                  world.scheduler().after(0, action);
                }
              }
            });
  }

  void pass(long seconds) {
    world.scheduler().run(world.scheduler().now() + seconds * SECOND, Long.MAX_VALUE);
  }

  /** Starts a guest that asks for the disk once a second until it has it. */
  SimProcess guest(int lane) {
    return guest(lane, new WantedLease(DISK, false, false));
  }

  /** Starts a guest that asks for its disks once a second until it has them. */
  SimProcess guest(int lane, WantedLease... wants) {
    Machine machine = host(lane);
    SimProcess guest =
        machine.processes().start("guest of " + machine, SimProcess.SignalBehavior.COOPERATIVE);
    guest.onEnd(() -> world.checker().processEnded(guest));
    guest.whenStopped(() -> world.checker().stopped(machine, guest));
    world
        .scheduler()
        .after(
            0,
            () -> {
              Machine.Daemon daemon = daemon(machine);
              world
                  .scheduler()
                  .start(
                      daemon.context().group(),
                      guest.name(),
                      () -> ask(machine, daemon, guest, List.of(wants)));
            });
    return guest;
  }

  private static Machine.Daemon daemon(Machine machine) {
    Machine.Daemon daemon = machine.daemon();
    if (daemon == null || !daemon.operator().joined()) {
      throw new IllegalStateException(machine + " is not a member");
    }
    return daemon;
  }

  private void ask(
      Machine machine, Machine.Daemon daemon, SimProcess guest, List<WantedLease> wants) {
    while (guest.alive()) {
      try {
        Node.Client client = daemon.node().connect(guest);
        for (Grant grant : client.acquire(wants, Duration.ZERO)) {
          machine.log(guest.name() + " holds " + grant);
          world
              .checker()
              .granted(machine, daemon.node(), daemon.operator().generation(), guest, grant);
        }
        return;
      } catch (NodeException e) {
        machine.log(guest.name() + " refused: " + e.code() + " " + e.getMessage());
        daemon.operator().tasks().sleep(Duration.ofSeconds(1));
      }
    }
  }

  /** The guest gives a disk back, and goes on with the others. */
  void release(int lane, SimProcess guest, String disk) {
    Machine.Daemon daemon = daemon(host(lane));
    world
        .scheduler()
        .start(
            daemon.context().group(),
            "release of " + disk,
            () -> {
              world.checker().ended(guest, disk);
              try {
                daemon.node().connection(guest).release(disk);
              } catch (NodeException e) {
                throw new AssertionError(e);
              }
            });
    pass(2);
  }

  /** The lease of the disk. */
  SimFile lease() {
    return world.disk().find(Node.DIRECTORY + "/" + DISK).orElseThrow();
  }

  /** Somebody removes all lease files; who has them open still has them. */
  void removeLeaseFiles() {
    world.disk().remove(Node.AREA);
    world.resources().forEach(disk -> world.disk().remove(Node.DIRECTORY + "/" + disk));
  }

  /** Whether it has the disk and is alive. */
  boolean holds(SimProcess guest) {
    return world.checker().holdsSomething(guest);
  }

  /** Lets time pass until a host is a member. */
  void passUntilJoined(int lane, int maxSeconds) {
    for (int i = 0; i < maxSeconds; i++) {
      Machine.Daemon daemon = host(lane).daemon();
      if (daemon != null && daemon.operator().joined()) {
        return;
      }
      pass(1);
    }
  }

  /** Lets time pass until a guest has the disk. */
  void passUntilHeld(SimProcess guest, int maxSeconds) {
    for (int i = 0; i < maxSeconds && !holds(guest); i++) {
      pass(1);
    }
    if (!holds(guest)) {
      throw new AssertionError(guest.name() + " does not get the disk; " + timeline());
    }
  }

  /** A watchdog has reset a machine although nothing that a guest wrote could land any more. */
  Optional<String> needlessReset() {
    boolean needed = world.counts().containsKey(GuestWrites.NOT_CUT_OFF);
    return world.counts().containsKey("watchdog") && !needed
        ? Optional.of(Invariant.NEEDLESS.violated("a machine was reset for nothing"))
        : Optional.empty();
  }

  Optional<String> violation() {
    return world.scheduler().violation().map(found -> found.invariant() + ": " + found.message());
  }

  String timeline() {
    StringBuilder text = new StringBuilder("seed " + world.plan().seed());
    for (Trace.Line line : world.scheduler().trace().lines()) {
      text.append('\n')
          .append(line.nanos() / 1_000_000)
          .append(" ms h")
          .append(line.lane())
          .append(": ")
          .append(line.text());
    }
    return text.toString();
  }

  @Override
  public void close() {
    world.close();
  }
}
