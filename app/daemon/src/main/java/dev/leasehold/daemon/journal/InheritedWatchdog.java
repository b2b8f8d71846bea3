// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.daemon.watchdog.LateTest;
import dev.leasehold.daemon.watchdog.ResetKind;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.FileRights;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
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
  private final BiConsumer<Boolean, String> onProtectionChange;
  private final Map<String, ResetKind> guards = new HashMap<>();
  private final Map<String, Test> former = new HashMap<>();
  private final Map<String, FileRights> rights = new HashMap<>();
  private final Map<String, Deadline> deadlines = new HashMap<>();

  /**
   * The names of the watchdog tests of lockspaces whose guests may run without a watchdog. A name
   * stays here until its test is armed in time, because a test that is only open never expires, or
   * until nobody uses the lockspace any more.
   */
  private final Set<String> unarmed = ConcurrentHashMap.newKeySet();

  private OptionalLong reset = OptionalLong.empty();

  private record Deadline(long renewalSeconds, long expireSeconds) {}

  /**
   * @param guard tells which kind of watchdog is in use now
   * @param onProtectionChange receives false and a message when a lockspace is resumed without a
   *     watchdog, and true and a message when the watchdog has accepted that lockspace after all
   */
  InheritedWatchdog(
      Watchdog watchdog,
      Supplier<ResetKind> guard,
      Clock clock,
      BiConsumer<Boolean, String> onProtectionChange) {
    this.guard = guard;
    this.watchdog = watchdog;
    this.clock = clock;
    this.onProtectionChange = onProtectionChange;
  }

  /** Keeps a running watchdog test of the previous daemon for its lockspace. */
  synchronized void keep(LockspaceSpec lockspace, ResetKind kind, Test test) {
    guards.put(lockspace.watchdogTest(), kind);
    former.put(lockspace.watchdogTest(), new TrackedTest(lockspace.watchdogTest(), test));
  }

  /**
   * Notes a lockspace for which the previous daemon has left no armed watchdog test. Its guests run
   * unguarded until this daemon arms the test.
   */
  void inheritUnguarded(LockspaceSpec lockspace) {
    unarmed.add(lockspace.watchdogTest());
  }

  /**
   * Has {@link #resume} arm the test of a lockspace, because the first renewal may never come.
   * While a test is open but not armed, the watchdog is fed, which calls off a reset that is due.
   *
   * @param renewalSeconds the last renewal of the lockspace, by CLOCK_MONOTONIC
   * @param expireSeconds the expiry of its leases, by CLOCK_MONOTONIC
   */
  synchronized void armAtResumption(
      LockspaceSpec lockspace, long renewalSeconds, long expireSeconds) {
    deadlines.put(lockspace.watchdogTest(), new Deadline(renewalSeconds, expireSeconds));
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
   * Returns the kind of watchdog that guards a lockspace. The result is NONE while the watchdog
   * test of the lockspace is not armed, or another program has the device. If that test was opened
   * late, the result is the kind of watchdog that the daemon uses now.
   */
  synchronized ResetKind guard(LockspaceSpec lockspace) {
    if (unarmed.contains(lockspace.watchdogTest())) {
      return ResetKind.NONE;
    }
    ResetKind known = guards.getOrDefault(lockspace.watchdogTest(), ResetKind.NONE);
    ResetKind kind = known == ResetKind.NONE ? guard.get() : known;
    return kind == ResetKind.DEVICE && !watchdog.protects() ? ResetKind.NONE : kind;
  }

  /**
   * The file access rights with which a lockspace was joined; empty if they were the daemon's own.
   */
  synchronized Optional<FileRights> rights(LockspaceSpec lockspace) {
    return Optional.ofNullable(rights.get(lockspace.watchdogTest()));
  }

  /**
   * False while any lockspace lacks an armed watchdog test, because other hosts restart this host's
   * guests without fencing if it claims to have a watchdog.
   */
  @Override
  public boolean protects() {
    return watchdog.protects() && unarmed.isEmpty();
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
    Test test = openAndNote(name);
    if (test instanceof LateTest) {
      unarmed.add(name);
    }
    return new TrackedTest(name, test);
  }

  private Test openAndNote(String name) throws WatchdogException {
    Test test = watchdog.open(name);
    synchronized (this) {
      guards.put(name, guard.get());
    }
    return test;
  }

  @Override
  public Test resume(String name) throws WatchdogException {
    remember(name);
    Optional<Test> inherited;
    Optional<Deadline> deadline;
    synchronized (this) {
      inherited = Optional.ofNullable(former.remove(name));
      deadline = Optional.ofNullable(deadlines.remove(name));
    }
    try {
      Test test = inherited.isPresent() ? inherited.get() : open(name);
      deadline.ifPresent(it -> arm(test, it));
      return new FormerTest(name, test);
    } catch (WatchdogException e) {
      // Resume without a watchdog: otherwise the running guests would lose their leases.
      onProtectionChange.accept(
          false, "NO WATCHDOG, since the configured one cannot be used: " + e.getMessage());
      unarmed.add(name);
      return new TrackedTest(name, new LateTest(() -> openIfPossible(name)));
    }
  }

  private static void arm(Test test, Deadline deadline) {
    try {
      test.live(deadline.renewalSeconds(), deadline.expireSeconds());
    } catch (WatchdogException e) {
      // The lockspace stays unarmed. Each renewal tries again, and reports its failure.
    }
  }

  private Optional<Test> openIfPossible(String name) {
    try {
      Test test = openAndNote(name);
      if (test instanceof LateTest) {
        test.close(); // The watchdog is gone now, so the next renewal tries again.
        return Optional.empty();
      }
      if (watchdog.protects()) {
        onProtectionChange.accept(true, "this host has a watchdog: " + watchdog.description());
      }
      return Optional.of(test);
    } catch (WatchdogException e) {
      return Optional.empty(); // the failure is already reported
    }
  }

  /** A watchdog test that removes its name from {@link #unarmed} when it is armed or not needed. */
  private final class TrackedTest implements Test {
    private final String name;
    private final Test test;

    TrackedTest(String name, Test test) {
      this.name = name;
      this.test = test;
    }

    @Override
    public void live(long renewalSeconds, long expireSeconds) throws WatchdogException {
      test.live(renewalSeconds, expireSeconds);
      // A test that is armed after its expiry resets the host later than other hosts expect.
      boolean isInTime = clock.monotonicSeconds() < expireSeconds;
      if (isInTime && !(test instanceof LateTest late && late.isPending())) {
        unarmed.remove(name);
      }
    }

    /**
     * The engine clears a test only after the holders of its lockspace have exited. So no guest is
     * unguarded any more, even if the clearing fails.
     */
    @Override
    public void clear() throws WatchdogException {
      unarmed.remove(name);
      test.clear();
    }

    @Override
    public void close() {
      unarmed.remove(name);
      test.close();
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
