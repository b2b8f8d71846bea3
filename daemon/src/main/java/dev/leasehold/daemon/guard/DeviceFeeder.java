// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import dev.leasehold.lease.Clock;
import dev.leasehold.linux.watchdog.WatchdogDevice;
import dev.leasehold.linux.watchdog.WatchdogDevices;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Feeds the watchdog device by the daemon's last {@link Orders}, whether or not that daemon still
 * runs. <b>The timer is never started anew at or after a deadline</b>, so the host is reset within
 * the fire timeout of that deadline (docs/spec/algorithms.md 1.3). An open, a new timeout and a
 * close all start the timer anew, as a ping does. Thread-safe.
 */
public final class DeviceFeeder {
  /** The time between two calls of {@link #feed}. */
  public static final Duration INTERVAL = Duration.ofSeconds(1);

  private final WatchdogDevices devices;
  private final Clock clock;
  private final Consumer<String> log;

  /**
   * The messages of the timeouts that devices have refused, so that no device is started again and
   * again in vain.
   */
  private final Map<Attempt, String> refusals = new HashMap<>();

  private Orders orders = Orders.NONE;
  private DeviceState state = DeviceState.NONE;

  /** The device of {@link #state}; empty also while that device is left to fire. */
  private Optional<WatchdogDevice> open = Optional.empty();

  private record Attempt(String path, int fireTimeout) {}

  /**
   * Creates a feeder without orders.
   *
   * @param log takes urgent messages, and must not block
   */
  public DeviceFeeder(WatchdogDevices devices, Clock clock, Consumer<String> log) {
    this.devices = devices;
    this.clock = clock;
    this.log = log;
  }

  /** Returns the last orders. */
  public synchronized Orders orders() {
    return orders;
  }

  /** Returns the result of the last {@link #feed}. */
  public synchronized DeviceState state() {
    return state;
  }

  /** Takes new orders, and carries them out at once. */
  public synchronized DeviceState apply(Orders next) {
    orders = next;
    feed();
    return state;
  }

  /** Pings the device unless a deadline is near, and opens or stops a device as the orders say. */
  public synchronized void feed() {

    if (orders.isExpiring(clock.monotonicSeconds())) {
      starve();
      return;
    }
    if (open.isEmpty() && state.path().isPresent()) {
      log.accept("no lease is about to expire any more, so the watchdog is fed again");
      openOneOf(List.of(state.path().get()));
    }
    if (state.path().filter(orders.devices()::contains).isEmpty()) {
      stop();
    }
    if (open.isEmpty()) {
      openOneOf(orders.devices());
    }
    open.ifPresent(this::adjustTimeout);

    // The clock is read again, because this process may have been paused.
    if (!orders.isExpired(clock.monotonicSeconds())) {
      open.ifPresent(this::ping);
    }
  }

  /**
   * Lets the device fire. It is closed before the deadline, because the close of a guard that is
   * killed later would delay the reset.
   */
  private void starve() {
    if (state.path().isEmpty() && orders.devices().stream().allMatch(this::isStopped)) {
      openOneOf(orders.devices()); // No reset is due yet that the open could delay.
    } else if (orders.isExpired(clock.monotonicSeconds())) {
      return;
    }
    if (open.isPresent()) {
      open.get().abandon();
      open = Optional.empty();
      log.accept(
          "leases are about to expire, so the watchdog is not fed any more: it resets this host in %d s, unless the daemon renews them or finds that their holders have ended"
              .formatted(state.fireTimeout()));
    }
  }

  private boolean isStopped(String path) {
    return devices.facts(path).timer() == WatchdogFacts.Timer.STOPPED;
  }

  private void openOneOf(List<String> paths) {
    List<String> faults = new ArrayList<>();
    for (String path : paths) {
      try {
        WatchdogDevice device = openFit(path);
        // The device in use is kept through an error that may pass, such as a restart of its BMC.
        boolean mustKeep = paths.size() == 1 && !orders.deadlines().isEmpty();
        state = new DeviceState(Optional.of(path), start(device, path, mustKeep), faults);
        open = Optional.of(device);
        return;
      } catch (IOException e) {
        faults.add(String.valueOf(e.getMessage()));
      }
    }
    state = new DeviceState(Optional.empty(), 0, faults);
  }

  /** Opens a device, unless it is known to be unfit and is not in use. */
  private WatchdogDevice openFit(String path) throws IOException {
    Optional<String> fault =
        Optional.ofNullable(refusals.get(new Attempt(path, orders.fireTimeout())))
            .or(() -> devices.facts(path).defect().map(defect -> path + " " + defect));
    if (fault.isPresent() && state.path().filter(path::equals).isEmpty()) {
      throw new IOException(fault.get());
    }
    return devices.open(path);
  }

  /**
   * Gives a newly opened device the timeout of the orders, or else stops it. A device that cannot
   * be stopped must be kept.
   *
   * @return the device's timeout; 0 if it is kept although the call has failed
   */
  private int start(WatchdogDevice device, String path, boolean mustKeep) throws IOException {
    try {
      set(device, path, orders.fireTimeout());
      return orders.fireTimeout();
    } catch (IOException e) {
      if (!device.stoppable() || (mustKeep && !(e instanceof WatchdogDevice.RefusedException))) {
        return 0;
      }
      device.disarm();
      throw e;
    }
  }

  private void set(WatchdogDevice device, String path, int timeout) throws IOException {
    try {
      device.setFireTimeout(timeout);
    } catch (WatchdogDevice.RefusedException e) {
      refusals.put(new Attempt(path, timeout), String.valueOf(e.getMessage()));
      throw e;
    }
  }

  /**
   * Gives the open device the timeout of the orders. If that fails, the device gets its former
   * timeout back.
   */
  private void adjustTimeout(WatchdogDevice device) {
    String path = state.path().orElseThrow();
    if (orders.fireTimeout() == state.fireTimeout()
        || refusals.containsKey(new Attempt(path, orders.fireTimeout()))) {
      return;
    }
    for (int timeout :
        IntStream.of(orders.fireTimeout(), state.fireTimeout()).filter(it -> it > 0).toArray()) {
      try {
        set(device, path, timeout);
        state = new DeviceState(state.path(), timeout, List.of());
        return;
      } catch (IOException e) {
        state = new DeviceState(state.path(), 0, List.of(String.valueOf(e.getMessage())));
      }
    }
  }

  private void ping(WatchdogDevice device) {
    try {
      device.ping();
    } catch (IOException e) {
      // The device may be gone, so it is not claimed until it has taken its timeout again.
      state = new DeviceState(state.path(), 0, List.of(String.valueOf(e.getMessage())));
      log.accept("the watchdog may reset this host, because " + e.getMessage());
    }
  }

  /** Stops the open device. A device that cannot be stopped stays in use. */
  private void stop() {
    if (open.filter(WatchdogDevice::stoppable).isPresent()) {
      open.get().disarm();
      open = Optional.empty();
      state = DeviceState.NONE;
    }
  }

  /**
   * Stops the device if it guards no lockspace. Call this while no daemon is connected.
   *
   * @return whether no device needs this process any more
   */
  public synchronized boolean retire() {
    if (orders.deadlines().isEmpty()) {
      orders = new Orders(List.of(), orders.fireTimeout(), Map.of());
      feed();
    }
    return state.path().isEmpty();
  }
}
