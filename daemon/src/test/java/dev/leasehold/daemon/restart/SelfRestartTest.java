// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.restart;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.report.ProblemText;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SelfRestartTest {
  @TempDir private Path directory;

  private final FakeSite site = new FakeSite();

  private static final class FakeSite implements SelfRestart.RestartPort {
    final List<String> done = new ArrayList<>();
    long nanos;
    Set<Key> changed = Set.of(Key.RESTART_GUESTS);
    boolean isRepaired;
    Optional<String> byHand = Optional.empty();
    Optional<String> obstacle = Optional.empty();
    Optional<String> watchdogFault = Optional.empty();
    boolean hasTime = true;
    boolean isExpected;
    boolean isShuttingDown;
    Runnable whilePreparing = () -> {};

    @Override
    public long nanos() {
      return nanos;
    }

    @Override
    public Set<Key> changedSettings() {
      return changed;
    }

    @Override
    public boolean areFilesFixed() {
      return isRepaired;
    }

    @Override
    public Optional<String> manualRestartReason() {
      return byHand;
    }

    @Override
    public Optional<String> obstacle() {
      return obstacle;
    }

    @Override
    public Optional<String> whyStartWouldWait() {
      return Optional.of("this host is shutting down").filter(_ -> isShuttingDown);
    }

    @Override
    public void expectRestart(boolean expected) {
      isExpected = expected;
    }

    @Override
    public boolean hasTimeToRestart() {
      return hasTime;
    }

    @Override
    public Optional<String> prepareWatchdog() {
      done.add("watchdog");
      whilePreparing.run();
      return watchdogFault;
    }

    @Override
    public void exit(String cause) {
      done.add("exit");
    }
  }

  private SelfRestart daemon() {
    site.done.clear();
    return new SelfRestart(site, RecordDirectory.runtime(directory, 1024));
  }

  private static String poll(SelfRestart daemon) {
    return daemon.poll().stream().map(ProblemText::sentence).collect(Collectors.joining("\n"));
  }

  @Test
  void aRestartWaitsForItsObstacleAndThenForALongerLease() {
    SelfRestart daemon = daemon();
    site.obstacle = Optional.of("the storage does not answer");
    site.hasTime = false;
    assertThat(poll(daemon)).contains("restart_guests has changed", "the storage does not answer");
    assertThat(site.isExpected).isFalse();

    site.obstacle = Optional.empty();
    poll(daemon);
    assertThat(site.isExpected).isTrue();
    assertThat(site.done).isEmpty();

    site.hasTime = true;
    poll(daemon);
    assertThat(site.done).containsExactly("watchdog", "exit");
  }

  @Test
  void aMendedFileWaitsForTheEndOfAnOutageToo() {
    SelfRestart daemon = daemon();
    site.changed = Set.of();
    site.isRepaired = true;
    site.obstacle = Optional.of("the storage does not answer");
    assertThat(poll(daemon)).contains("valid again", "the storage does not answer");
    assertThat(site.done).isEmpty();

    site.obstacle = Optional.empty();
    poll(daemon);
    assertThat(site.done).contains("exit");
  }

  @Test
  void aDaemonKeepsRunningWhileItsHostShutsDown() {
    SelfRestart daemon = daemon();
    site.obstacle = Optional.of("guest web1 is being started, saved or migrated");
    poll(daemon);

    site.obstacle = Optional.empty();
    site.isShuttingDown = true;

    assertThat(poll(daemon)).contains("this host is shutting down");
    assertThat(site.done).isEmpty();
  }

  @Test
  void aSettingThatIsTakenBackEndsThePreparation() {
    SelfRestart daemon = daemon();
    site.hasTime = false;
    poll(daemon);
    site.changed = Set.of();

    assertThat(poll(daemon)).isEmpty();
    assertThat(site.isExpected).isFalse();
  }

  @Test
  void withoutSystemdTheAdministratorIsAsked() {
    SelfRestart daemon = daemon();
    site.byHand = Optional.of("systemd does not run it");

    assertThat(poll(daemon)).contains("restart the daemon", "systemd does not run it");
    assertThat(site.done).isEmpty();
  }

  @Test
  void aWatchdogThatIsNotPreparedHoldsTheRestartUp() {
    SelfRestart daemon = daemon();
    site.watchdogFault = Optional.of("the record cannot be written");

    assertThat(poll(daemon)).contains("the record cannot be written");
    assertThat(site.done).doesNotContain("exit");
  }

  /** Plays a record that changes after each restart, and returns the daemon that stays. */
  private SelfRestart flap() {
    for (int i = 0; i < SelfRestart.MAX_CONSECUTIVE_RESTARTS; i++) {
      poll(daemon());
      assertThat(site.done).contains("exit");
    }
    SelfRestart last = daemon();
    assertThat(poll(last)).contains("restart the daemon", "who can write to the lease store");
    return last;
  }

  @Test
  void aFlappingRecordStopsCausingRestartsUntilItHasBeenQuiet() {
    SelfRestart daemon = flap();
    for (int i = 0; i < 100; i++) {
      site.nanos += SelfRestart.QUIET.toNanos() / 2;
      site.changed = i % 2 == 0 ? Set.of() : Set.of(Key.REBOOT_WAIT);
      poll(daemon);
    }
    assertThat(site.done).isEmpty();

    site.changed = Set.of();
    site.nanos += SelfRestart.QUIET.toNanos();
    poll(daemon);
    site.changed = Set.of(Key.REBOOT_WAIT);
    poll(daemon);
    assertThat(site.done).contains("exit");
  }

  @Test
  void theSettingThatWasOneTooManyTakesEffectAfterAQuietHour() {
    SelfRestart daemon = flap();
    site.nanos += SelfRestart.QUIET.toNanos() - 1;
    poll(daemon);
    assertThat(site.done).isEmpty();

    site.nanos++;
    poll(daemon);

    assertThat(site.done).contains("exit");
  }

  @Test
  void aRestartByAnAdministratorBeginsANewSeries() {
    flap();

    poll(daemon());

    assertThat(site.done).contains("exit");
  }

  @Test
  void aStopThatBeginsDuringThePreparationCallsTheRestartOff() {
    site.whilePreparing = () -> site.byHand = Optional.of("it was told to end");

    assertThat(poll(daemon())).contains("it was told to end");
    assertThat(site.done).doesNotContain("exit");
  }

  @Test
  void aShutdownThatBeginsDuringThePreparationCallsTheRestartOff() {
    site.whilePreparing = () -> site.isShuttingDown = true;

    assertThat(poll(daemon())).contains("this host is shutting down");
    assertThat(site.done).doesNotContain("exit");
  }
}
