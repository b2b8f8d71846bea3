// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.watchdog;

import dev.leasehold.daemon.watchdog.WdmdLink;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.linux.watchdog.WatchdogDevice;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/**
 * A model of wdmd 3.8.5 (docs/spec/algorithms.md 6.2), and of the copies of its connections that
 * systemd keeps.
 */
final class ModelWdmd {
  private static final int FIRE_TIMEOUT = 60;

  private final Host host;
  private final List<Connection> connections = new ArrayList<>();
  private Optional<Chip> chip = Optional.empty();
  private Optional<WatchdogDevice> device = Optional.empty();

  private static final class Connection {
    final String test;
    long expiry;
    boolean isDead;
    boolean isTaken = true;

    Connection(String test) {
      this.test = test;
    }
  }

  ModelWdmd(Host host) {
    this.host = host;
  }

  /** Starts wdmd, which exits at once if it cannot open the device. */
  void start(Chip its) {
    try {
      device = Optional.of(its.open(this));
      chip = Optional.of(its);
      device.get().setFireTimeout(FIRE_TIMEOUT);
    } catch (IOException e) {
      host.log("wdmd does not start: " + e.getMessage());
    }
  }

  /** Feeds the device, or closes it while a test fails. */
  void tick() {
    long now = host.clock.monotonicSeconds();
    if (connections.stream().anyMatch(it -> it.expiry != 0 && now >= it.expiry - 1)) {
      device.ifPresent(WatchdogDevice::abandon);
      device = Optional.empty();
    } else if (chip.isPresent()) {
      chip.get().closeFor(this);
      start(chip.get());
    }
  }

  /** Adds the test of another client, which has died. */
  void addDeadClient() {
    connections.add(new Connection("another client"));
    connections.getLast().expiry = host.clock.monotonicSeconds() + 10;
    connections.getLast().isDead = true;
  }

  void daemonEnded() {
    connections.forEach(it -> it.isTaken = false);
  }

  /** Closes the connections that no daemon has. */
  void closeRest() {
    connections.forEach(it -> it.isDead |= !it.isTaken);
    connections.removeIf(it -> it.isDead && it.expiry == 0);
  }

  /** Returns the port of one daemon, which calls {@code step} around each effect. */
  WdmdLink linkFor(Runnable step) {
    return new WdmdLink() {
      @Override
      public boolean runs() {
        return chip.isPresent();
      }

      @Override
      public OptionalInt fireTimeout() {
        return runs() ? OptionalInt.of(FIRE_TIMEOUT) : OptionalInt.empty();
      }

      @Override
      public OptionalLong deadTestExpiry() {
        return connections.stream().filter(it -> it.isDead).mapToLong(it -> it.expiry).min();
      }

      @Override
      public Optional<String> lateDevice(int fireTimeout) {
        return chip.filter(it -> it.countsTwice).map(it -> it.path);
      }

      @Override
      public Optional<Watchdog.Test> inherit(String test, int fireTimeout) {
        Optional<Connection> kept =
            connections.reversed().stream()
                .filter(it -> it.test.equals(test) && !it.isDead)
                .findFirst();
        kept.ifPresent(it -> it.isTaken = true);
        return kept.map(it -> testOf(it, step));
      }

      @Override
      public Watchdog.Test open(String test, int fireTimeout) throws WatchdogException {
        step.run();
        if (!runs() || fireTimeout != FIRE_TIMEOUT) {
          throw new WatchdogException("wdmd refuses");
        }
        connections.add(new Connection(test));
        return testOf(connections.getLast(), step);
      }
    };
  }

  private Watchdog.Test testOf(Connection connection, Runnable step) {
    return new Watchdog.Test() {
      @Override
      public void live(long renewalSeconds, long expireSeconds) {
        step.run();
        connection.expiry = expireSeconds;
        step.run();
      }

      @Override
      public void clear() {
        live(0, 0);
      }

      @Override
      public void close() {
        step.run();
        if (connection.expiry == 0) {
          connections.remove(connection);
        }
      }
    };
  }
}
