// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.lease.Clock;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

/** The device adapter, against a device that writes down what is done to it. */
class DirectWatchdogTest {
  private static final int W = 60;
  private static final int FAIL = 80;

  private final AtomicLong now = new AtomicLong(1000);
  private final List<String> done = new ArrayList<>();
  private final List<Long> pings = new ArrayList<>();
  private final List<String> alarms = new ArrayList<>();
  private final List<Boolean> told = new ArrayList<>();
  private int inForce = W;
  private boolean openable = true;
  private boolean stoppable = true;

  private final Clock clock =
      new Clock() {
        @Override
        public long monotonicSeconds() {
          return now.get();
        }

        @Override
        public long bootNanos() {
          return now.get() * 1_000_000_000L;
        }

        @Override
        public Instant wallTime() {
          return Instant.ofEpochSecond(now.get());
        }
      };

  private final class Recorded implements WatchdogDevice {
    @Override
    public int fireTimeout(int seconds) {
      done.add("timeout " + seconds);
      return inForce;
    }

    @Override
    public void ping() {
      pings.add(now.get());
    }

    @Override
    public boolean stoppable() {
      return stoppable;
    }

    @Override
    public void disarm() {
      done.add("disarm");
    }

    @Override
    public void abandon() {
      pings.add(now.get()); // the kernel pings at an unclean close
      done.add("abandon");
    }
  }

  private DirectWatchdog watchdog() {
    return new DirectWatchdog(
        () -> {
          if (!openable) {
            throw new IOException("busy");
          }
          done.add("open");
          return new Recorded();
        },
        clock,
        W,
        alarms::add,
        (protects, _) -> told.add(protects));
  }

  /** Looks as often as the adapter does. */
  private void until(DirectWatchdog watchdog, long time) {
    while (now.get() < time) {
      now.addAndGet(1);
      if (now.get() % DirectWatchdog.interval(W) == 0) {
        assertThat(watchdog.step()).isTrue();
      }
    }
  }

  @Test
  void isPingedWhileRenewalsSucceedAndStoppedInOrderAtTheEnd() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test test = watchdog.open("sanlock_LS:1");
    for (int i = 0; i < 20; i++) {
      test.live(now.get(), now.get() + FAIL);
      until(watchdog, now.get() + 20);
    }
    assertThat(watchdog.armed()).isEqualTo(1);
    assertThat(pings).hasSizeGreaterThan(30);
    test.clear();
    test.close();
    assertThat(watchdog.step()).isFalse();
    assertThat(done).containsExactly("open", "timeout 60", "disarm");
    assertThat(alarms).isEmpty();
  }

  @Test
  void isNeverPingedAtOrAfterTheExpiryOfATest() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test dead = watchdog.open("sanlock_A:1");
    Watchdog.Test well = watchdog.open("sanlock_B:1");
    long renewal = now.get();
    dead.live(renewal, renewal + FAIL);
    for (int i = 0; i < 10; i++) {
      well.live(now.get(), now.get() + FAIL);
      until(watchdog, now.get() + 20);
    }
    long last = pings.getLast();
    assertThat(last).isLessThan(renewal + FAIL);
    // The inequality of docs/spec/algorithms.md 1.3: the reset comes before others may take over.
    assertThat(last + W).isLessThan(renewal + FAIL + W);
    assertThat(done).contains("abandon").doesNotContain("disarm");
    assertThat(alarms).anyMatch(line -> line.contains("sanlock_A:1"));
  }

  /** The threat of the program before this one stands until its lease is renewed, or cleared. */
  @Test
  void aTestOfAFormerProgramRunsOn() throws Exception {
    DirectWatchdog watchdog = watchdog();
    long expiry = now.get() + 40;
    Watchdog.Test former = watchdog.resume("sanlock_A:1", expiry);
    until(watchdog, expiry + 20);
    assertThat(pings.getLast()).isLessThan(expiry);
    assertThat(done).containsExactly("open", "timeout 60", "abandon");
    former.clear();
    former.close();
    assertThat(watchdog.step()).isFalse();
    assertThat(done).endsWith("open", "disarm");
  }

  /** Another program has opened the device between the two daemons, and keeps feeding it. */
  @Test
  void aDeviceThatCannotBeTakenOverDoesNotProtect() throws Exception {
    openable = false;
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test former = watchdog.resume("sanlock_A:1", now.get() + FAIL);
    watchdog.takeOver();
    assertThat(watchdog.protects()).isFalse();
    assertThat(watchdog.step()).isTrue();
    assertThat(told).as("one event, however often the device is tried").containsExactly(false);

    openable = true;
    assertThat(watchdog.step()).isTrue();
    assertThat(watchdog.protects()).isTrue();
    assertThat(told).containsExactly(false, true);
    former.clear();
    former.close();
  }

  @Test
  void oneThatHasExpiredIsNotPutOff() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test former = watchdog.resume("sanlock_A:1", now.get() - 1);
    until(watchdog, now.get() + 20);
    assertThat(done).isEmpty();
    assertThat(pings).isEmpty();
    former.clear();
    former.close();
    assertThat(watchdog.step()).isFalse();
    assertThat(done).containsExactly("open", "disarm");
  }

  /** Another lockspace is joined before the first look at the tests. */
  @Test
  void aNewTestDoesNotPutOffTheResetForAnExpiredOne() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test former = watchdog.resume("sanlock_A:1", now.get() - 1);
    assertThatThrownBy(() -> watchdog.open("sanlock_B:1"))
        .isInstanceOf(Watchdog.WatchdogException.class);
    assertThat(done).isEmpty();
    former.clear();
  }

  @Test
  void aTimerThatWasLeftRunningIsStopped() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test former = watchdog.resume("sanlock_A:1", now.get() + 40);
    former.clear();
    former.close();
    assertThat(watchdog.step()).isFalse();
    assertThat(done).containsExactly("open", "disarm");
  }

  @Test
  void aLateRenewalLetsItBePingedAgain() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test test = watchdog.open("sanlock_A:1");
    test.live(now.get(), now.get() + FAIL);
    until(watchdog, now.get() + 75);
    assertThat(done).contains("abandon");
    test.live(now.get(), now.get() + FAIL);
    until(watchdog, now.get() + 10);
    assertThat(done).containsExactly("open", "timeout 60", "abandon", "open", "timeout 60");
  }

  @Test
  void afterAPauseBeyondTheExpiryNothingIsDoneToTheDevice() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test dead = watchdog.open("sanlock_A:1");
    Watchdog.Test well = watchdog.open("sanlock_B:1");
    long renewal = now.get();
    dead.live(renewal, renewal + FAIL);
    until(watchdog, renewal + FAIL - 15);
    List<Long> before = List.copyOf(pings);
    now.set(renewal + FAIL + W - 10); // stopped and continued
    well.live(now.get(), now.get() + 5); // expiring, but not expired
    assertThat(watchdog.step()).isTrue();
    assertThat(watchdog.step()).isTrue();
    assertThat(pings).isEqualTo(before);
    assertThat(done).doesNotContain("abandon", "disarm");
    assertThat(alarms).hasSize(1);
  }

  @Test
  void aTimerThatWasLeftRunningIsStoppedWhenAllHoldersHaveEnded() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test test = watchdog.open("sanlock_A:1");
    test.live(now.get(), now.get() + FAIL);
    until(watchdog, now.get() + 75);
    assertThat(done).endsWith("abandon");
    test.clear();
    test.close();
    openable = false;
    assertThat(watchdog.step()).as("tries again").isTrue();
    assertThat(alarms.getLast()).contains("cannot be stopped");
    openable = true;
    assertThat(watchdog.step()).isFalse();
    assertThat(done).endsWith("abandon", "open", "disarm");
  }

  @Test
  void aTestThatIsClosedWhileArmedCannotBeRepaired() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test test = watchdog.open("sanlock_A:1");
    test.live(now.get(), now.get() + FAIL);
    test.close();
    until(watchdog, now.get() + 200);
    assertThat(done).endsWith("abandon");
    assertThatThrownBy(() -> watchdog.open("sanlock_B:1"))
        .isInstanceOf(Watchdog.WatchdogException.class);
  }

  @Test
  void whoEndsInOrderHasStoppedIt() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test test = watchdog.open("sanlock_A:1");
    test.live(now.get(), now.get() + FAIL);
    test.clear();
    test.close();
    // At once: the next look at the tests would come too late.
    assertThat(watchdog.end()).isEmpty();
    assertThat(done).containsExactly("open", "timeout 60", "disarm");
  }

  /** The next daemon opens the device only once the storage answers, which may be too late. */
  @Test
  void anExitDuringAJoinStopsTheDevice() throws Exception {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test test = watchdog.open("sanlock_A:1");

    assertThat(watchdog.end()).isEmpty();
    assertThat(watchdog.step()).isFalse();
    assertThat(done).containsExactly("open", "timeout 60", "disarm");
    assertThatThrownBy(() -> test.live(now.get(), now.get() + FAIL))
        .isInstanceOf(Watchdog.WatchdogException.class);
  }

  @Test
  void anExitLeavesTheDeviceRunningForAnArmedTest() throws Exception {
    DirectWatchdog watchdog = watchdog();
    watchdog.open("sanlock_A:1").live(now.get(), now.get() + FAIL);

    assertThat(watchdog.end()).isEmpty();
    assertThat(done).containsExactly("open", "timeout 60");
  }

  @Test
  void oneThatCannotBeStoppedIsPingedOn() throws Exception {
    stoppable = false;
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test test = watchdog.open("sanlock_A:1");
    test.live(now.get(), now.get() + FAIL);
    test.clear();
    test.close();
    until(watchdog, now.get() + 300);
    assertThat(pings.getLast()).isEqualTo(now.get());
    assertThat(alarms).singleElement().asString().contains("nowayout", "60 s after its end");
    assertThat(watchdog.end().orElseThrow()).contains("THIS HOST IS RESET in 60 s");
    // The next lockspace has the same device.
    Watchdog.Test next = watchdog.open("sanlock_A:1");
    next.live(now.get(), now.get() + FAIL);
    until(watchdog, now.get() + 75);
    assertThat(done).containsExactly("open", "timeout 60", "timeout 60", "abandon");
  }

  @Test
  void norIsOneLeftAloneThatIsRefused() {
    stoppable = false;
    inForce = 30;
    DirectWatchdog watchdog = watchdog();
    assertThatThrownBy(() -> watchdog.open("sanlock_A:1"))
        .isInstanceOf(Watchdog.WatchdogException.class);
    assertThat(watchdog.step()).isTrue();
    assertThat(pings).isNotEmpty();
    assertThat(done).doesNotContain("disarm", "abandon");
  }

  /** Setting a timeout restarts the timer, which would put the reset off. */
  @Test
  void neitherANewTimeoutNorATakeOverTouchesTheDeviceOfAnExpiredTest() {
    DirectWatchdog watchdog = watchdog();
    Watchdog.Test _ = watchdog.resume("sanlock_A:1", now.get() - 1);

    watchdog.takeOver();

    assertThatThrownBy(() -> watchdog.changeFireTimeout(15))
        .isInstanceOf(Watchdog.WatchdogException.class);
    assertThat(done).isEmpty();
  }

  @Test
  void aDeviceWithAnotherTimeoutIsRefusedAndStopped() {
    inForce = 30;
    assertThatThrownBy(() -> watchdog().open("sanlock_A:1"))
        .isInstanceOf(Watchdog.WatchdogException.class)
        .hasMessageContaining("30 s");
    assertThat(done).containsExactly("open", "timeout 60", "disarm");
  }
}
