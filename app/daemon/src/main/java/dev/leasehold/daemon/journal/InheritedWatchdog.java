// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.daemon.LateTest;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.FileRights;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * The watchdog as a daemon after another one has it: the tests of the one before run on, and
 * whoever goes on with a lockspace gets its test. The engine opens one with the rights of whoever
 * joins, which are remembered here for the next daemon. Thread-safe.
 */
final class InheritedWatchdog implements Watchdog {
  /** If the host still runs so long after its reset, that does not come. */
  private static final int DOUBT_SECONDS = 30;

  private final Watchdog watchdog;
  private final Supplier<ResetKind> guard;
  private final Clock clock;
  private final Consumer<String> unguarded;
  private final Map<String, ResetKind> guards = new HashMap<>();
  private final Map<String, Test> former = new HashMap<>();
  private final Map<String, FileRights> rights = new HashMap<>();
  private OptionalLong reset = OptionalLong.empty();

  /**
   * @param guard which kind it is now
   * @param unguarded told that nothing resets this host, and why
   */
  InheritedWatchdog(
      Watchdog watchdog, Supplier<ResetKind> guard, Clock clock, Consumer<String> unguarded) {
    this.guard = guard;
    this.watchdog = watchdog;
    this.clock = clock;
    this.unguarded = unguarded;
  }

  /** A test of the former daemon that runs on. */
  synchronized void keep(LockspaceSpec lockspace, ResetKind kind, Test test) {
    guards.put(lockspace.watchdogTest(), kind);
    former.put(lockspace.watchdogTest(), test);
  }

  /**
   * A test of the former daemon that nobody can reach any more.
   *
   * @param monotonicSeconds when the host is reset at the latest
   */
  synchronized void lost(long monotonicSeconds) {
    reset = OptionalLong.of(Math.min(reset.orElse(Long.MAX_VALUE), monotonicSeconds));
  }

  @Override
  public synchronized OptionalLong resetComing() {
    return reset.isPresent() && clock.monotonicSeconds() < reset.getAsLong() + DOUBT_SECONDS
        ? reset
        : OptionalLong.empty();
  }

  /** What resets this host for a lockspace. Without any at first, it is what has come since. */
  synchronized ResetKind guard(LockspaceSpec lockspace) {
    ResetKind known = guards.getOrDefault(lockspace.watchdogTest(), ResetKind.NONE);
    return known == ResetKind.NONE ? guard.get() : known;
  }

  /** With whose rights it was joined; empty: those of the daemon. */
  synchronized Optional<FileRights> rights(LockspaceSpec lockspace) {
    return Optional.ofNullable(rights.get(lockspace.watchdogTest()));
  }

  @Override
  public boolean protects() {
    return watchdog.protects();
  }

  @Override
  public String description() {
    return watchdog.description();
  }

  @Override
  public int armed() {
    return watchdog.armed();
  }

  @Override
  public Optional<String> end() {
    return watchdog.end();
  }

  private synchronized void remember(String name) {
    FileRights.current().ifPresentOrElse(now -> rights.put(name, now), () -> rights.remove(name));
  }

  @Override
  public Test open(String name) throws WatchdogException {
    remember(name);
    Test test = watchdog.open(name);
    synchronized (this) {
      guards.put(name, guard.get());
    }
    return test;
  }

  @Override
  public Test goOn(String name) throws WatchdogException {
    remember(name);
    Optional<Test> test;
    synchronized (this) {
      test = Optional.ofNullable(former.remove(name));
    }
    try {
      return new FormerTest(name, test.isPresent() ? test.get() : open(name));
    } catch (WatchdogException e) {
      // Guests that run need renewals more than a watchdog.
      unguarded.accept("NO WATCHDOG, since the configured one cannot be used: " + e.getMessage());
      return new LateTest(() -> openIfPossible(name));
    }
  }

  private Optional<Test> openIfPossible(String name) {
    try {
      return Optional.of(open(name));
    } catch (WatchdogException e) {
      return Optional.empty(); // that is known
    }
  }

  /** One that is gone on with; if that comes to nothing, it runs on as before. */
  private final class FormerTest implements Test {
    private final String name;
    private final Test test;
    private volatile boolean cleared;

    FormerTest(String name, Test test) {
      this.name = name;
      this.test = test;
    }

    @Override
    public void live(long renewalSeconds, long expireSeconds) throws WatchdogException {
      test.live(renewalSeconds, expireSeconds);
    }

    @Override
    public void clear() throws WatchdogException {
      test.clear();
      cleared = true;
    }

    @Override
    public void close() {
      if (cleared) {
        test.close();
        return;
      }
      synchronized (InheritedWatchdog.this) {
        former.put(name, test);
      }
    }
  }
}
