// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.NoWatchdog;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;

/**
 * The watchdog of {@code watchdog = "auto"}: wdmd if it answers, else the device if there is one,
 * else none. The choice is made at each join, and at each renewal while there is none, because wdmd
 * may be started or a driver loaded while the daemon runs. Thread-safe.
 */
final class AutoWatchdog implements Watchdog {
  private final Watchdog wdmd;
  private final BooleanSupplier wdmdAnswers;
  private final Watchdog device;
  private final BooleanSupplier deviceExists;
  private final Watchdog none = new NoWatchdog();
  private final BiConsumer<Boolean, String> told;
  private volatile Watchdog chosen;

  /**
   * @param wdmdAnswers whether a process listens at wdmd's socket; the file alone may be left from
   *     a wdmd that has exited
   * @param told receives whether the watchdog protects, and a message, at first and at each change
   */
  AutoWatchdog(
      Watchdog wdmd,
      BooleanSupplier wdmdAnswers,
      Watchdog device,
      BooleanSupplier deviceExists,
      BiConsumer<Boolean, String> told) {
    this.wdmd = wdmd;
    this.wdmdAnswers = wdmdAnswers;
    this.device = device;
    this.deviceExists = deviceExists;
    this.told = told;
    this.chosen = detect();
    tell(chosen);
  }

  private void tell(Watchdog now) {
    told.accept(
        now.protects(),
        now.protects()
            ? "this host has a watchdog: " + now.description()
            : "NO WATCHDOG: wdmd does not answer and there is no watchdog device, so this host is"
                + " not reset when it loses its leases and their holders cannot be killed; then two"
                + " hosts may write to one disk");
  }

  private Watchdog detect() {
    return wdmdAnswers.getAsBoolean() ? wdmd : deviceExists.getAsBoolean() ? device : none;
  }

  /** The watchdog that was chosen last. */
  Watchdog current() {
    return chosen;
  }

  private synchronized void choose(Watchdog now) {
    if (!now.equals(chosen)) {
      tell(now);
      chosen = now;
    }
  }

  /**
   * The device is asked even if wdmd is chosen, because resumed lockspaces may still have their
   * watchdog tests in the device.
   */
  @Override
  public boolean protects() {
    return chosen.protects() && device.protects();
  }

  @Override
  public String description() {
    return chosen.description();
  }

  @Override
  public int armed() {
    return wdmd.armed() + device.armed();
  }

  @Override
  public Optional<String> end() {
    return device.end();
  }

  @Override
  public Test open(String name) throws WatchdogException {
    return openIfAny(name).orElseGet(() -> new LateTest(() -> openIfAny(name)));
  }

  /**
   * Opens the watchdog test of a lockspace; empty if there is no watchdog. A watchdog is chosen
   * only once it has accepted the test, because this host then tells the others that it will be
   * reset.
   */
  private Optional<Test> openIfAny(String name) throws WatchdogException {
    Watchdog now = detect();
    Optional<Test> test = now.equals(none) ? Optional.empty() : Optional.of(now.open(name));
    choose(now);
    return test;
  }
}
