// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.engine.port.Watchdog;
import java.util.Optional;

/** A watchdog test that cannot be opened yet, so that each renewal tries again. Thread-safe. */
public final class LateTest implements Watchdog.Test {
  private final Opener opener;
  private volatile Optional<Watchdog.Test> test = Optional.empty();
  private volatile boolean closed;

  /** Opens the test. */
  @FunctionalInterface
  public interface Opener {
    /** Returns the test; empty if it still cannot be opened. */
    Optional<Watchdog.Test> open() throws Watchdog.WatchdogException;
  }

  /** Creates a test that {@code opener} opens later. */
  public LateTest(Opener opener) {
    this.opener = opener;
  }

  /** Whether the test is needed, and has not been opened yet. Never blocks. */
  public boolean isPending() {
    return test.isEmpty() && !closed;
  }

  @Override
  public synchronized void live(long renewalSeconds, long expireSeconds)
      throws Watchdog.WatchdogException {
    if (isPending()) {
      test = opener.open();
    }
    if (test.isPresent()) {
      test.get().live(renewalSeconds, expireSeconds);
    }
  }

  @Override
  public synchronized void clear() throws Watchdog.WatchdogException {
    if (test.isPresent()) {
      test.get().clear();
    }
  }

  @Override
  public synchronized void close() {
    closed = true;
    test.ifPresent(Watchdog.Test::close);
  }
}
