// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.watchdog.DirectWatchdog;
import dev.leasehold.linux.watchdog.WatchdogDevice;
import java.io.IOException;
import java.io.Serial;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntUnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Changes the timeout of the real adapter of a watchdog device, on a host whose daemons are killed
 * at each step. After each step the published timeout must be at least the armed one.
 */
class ArmedWatchdogTest {
  @TempDir private Path directory;

  private final List<Watchdog.Test> tests = new ArrayList<>();
  private int armed;
  private int published;
  private boolean isStorageAway;
  private boolean isDisarmed;
  private int stepsUntilCrash = Integer.MAX_VALUE;

  /** The timeout that the device takes when it is asked for one. */
  private IntUnaryOperator hardware = seconds -> seconds;

  private static final class Crash extends RuntimeException {
    @Serial private static final long serialVersionUID = 1L;
  }

  private void step() {
    assertThat(published).as("the published timeout").isGreaterThanOrEqualTo(armed);
    if (stepsUntilCrash-- == 0) {
      throw new Crash();
    }
  }

  private final class Device implements WatchdogDevice {
    @Override
    public int fireTimeout(int seconds) {
      step();
      armed = hardware.applyAsInt(seconds);
      step();
      return armed;
    }

    @Override
    public void ping() {}

    @Override
    public boolean stoppable() {
      return true;
    }

    @Override
    public void disarm() {
      isDisarmed = true;
    }

    @Override
    public void abandon() {}
  }

  /** A daemon that starts in the order of the real one. */
  private final class HostDaemon implements ArmedWatchdog.Publication {
    private final ArmedWatchdog timeout;
    private final DirectWatchdog watchdog;

    HostDaemon(int configured, boolean resumes) {
      timeout = ArmedWatchdog.choose(directory, () -> configured, 60, resumes, _ -> {});
      LinuxClock clock = new LinuxClock();
      watchdog = new DirectWatchdog(Device::new, clock, timeout.seconds(), _ -> {}, (_, _) -> {});
      if (!resumes) {
        published = configured;
      }
      tests.add(watchdog.resume("sanlock_A:1", clock.monotonicSeconds() + 86_400));
      watchdog.takeOver();
      retract();
    }

    boolean change(int seconds) throws Exception {
      return timeout.change(seconds, this, watchdog::changeFireTimeout);
    }

    @Override
    public void publish(int seconds) throws LeaseFailure {
      step();
      if (isStorageAway) {
        throw LeaseFailure.unavailable("the storage hangs");
      }
      published = seconds;
      step();
    }

    @Override
    public void retract() {
      published = timeout.seconds();
      step();
    }
  }

  @AfterEach
  void endTheThreadsOfTheWatchdogs() throws Exception {
    for (Watchdog.Test test : tests) {
      test.clear();
      test.close();
    }
  }

  /** The last two rows have a device that cannot be set to more than 30 s. */
  @ParameterizedTest
  @CsvSource({"60, 15, 3600, 15", "15, 60, 3600, 60", "30, 15, 30, 15", "15, 60, 30, 15"})
  void aCrashAtAnyStepLeavesATimeoutThatIsArmedAndPublished(
      int before, int wanted, int longest, int after) throws Exception {
    hardware = seconds -> Math.min(seconds, longest);
    boolean hasCrashed = true;
    for (int steps = 0; hasCrashed; steps++) {
      armed = 0;
      HostDaemon old = new HostDaemon(before, false);
      stepsUntilCrash = steps;
      try {
        assertThat(old.change(wanted)).isEqualTo(after == wanted);
        hasCrashed = false;
      } catch (Crash e) {
        assertThat(steps).isLessThan(20);
      }
      stepsUntilCrash = Integer.MAX_VALUE;

      HostDaemon next = new HostDaemon(wanted, true);

      assertThat(List.of(next.timeout.seconds(), armed, published))
          .as("after %d steps", steps)
          .containsOnly(hasCrashed ? before : after);
    }
    assertThat(isDisarmed).isFalse();
  }

  @Test
  void aDeviceThatRefusesAShorterTimeoutKeepsItsOwn() throws Exception {
    hardware = seconds -> Math.max(seconds, 30);
    HostDaemon daemon = new HostDaemon(60, false);

    assertThat(daemon.change(15)).isFalse();

    assertThat(List.of(armed, published, new HostDaemon(15, true).timeout.seconds()))
        .containsOnly(60);
  }

  @Test
  void aTimeoutThatCannotBePublishedIsNotArmed() {
    HostDaemon daemon = new HostDaemon(15, false);
    isStorageAway = true;

    assertThatThrownBy(() -> daemon.change(60)).isInstanceOf(LeaseFailure.class);

    assertThat(List.of(armed, new HostDaemon(60, true).timeout.seconds())).containsOnly(15);
  }

  @Test
  void aTimeoutThatCannotBeNotedIsTakenBack() throws Exception {
    HostDaemon daemon = new HostDaemon(15, false);
    Path note = directory.resolve("leasehold.watchdog");
    Files.delete(note);
    Files.createDirectories(note.resolve("in the way"));

    assertThatThrownBy(() -> daemon.change(60)).isInstanceOf(IOException.class);

    assertThat(List.of(armed, published)).containsOnly(15);
  }

  @Test
  void theDeviceStaysNotedWhenTheTimeoutChanges() throws Exception {
    HostDaemon daemon = new HostDaemon(60, false);
    daemon.timeout.noteDevice("/dev/watchdog1", _ -> {});
    daemon.change(15);

    assertThat(ArmedWatchdog.choose(directory, () -> 15, 60, true, _ -> {}).device())
        .hasValue("/dev/watchdog1");
  }

  @Test
  void anEditedFileDoesNotChangeTheTimeoutToWhichAHostReturns() {
    var _ = ArmedWatchdog.choose(directory, () -> 15, 60, false, _ -> {});

    assertThat(ArmedWatchdog.choose(directory, () -> 15, 150, true, _ -> {}).ofFiles())
        .isEqualTo(60);
  }
}
