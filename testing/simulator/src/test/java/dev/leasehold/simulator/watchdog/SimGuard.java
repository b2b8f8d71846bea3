// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.watchdog;

import dev.leasehold.daemon.guard.DeviceFeeder;
import dev.leasehold.daemon.guard.DeviceState;
import dev.leasehold.daemon.guard.GuardLink;
import dev.leasehold.daemon.guard.GuardState;
import dev.leasehold.daemon.guard.GuardedHolder;
import dev.leasehold.daemon.guard.HolderStopper;
import dev.leasehold.daemon.guard.Orders;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.simulator.host.SimProcess;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * One guard process: the real {@link DeviceFeeder} and {@link HolderStopper}, without the socket.
 */
final class SimGuard {
  private static final Duration DELIVERY = Duration.ofMillis(1);
  private static final Duration ANSWER_TIMEOUT = Duration.ofSeconds(5);

  private final Host host;
  private final DeviceFeeder feeder;
  private final HolderStopper stopper;
  private boolean hasDaemon;
  boolean isFrozen;
  boolean wasFrozenAtDeadline;

  private SimGuard(Host host) {
    this.host = host;
    this.feeder = new DeviceFeeder(new Chip.Port(host.chips, this), host.clock, host::log);
    this.stopper =
        new HolderStopper(
            host.processesOf(
                host.newContext("guard"),
                host.processes.start("guard", SimProcess.SignalBehavior.COOPERATIVE)),
            host.clock,
            host::log);
    tick();
  }

  private boolean answers() {
    return !isFrozen && host.guard.equals(Optional.of(this));
  }

  private void tick() {
    wasFrozenAtDeadline |= isFrozen && feeder.orders().isExpiring(host.clock.monotonicSeconds());
    if (answers()) {
      feeder.feed();
      if (!hasDaemon) {
        stopper.stopExpired();
      }
      if (host.daemon.isEmpty() && !stopper.hasLiveHolders() && feeder.retire()) {
        end();
      }
    }
    if (host.guard.filter(it -> it != this).isEmpty()) {
      host.scheduler.after(DeviceFeeder.INTERVAL.toNanos(), this::tick);
    }
  }

  void daemonEnded() {
    hasDaemon = false;
  }

  void end() {
    host.log("the guard ends");
    host.chips.forEach(chip -> chip.closeFor(this));
    host.guard = Optional.empty();
  }

  /** The port of one daemon, which calls {@code step} around each effect. */
  static final class Link implements GuardLink {
    private final Host host;
    private final Tasks tasks;
    private final Runnable step;
    private final GuardState found;
    private Optional<SimGuard> connected;
    private Optional<List<GuardedHolder>> holders = Optional.empty();

    Link(Host host, Tasks tasks, Runnable step) {
      this.host = host;
      this.tasks = tasks;
      this.step = step;
      this.connected = host.guard;
      this.found =
          reach()
              .map(it ->
                  new GuardState(
                      it.feeder.orders(),
                      it.feeder.state(),
                      it.stopper.holders(),
                      OptionalInt.empty()))
              .orElse(GuardState.NONE);
    }

    private Optional<SimGuard> reach() {
      tasks.sleep(connected.filter(it -> it.isFrozen).isPresent() ? ANSWER_TIMEOUT : DELIVERY);
      connected = connected.filter(SimGuard::answers);
      return connected;
    }

    @Override
    public GuardState found() {
      return found;
    }

    @Override
    public DeviceState send(Orders orders) throws IOException {
      step.run();
      DeviceState state =
          reach().orElseThrow(() -> new IOException("no answer")).feeder.apply(orders);
      step.run();
      tasks.sleep(DELIVERY);
      return state;
    }

    @Override
    public void replace(boolean mayKill) throws IOException {
      step.run();
      if (host.guard.isPresent() && !mayKill) {
        throw new IOException("the guard hangs");
      }
      host.guard.ifPresent(SimGuard::end);
      tasks.sleep(Duration.ofMillis(host.dice.between(200, 2000)));
      step.run();
      host.log("a guard starts");
      host.guard = Optional.of(new SimGuard(host));
      connected = host.guard;
      holders.ifPresent(this::setHolders);
    }

    @Override
    public void setHolders(List<GuardedHolder> all) {
      step.run();
      holders = Optional.of(new ArrayList<>(all));
      connected.ifPresent(guard -> {
        guard.stopper.set(all);
        guard.hasDaemon = true;
      });
    }

    @Override
    public void addHolders(List<GuardedHolder> more) {
      step.run();
      holders.orElseThrow().addAll(more);
      connected.ifPresent(guard -> guard.stopper.add(more));
    }
  }
}
