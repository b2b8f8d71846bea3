// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.HostPorts;
import dev.leasehold.daemon.watchdog.LateTest;
import dev.leasehold.daemon.watchdog.ResetKind;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/**
 * A host must not claim a watchdog while one of its lockspaces has no watchdog test. Other hosts
 * would restart its guests without fencing, although nothing resets it.
 */
class InheritedWatchdogTest {
  private static final LockspaceSpec FIRST = LockspaceSpec.of("A", 1, "/a");
  private static final LockspaceSpec SECOND = LockspaceSpec.of("B", 1, "/b");
  private static final long HOUR = 3600;

  private final long now = HostPorts.clock().monotonicSeconds();
  private final List<Long> expiries = new ArrayList<>();
  private final List<Boolean> told = new ArrayList<>();
  private boolean exists = true;
  private boolean refuses;
  private boolean isTaken;
  private boolean answers = true;

  /** A watchdog test that fails while the watchdog does not answer. */
  private final class OpenTest implements Watchdog.Test {
    @Override
    public void live(long renewalSeconds, long expireSeconds) throws WatchdogException {
      requireAnswer();
      expiries.add(expireSeconds);
    }

    @Override
    public void clear() throws WatchdogException {
      requireAnswer();
    }

    @Override
    public void close() {}

    private void requireAnswer() throws WatchdogException {
      if (!answers) {
        throw new WatchdogException("the watchdog does not answer");
      }
    }
  }

  /** Like {@code watchdog = "auto"}, this watchdog protects as soon as its device exists. */
  private final class Device implements Watchdog {
    @Override
    public boolean protects() {
      return exists && !isTaken;
    }

    @Override
    public String description() {
      return "device";
    }

    @Override
    public Watchdog.Test open(String name) throws WatchdogException {
      if (refuses) {
        throw new WatchdogException("the device is busy");
      }
      Watchdog.Test test = new OpenTest();
      return exists ? test : new LateTest(() -> Optional.of(test).filter(_ -> exists));
    }
  }

  private final InheritedWatchdog watchdog =
      new InheritedWatchdog(
          new Device(),
          () -> exists ? ResetKind.DEVICE : ResetKind.NONE,
          HostPorts.clock(),
          (protects, _) -> told.add(protects));

  @Test
  void aWatchdogThatRefusesAResumedLockspaceProtectsOnlyOnceItAcceptsIt() throws Exception {
    refuses = true;
    try (Watchdog.Test test = watchdog.resume(FIRST.watchdogTest())) {
      test.live(now, now + HOUR);
      assertThat(watchdog.protects()).isFalse();
      assertThat(watchdog.guard(FIRST)).as("for the next daemon").isEqualTo(ResetKind.NONE);

      refuses = false;
      test.live(now, now + HOUR);
      assertThat(watchdog.protects()).isTrue();
      assertThat(watchdog.guard(FIRST)).isEqualTo(ResetKind.DEVICE);
      assertThat(told).containsExactly(false, true);
    }
  }

  /**
   * The storage of the second lockspace hangs. The engine opens the watchdog test before it reads
   * the storage, and arms the test only afterwards.
   */
  @Test
  void aWatchdogThatThePreviousDaemonLackedProtectsOnlyOnceEveryLockspaceHasArmedIt()
      throws Exception {
    watchdog.inheritUnguarded(FIRST);
    watchdog.inheritUnguarded(SECOND);
    try (Watchdog.Test first = watchdog.resume(FIRST.watchdogTest());
        Watchdog.Test second = watchdog.resume(SECOND.watchdogTest())) {
      first.live(now, now + HOUR);
      assertThat(watchdog.protects()).isFalse();
      assertThat(watchdog.guard(FIRST)).isEqualTo(ResetKind.DEVICE);
      assertThat(watchdog.guard(SECOND)).as("for the next daemon").isEqualTo(ResetKind.NONE);

      second.live(now, now + HOUR);
      assertThat(watchdog.protects()).isTrue();
    }
  }

  @Test
  void aTestThatIsArmedAtItsResumptionProtectsWithoutARenewal() throws Exception {
    watchdog.inheritUnguarded(FIRST);
    watchdog.armAtResumption(FIRST, now, now + HOUR);
    try (Watchdog.Test _ = watchdog.resume(FIRST.watchdogTest())) {
      assertThat(watchdog.protects()).isTrue();
    }
  }

  /** The host is still reset, but later than the other hosts would expect of a watchdog. */
  @Test
  void aTestThatIsArmedAfterItsExpiryDoesNotProtect() throws Exception {
    watchdog.inheritUnguarded(FIRST);
    watchdog.armAtResumption(FIRST, now - 80, now);
    try (Watchdog.Test _ = watchdog.resume(FIRST.watchdogTest())) {
      assertThat(expiries).containsExactly(now);
      assertThat(watchdog.protects()).isFalse();
    }
  }

  /** The next daemon would not try to open the device while a test is about to expire. */
  @Test
  void theJournalDoesNotNameADeviceThatAnotherProgramHasTaken() {
    watchdog.keep(FIRST, ResetKind.DEVICE, new OpenTest());
    assertThat(watchdog.guard(FIRST)).isEqualTo(ResetKind.DEVICE);

    isTaken = true;
    assertThat(watchdog.guard(FIRST)).isEqualTo(ResetKind.NONE);
  }

  @Test
  void anUnguardedLockspaceThatIsGivenUpStaysUnprotectedUntilItsHoldersHaveExited()
      throws Exception {
    watchdog.inheritUnguarded(FIRST);
    try (Watchdog.Test test = watchdog.resume(FIRST.watchdogTest())) {
      assertThat(watchdog.protects()).isFalse();

      test.clear();
      assertThat(watchdog.protects()).isTrue();
    }
  }

  @Test
  void aLateWatchdogThatOpensATestButDoesNotArmItDoesNotProtect() throws Exception {
    exists = false;
    try (Watchdog.Test test = watchdog.open(FIRST.watchdogTest())) {
      test.live(now, now + HOUR);
      exists = true;
      answers = false;
      assertThatThrownBy(() -> test.live(now, now + HOUR)).isInstanceOf(WatchdogException.class);
      assertThat(watchdog.protects()).isFalse();

      answers = true;
      test.live(now, now + HOUR);
      assertThat(watchdog.protects()).isTrue();
    }
  }

  @Test
  void anUnarmedTestThatCannotBeClearedIsForgotten() throws Exception {
    watchdog.inheritUnguarded(FIRST);
    answers = false;
    try (Watchdog.Test test = watchdog.resume(FIRST.watchdogTest())) {
      assertThatThrownBy(test::clear).isInstanceOf(WatchdogException.class);
    }
    assertThat(watchdog.protects()).isTrue();
  }

  /** The storage of the second lockspace hangs, so no renewal opens its watchdog test. */
  @Test
  void aLateWatchdogProtectsOnlyOnceItGuardsEveryLockspace() throws Exception {
    exists = false;
    try (Watchdog.Test first = watchdog.open(FIRST.watchdogTest())) {
      try (Watchdog.Test _ = watchdog.open(SECOND.watchdogTest())) {
        exists = true;
        first.live(now, now + HOUR);
        assertThat(watchdog.protects()).isFalse();
        assertThat(watchdog.guard(FIRST)).isEqualTo(ResetKind.DEVICE);
        assertThat(watchdog.guard(SECOND)).isEqualTo(ResetKind.NONE);
      }
      assertThat(watchdog.protects()).as("the second lockspace is left").isTrue();
    }
  }
}
