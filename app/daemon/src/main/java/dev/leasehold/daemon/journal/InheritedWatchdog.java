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
 * The watchdog of a daemon that succeeds another. The previous daemon's watchdog tests (one
 * deadline for each lockspace) keep running, and a resumed lockspace gets its old test. The engine
 * opens a test with the rights of the user who joins, which are remembered here for the next
 * daemon. Thread-safe.
 */
final class InheritedWatchdog implements Watchdog {
  /** If the host still runs this many seconds after its expected reset, the reset is not coming. */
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
   * @param guard tells which kind of watchdog is in use now
   * @param unguarded receives a message when no watchdog can be used
   */
  InheritedWatchdog(
      Watchdog watchdog, Supplier<ResetKind> guard, Clock clock, Consumer<String> unguarded) {
    this.guard = guard;
    this.watchdog = watchdog;
    this.clock = clock;
    this.unguarded = unguarded;
  }

  /** Keeps a running watchdog test of the previous daemon for its lockspace. */
  synchronized void keep(LockspaceSpec lockspace, ResetKind kind, Test test) {
    guards.put(lockspace.watchdogTest(), kind);
    former.put(lockspace.watchdogTest(), test);
  }

  /**
   * Notes a watchdog test of the previous daemon that can no longer be reached, and so will expire.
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

  /**
   * Returns the kind of watchdog that guards a lockspace. For a lockspace that was joined without a
   * watchdog, it returns the kind that is in use now.
   */
  synchronized ResetKind guard(LockspaceSpec lockspace) {
    ResetKind known = guards.getOrDefault(lockspace.watchdogTest(), ResetKind.NONE);
    return known == ResetKind.NONE ? guard.get() : known;
  }

  /**
   * The file access rights with which a lockspace was joined; empty if they were the daemon's own.
   */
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
  public Test resume(String name) throws WatchdogException {
    remember(name);
    Optional<Test> test;
    synchronized (this) {
      test = Optional.ofNullable(former.remove(name));
    }
    try {
      return new FormerTest(name, test.isPresent() ? test.get() : open(name));
    } catch (WatchdogException e) {
      // Resume without a watchdog: otherwise the running guests would lose their leases.
      unguarded.accept("NO WATCHDOG, since the configured one cannot be used: " + e.getMessage());
      return new LateTest(() -> openIfPossible(name));
    }
  }

  private Optional<Test> openIfPossible(String name) {
    try {
      return Optional.of(open(name));
    } catch (WatchdogException e) {
      return Optional.empty(); // the failure is already reported
    }
  }

  /**
   * A resumed watchdog test. If it is closed without being cleared, it keeps running, and the next
   * attempt to resume the lockspace gets it.
   */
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
