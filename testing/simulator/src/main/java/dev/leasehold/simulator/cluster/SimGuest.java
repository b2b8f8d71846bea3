// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.cluster;

import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.simulator.node.Grant;
import dev.leasehold.simulator.node.Node;
import dev.leasehold.simulator.node.NodeException;
import dev.leasehold.simulator.node.WantedLease;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * A guest: a process that acquires leases on disks, writes to the disks while it believes that it
 * holds them, and ends. This code runs as a task of the daemon, because a {@link SimProcess} is
 * only a state.
 */
final class SimGuest {

  private static final long SECOND = 1_000_000_000L;

  private final Operator operator;
  private final Machine machine;
  private final World world;
  private final Dice dice;
  private final SimProcess process;
  private final Map<String, Boolean> held = new LinkedHashMap<>();

  SimGuest(Operator operator, SimProcess process) {
    this.operator = operator;
    this.machine = operator.machine();
    this.world = machine.world();
    this.dice = new Dice(operator.dice().any());
    this.process = process;
  }

  void run() {
    run(client -> acquire(client, wants()));
  }

  /**
   * @param start acquires the guest's first leases, and returns whether it has got them
   */
  private void run(Predicate<Node.Client> start) {
    try {
      Node.Client client = operator.node().connect(process);
      if (machine.plan().connections() || machine.plan().original()) {
        closeWithProcess(client);
      }
      if (start.test(client)) {
        live(client);
      }
    } catch (NodeException e) {
      machine.log(process.name() + ": connection refused: " + e.code());
    }
    held.keySet().forEach(this::finishWriting);
    process.end();
  }

  /** Continues the guest under a new daemon, after its daemon was killed. */
  void resume() {
    world.checker().usesOf(process).forEach(use -> held.put(use.resource(), use.shared()));
    try {
      Node.Client client = operator.node().connection(process);
      requireAll(client.held());
      if (world.closing()) {
        return; // the guest lives until the run kills it
      }
      if (machine.plan().connections()) {
        closeWithProcess(client);
      }
      for (String unknown : client.held()) {
        if (!held.containsKey(unknown)) {
          client.release(unknown); // the guest never got the reply to this acquisition
        }
      }
      live(client);
    } catch (NodeException e) {
      requireAll(List.of());
    }
    held.keySet().forEach(this::finishWriting);
    process.end();
  }

  private void requireAll(List<String> known) {
    if (process.alive() && operator.joined() && !known.containsAll(held.keySet())) {
      world
          .scheduler()
          .fail(
              Invariant.LOST_BY_RESTART,
              process.name() + " has " + held.keySet() + ", and the new daemon knows of " + known);
    }
  }

  /** The connection ends with the process; the daemon notices a little later. */
  private void closeWithProcess(Node.Client client) {
    Scheduler scheduler = operator.context().scheduler();
    process.onEnd(() ->
        scheduler.after(
            dice.between(100_000, 5_000_000),
            () -> {
              if (!operator.context().group().dead()) {
                scheduler.start(operator.context().group(), "close", client::close);
              }
            }));
  }

  /** Sometimes adds a higher num_hosts to a wanted lease, for the hosts with high ids. */
  private WantedLease withRoom(WantedLease want) {
    int room = world.plan().raisedRoom();
    return room == 0 || dice.chance(0.6)
        ? want
        : new WantedLease(want.resource(), want.shared(), want.create(), room);
  }

  private List<WantedLease> wants() {
    boolean several = dice.chance(0.3);
    List<WantedLease> wants = new ArrayList<>();
    for (String resource : world.resources()) {
      boolean shared = dice.chance(0.35);
      boolean create = dice.chance(0.7) && !world.plan().has(Fault.C_HOSTS);
      if (several && dice.chance(0.7)) {
        wants.add(new WantedLease(resource, shared, create));
      }
    }
    if (wants.isEmpty()) {
      wants.add(
          new WantedLease(
              world.someResource(dice),
              dice.chance(0.35),
              dice.chance(0.7) && !world.plan().has(Fault.C_HOSTS)));
    }
    return wants.stream().map(this::withRoom).toList();
  }

  private boolean acquire(Node.Client client, List<WantedLease> wants) {
    List<String> names = wants.stream().map(WantedLease::resource).toList();
    machine.log(process.name() + " wants " + wants);
    // A patient guest retries every second while the holder lives. That is slow to simulate, and
    // tests nothing about outages.
    boolean isPatient = dice.chance(world.plan().statesTerms() ? 0.04 : 0.3);
    Duration maxWait = isPatient ? Duration.ofSeconds(1 + dice.below(60)) : Duration.ZERO;
    return take(client, names, () -> client.acquire(wants, maxWait));
  }

  /** A call that acquires leases. */
  private interface LeaseCall {
    List<Grant> run() throws NodeException;
  }

  private boolean take(Node.Client client, List<String> names, LeaseCall call) {
    try {
      for (Grant grant : call.run()) {
        machine.log(process.name() + " holds " + grant);
        world.checker().granted(machine, operator.node(), operator.generation(), process, grant);
        held.put(grant.resource(), grant.shared());
      }
      return process.alive();
    } catch (NodeException e) {
      machine.log(process.name() + " refused: " + e.code() + " " + e.getMessage());
      world.refusal(e.code());
      world.checker().refused(machine, process, names, client);
      return false;
    }
  }

  private void live(Node.Client client) {
    int steps = dice.below(3);
    for (int i = 0; i < steps && process.alive() && !world.closing(); i++) {
      work();
      if (process.alive() && !held.isEmpty()) {
        change(client);
      }
    }
    if (process.alive()) {
      work();
    }
    if (process.alive() && dice.chance(0.5)) {
      for (String resource : List.copyOf(held.keySet())) {
        release(client, resource);
      }
    }
  }

  private void work() {
    long until = operator.context().scheduler().now() + dice.around(20 * SECOND);
    boolean sitsOutOutages = world.plan().statesTerms() && dice.chance(0.8);
    while (process.alive()
        && !world.closing()
        && (operator.context().scheduler().now() < until || (sitsOutOutages && isCutOff()))) {
      operator.tasks().sleep(Duration.ofNanos(dice.between(SECOND / 2, 3 * SECOND)));
    }
  }

  private boolean isCutOff() {
    return world.disk().pathDown(machine.plan().lane());
  }

  private void change(Node.Client client) {
    String resource = dice.pick(List.copyOf(held.keySet()));
    if (Boolean.FALSE.equals(held.get(resource)) && world.chance(dice, Fault.HANDOVER, 2)) {
      handOver(client, resource);
    } else if (dice.chance(0.5)) {
      convert(client, resource, !Boolean.TRUE.equals(held.get(resource)));
    } else {
      release(client, resource);
      if (process.alive() && dice.chance(0.6)) {
        acquire(client, List.of(new WantedLease(resource, dice.chance(0.35), false)));
      }
    }
  }

  /**
   * Plays the source of a migration. It converts back or releases at any moment, whatever the
   * destination has done by then.
   */
  private void handOver(Node.Client client, String resource) {
    finishWriting(resource);
    startElsewhere(guest -> guest.run(its -> guest.arrive(its, resource)));
    if (dice.chance(0.5)) {
      startElsewhere(guest -> guest.run(its -> guest.interfere(its, resource)));
    }
    convert(client, resource, true);
    hesitate();
    if (dice.chance(0.5)) {
      convert(client, resource, false);
    } else {
      release(client, resource);
    }
  }

  private void startElsewhere(Consumer<SimGuest> role) {
    List<Machine> others =
        world.machines().stream()
            .filter(other -> !other.equals(machine) && !other.daemonPaused() && other.isMember())
            .toList();
    Machine.Daemon daemon = others.isEmpty() ? null : dice.pick(others).daemon();
    if (daemon != null && !world.closing()) {
      daemon.operator().startGuest(role);
    }
  }

  /** Plays the destination of a migration, and returns whether it has got the lease. */
  private boolean arrive(Node.Client client, String resource) {
    hesitate();
    machine.log(process.name() + " wants the offered " + resource);
    if (dice.chance(0.1) && world.plan().has(Fault.DAEMON_KILL)) {
      world.scheduler().after(moment(), () -> Nemesis.killDaemon(machine));
    }
    if (!take(client, List.of(resource), () -> client.acquireInHandover(resource))) {
      return false;
    }
    world.count(Fault.HANDOVER.name());
    hesitate();
    convert(client, resource, false);
    return true;
  }

  /** Asks for a lease in the middle of a hand-over, and returns whether the lease was granted. */
  private boolean interfere(Node.Client client, String resource) {
    hesitate();
    return acquire(client, List.of(new WantedLease(resource, dice.chance(0.3), false)));
  }

  private void hesitate() {
    operator.tasks().sleep(Duration.ofNanos(moment()));
  }

  /** Draws the nanoseconds of a part of a transfer, of a few transfers, or of many. */
  private long moment() {
    return 1 + dice.around(dice.pick(List.of(SECOND / 2000, SECOND / 200, SECOND / 20)));
  }

  private void convert(Node.Client client, String resource, boolean shared) {
    if (machine.plan().original()) {
      return;
    }
    if (shared) {
      finishWriting(resource);
      world.checker().downgraded(process, resource);
    }
    try {
      Grant grant = client.convert(resource, shared);
      machine.log(process.name() + " converted to " + grant);
      world.checker().granted(machine, operator.node(), operator.generation(), process, grant);
      held.put(resource, shared);
    } catch (NodeException e) {
      machine.log(process.name() + ": conversion of " + resource + " refused: " + e.code());
    }
  }

  /**
   * Waits until the guest's writes to a disk have landed, as a guest does that gives a disk up
   * cleanly.
   */
  private void finishWriting(String resource) {
    while (process.alive() && world.writes().inFlight(process, resource)) {
      operator.tasks().sleep(Duration.ofSeconds(1));
    }
  }

  private void release(Node.Client client, String resource) {
    finishWriting(resource);
    machine.log(process.name() + " releases " + resource);
    world.checker().ended(process, resource);
    held.remove(resource);
    try {
      client.release(resource);
    } catch (NodeException e) {
      machine.log(process.name() + ": release of " + resource + ": " + e.code());
    }
  }
}
