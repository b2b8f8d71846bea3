// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.host.SimTasks;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.node.Node;
import dev.leasehold.simulator.node.NodeException;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * Drives one daemon process from the outside for as long as it lives: joins, starts guests, and
 * issues other commands at random.
 */
final class Operator {

  private static final int MAX_GUESTS = 4;

  private final Machine machine;
  private final World world;
  private final Node node;
  private final SimContext context;
  private final SimProcess daemon;
  private final SimTasks tasks;
  private final Dice dice;
  private long generation;
  private boolean joined;
  private int guests;
  private boolean cleaning;

  Operator(Machine machine, Node node, SimContext context, SimProcess daemon) {
    this.machine = machine;
    this.world = machine.world();
    this.node = node;
    this.context = context;
    this.daemon = daemon;
    this.tasks = new SimTasks(context);
    this.dice = new Dice(machine.dice().any());
  }

  Machine machine() {
    return machine;
  }

  Node node() {
    return node;
  }

  SimContext context() {
    return context;
  }

  SimTasks tasks() {
    return tasks;
  }

  Dice dice() {
    return dice;
  }

  long generation() {
    return generation;
  }

  boolean joined() {
    return joined && node.member();
  }

  void run() {
    Machine.Legacy before = machine.legacy();
    if (before != null) {
      resume(before);
    }
    while (true) {
      if (!joined() && !machine.isShuttingDown()) {
        join();
      }
      tasks.sleep(Duration.ofNanos(dice.around(world.plan().pace() * 1_000_000_000L) + 1));
      if (!world.closing() && joined()) {
        actRandomly();
      }
    }
  }

  private void resume(Machine.Legacy before) {
    try {
      generation = node.resume(before.left());
      joined = true;
      machine.tookOver(true);
      world.count("RESUME");
      machine.log("goes on as host id " + node.hostId() + " generation " + generation);
      world.checker().joined(machine, node, generation);
      for (SimProcess process : machine.processes().all()) {
        if (process != daemon && world.checker().holdsSomething(process)) {
          guests++;
          SimGuest guest = new SimGuest(this, process);
          tasks.start(process.name(), () -> finish(guest::resume));
        }
      }
    } catch (NodeException e) {
      machine.log("cannot go on: " + e.code() + " " + e.getMessage());
      // the engine stops the earlier holders, and does not rejoin before they are gone
      machine.tookOver(false);
    }
  }

  /** Confirms on this machine that another machine is fenced. */
  void fence(Machine other, Machine.Identity host) {
    Machine.Daemon own = machine.daemon();
    if (own != null) {
      tasks.start(
          "fence", () -> new Fencing(machine, context, own.storage()).confirmFenced(other, host));
    }
  }

  private void finish(Runnable guest) {
    try {
      guest.run();
    } finally {
      guests--;
    }
  }

  private void join() {
    try {
      joined = false;
      generation = node.join();
      joined = true;
      machine.joinedAs(node.hostId(), generation);
      machine.log("joined as host id " + node.hostId() + " generation " + generation);
      world.checker().joined(machine, node, generation);
    } catch (NodeException e) {
      machine.log("join refused: " + e.code() + " " + e.getMessage());
      world.refusedJoins++;
      tasks.sleep(Duration.ofNanos(dice.between(1_000_000_000L, 5_000_000_000L)));
    }
  }

  private void actRandomly() {
    if (world.chance(dice, Fault.LEAVE, 0.03)) {
      leave();
    } else if (world.chance(dice, Fault.REQUEST, 0.1)) {
      request();
    } else if (!cleaning && world.chance(dice, Fault.CLEANUP, 0.3)) {
      cleaning = true;
      tasks.start("cleanup", this::cleanUp);
    } else {
      startGuest(SimGuest::run);
    }
  }

  private void leave() {
    machine.recordFault();
    machine.log("leaves the lockspace");
    joined = false;
    try {
      node.leave();
      machine.log("left the lockspace");
      world.checker().left(node);
    } catch (NodeException e) {
      machine.log("leaving refused: " + e.code());
    }
  }

  /** Leaves the lockspace for good, because the machine is shut down. */
  void leaveAndThen(Runnable powerOff) {
    tasks.start(
        "shutdown",
        () -> {
          leave();
          powerOff.run();
        });
  }

  private void request() {
    String resource = world.someResource(dice);
    try {
      world.machines().forEach(Machine::recordFault);
      node.request(resource, dice.chance(0.5));
      machine.log("requested " + resource);
    } catch (NodeException e) {
      machine.log("request of " + resource + " refused: " + e.code());
    }
  }

  private void cleanUp() {
    try {
      world.resources().forEach(this::removeUnused);
    } finally {
      cleaning = false;
    }
  }

  private void removeUnused(String resource) {
    try {
      Node.Removal removal = node.claim(resource);
      machine.log("cleanup holds " + removal.grant());
      world.checker().granted(machine, node, generation, daemon, removal.grant());
      remove(removal);
    } catch (NodeException e) {
      machine.log("cleanup does not get " + resource + ": " + e.code() + " " + e.getMessage());
    }
  }

  private void remove(Node.Removal removal) {
    String resource = removal.grant().resource();
    try {
      removal.remove();
      world.count(Fault.CLEANUP.name());
      machine.log("cleanup removed " + resource);
    } catch (NodeException e) {
      machine.log("cleanup leaves " + resource + ": " + e.code() + " " + e.getMessage());
    }
    world.checker().ended(daemon, resource);
    removal.drop();
  }

  /** Starts a guest that plays {@code role}, if this host has room for it. */
  void startGuest(Consumer<SimGuest> role) {
    if (guests >= MAX_GUESTS) {
      return;
    }
    boolean unkillable = world.chance(dice, Fault.UNKILLABLE_GUEST, 0.1);
    boolean stubborn = world.chance(dice, Fault.STUBBORN_GUEST, 0.3);
    long stop = dice.between(1_000_000, 5_000_000_000L);
    SimProcess.SignalBehavior signalBehavior =
        new SimProcess.SignalBehavior(stubborn, unkillable, stop);
    SimProcess process =
        machine
            .processes()
            .start("guest " + world.nextGuest() + "@" + machine.plan().lane(), signalBehavior);
    process.onEnd(() -> world.checker().processEnded(process));
    process.whenStopped(() -> world.checker().stopped(machine, process));
    guests++;
    SimGuest guest = new SimGuest(this, process);
    tasks.start(process.name(), () -> finish(() -> role.accept(guest)));
  }
}
