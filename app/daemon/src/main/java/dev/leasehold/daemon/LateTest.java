// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.engine.port.Watchdog;
import java.util.Optional;

/**
 * A test of a watchdog that cannot be opened yet: that is tried again with each renewal.
 * Thread-safe.
 */
public final class LateTest implements Watchdog.Test {
  private final Opener opener;
  private Optional<Watchdog.Test> test = Optional.empty();
  private boolean closed;

  /** Opens the test. */
  @FunctionalInterface
  public interface Opener {
    /** The test; empty if it cannot be opened now either. */
    Optional<Watchdog.Test> open() throws Watchdog.WatchdogException;
  }

  /** One that is opened like that. */
  public LateTest(Opener opener) {
    this.opener = opener;
  }

  @Override
  public synchronized void live(long renewalSeconds, long expireSeconds)
      throws Watchdog.WatchdogException {
    if (test.isEmpty() && !closed) {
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
