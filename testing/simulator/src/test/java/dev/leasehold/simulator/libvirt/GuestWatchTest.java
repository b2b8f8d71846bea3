// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.client.Availability;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.GuestLog;
import dev.leasehold.libvirt.client.GuestWatch.Ending;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.LifecycleEvent;
import dev.leasehold.simulator.kernel.Dice;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** What the real {@code GuestWatch} concludes from the events and states of a simulated libvirt. */
class GuestWatchTest {
  private static final int SEEDS = 5000;

  private final WatchedHost host = new WatchedHost();
  private final ModelLibvirt libvirt = host.libvirt;

  @BeforeEach
  void startTheGuest() {
    host.boot();
    host.pass(2);
  }

  private Optional<Ending> after(Runnable end) {
    end.run();
    host.pass(15);
    return host.ending();
  }

  @Test
  void aStrangersSigtermIsACrash() {
    assertThat(after(libvirt::sigterm)).contains(Ending.CRASHED);
  }

  @Test
  void aSigtermIsACrashEvenIfItsEventsAreLate() {
    libvirt.sigterm();
    for (int i = 0; i < 16; i++) {
      host.tick(false);
    }
    assertThat(after(() -> {})).contains(Ending.CRASHED);
  }

  @Test
  void neitherADestroyNorAShutdownNorAMigrationIsACrash() {
    assertThat(after(libvirt::destroy)).contains(Ending.DESTROYED);
    host.boot();
    assertThat(after(libvirt::powerOff)).contains(Ending.INTENDED);
    host.boot();
    assertThat(after(libvirt::migrateAway)).contains(Ending.MIGRATED);
  }

  @ParameterizedTest
  @CsvSource({"true, DESTROYED", "false, START_FAILED"})
  void aDestroyDuringAStartIsKnownIfQemuHasLoggedTheSignal(boolean isLogged, Ending ending) {
    assertThat(after(() -> libvirt.destroyDuringStart(isLogged))).contains(ending);

    libvirt.undefine();
    host.boot();
    assertThat(after(() -> libvirt.destroyDuringStart(isLogged))).contains(ending);
  }

  @Test
  void anIncomingProcessThatFailsHasCrashedBecauseItMayHaveRunTheGuest() {
    libvirt.migrateAway();
    libvirt.beginToArrive();
    host.pass(5);
    assertThat(after(libvirt::failToArrive)).contains(Ending.CRASHED);
  }

  @Test
  void aFailedArrivalWithoutEventsIsAFailedStart() {
    libvirt.migrateAway();
    libvirt.beginToArrive();
    assertThat(after(() -> host.whileTheDaemonIsDown(libvirt::failToArrive)))
        .contains(Ending.START_FAILED);
  }

  @Test
  void aSigtermWhileTheDaemonRestartsIsACrash() {
    assertThat(after(() -> host.whileTheDaemonIsDown(libvirt::sigterm))).contains(Ending.CRASHED);
  }

  @Test
  void aCrashJustAfterARestartOfLibvirtIsACrash() {
    libvirt.leave(Availability.STOPPED);
    libvirt.beginToStart();
    host.tick(true);
    libvirt.sigkill();
    assertThat(after(libvirt::connect)).contains(Ending.CRASHED);
  }

  @Test
  void theEventsOfASignalThatQemuHasNotLoggedProveNothing() {
    assertThat(after(libvirt::quit)).contains(Ending.UNKNOWN);
  }

  @Test
  void aForgedLogTurnsNoDestroyIntoACrash() {
    GuestLog crash = new GuestLog(Optional.of(DomainState.CRASHED), Optional.empty());
    host.whileTheDaemonIsDown(libvirt::destroy);
    assertThat(after(() -> libvirt.write(crash))).contains(Ending.DESTROYED);

    host.boot();
    host.whileTheDaemonIsDown(libvirt::destroy);
    libvirt.restart();
    assertThat(after(() -> libvirt.write(crash))).contains(Ending.UNKNOWN);
  }

  @Test
  void theLoggedEndOfAnEarlierProcessExplainsNoCrash() {
    assertThat(after(libvirt::destroy)).contains(Ending.DESTROYED);
    libvirt.fillLog();
    host.boot();
    assertThat(after(libvirt::sigterm)).contains(Ending.CRASHED);
    host.boot();
    assertThat(after(() -> host.whileTheDaemonIsDown(libvirt::sigkill))).contains(Ending.UNKNOWN);
  }

  @ParameterizedTest
  @EnumSource(names = {"STOPPED", "UNRESPONSIVE"})
  void anEndWithoutLibvirtIsACrashBeforeLibvirtIsBack(Availability how) {
    libvirt.leave(how);
    assertThat(after(libvirt::sigterm)).contains(Ending.CRASHED);
  }

  @Test
  void aForgedEventTurnsNoDestroyIntoACrash() {
    libvirt.forge(LifecycleEvent.STOPPED_BY_FAILURE);
    libvirt.destroy();
    libvirt.forge(LifecycleEvent.STOPPED_BY_FAILURE);
    assertThat(after(() -> {})).contains(Ending.DESTROYED);
  }

  @ParameterizedTest
  @EnumSource(names = {"SHUTDOWN_BY_GUEST", "SHUTDOWN_BY_HOST"})
  void aRestartOfLibvirtDuringItsCleanupMakesNoCrash(LifecycleEvent event) {
    libvirt.endWithoutCleanup(event);
    host.pass(20);
    libvirt.leave(Availability.STOPPED);
    host.pass(20);
    assertThat(after(libvirt::restart)).contains(Ending.INTENDED);
  }

  @Test
  void anEndThatLibvirtNeverExplainsIsReportedAtLast() {
    libvirt.sigkill();
    libvirt.leave(Availability.UNRESPONSIVE);
    host.pass(200);
    assertThat(host.ending()).contains(Ending.UNKNOWN);
  }

  @Test
  void theCauseOfAnIoErrorIsAskedForAgain() {
    libvirt.halt(DomainState.PAUSED_BY_IO_ERROR);
    host.pass(5);
    libvirt.learnOfLackOfSpace();
    host.pass(70);
    assertThat(host.told).containsExactly("halted: io_error", "halted: no_space");
    assertThat(host.watch().halts()).isEmpty();
  }

  @Test
  void aPowerOffWithoutLibvirtIsNoCrash() {
    libvirt.leave(Availability.STOPPED);
    assertThat(after(libvirt::powerOff)).isEmpty();
    assertThat(after(libvirt::restart)).contains(Ending.INTENDED);
  }

  @ParameterizedTest
  @CsvSource({"false, INTENDED", "true, UNKNOWN"})
  void aDestroyThatOvertakesTheReconnectOfLibvirtIsNoCrash(boolean hangs, Ending ending) {
    libvirt.leave(Availability.STOPPED);
    libvirt.beginToStart();
    host.tick(true);
    assertThat(after(() -> libvirt.destroyDuringReconnect(hangs))).contains(ending);
  }

  @Test
  void aCrashJustBeforeLibvirtIsBackIsACrash() {
    libvirt.leave(Availability.STOPPED);
    libvirt.sigkill();
    assertThat(after(libvirt::restart)).contains(Ending.CRASHED);
  }

  @Test
  void aRestartedDaemonAsksWhyAGuestHasEnded() {
    assertThat(after(() -> host.whileTheDaemonIsDown(libvirt::sigkill))).contains(Ending.CRASHED);
  }

  @Test
  void aReasonThatLibvirtHasForgottenIsNotGuessed() {
    libvirt.undefine();
    assertThat(after(() -> host.whileTheDaemonIsDown(libvirt::sigkill))).contains(Ending.UNKNOWN);
  }

  @Test
  void aGuestWithoutSpaceIsReportedOnceAndResumedWithBackOff() {
    libvirt.fillStorage(true);
    host.pass(600);
    assertThat(host.told).containsExactly("halted: no_space");
    assertThat(libvirt.resumes()).isBetween(10, 16);

    libvirt.fillStorage(false);
    host.pass(66);
    assertThat(host.told).containsExactly("halted: no_space");
    assertThat(host.watch().halts()).isEmpty();
    assertThat(host.halt()).isEmpty();
  }

  @Test
  void aGuestIsResumedOnlyWithHaAndWithValidLeases() {
    host.hasHa = false;
    libvirt.halt(DomainState.PAUSED_BY_LACK_OF_SPACE);
    host.pass(100);
    host.hasHa = true;
    host.hasValidLeases = false;
    host.pass(100);
    assertThat(libvirt.resumes()).isZero();
    assertThat(host.halt()).contains(Halt.NO_SPACE);

    host.hasValidLeases = true;
    host.pass(1);
    assertThat(libvirt.state()).isEqualTo(DomainState.RUNNING);
  }

  @Test
  void anotherIoErrorIsResumedOnlyAfterAnOutage() {
    libvirt.halt(DomainState.PAUSED_BY_IO_ERROR);
    host.pass(100);
    assertThat(libvirt.resumes()).isZero();

    host.hasHa = false;
    host.isAfterOutage = true;
    host.pass(10);
    assertThat(host.told).containsExactly("halted: io_error");
    assertThat(host.watch().halts()).isEmpty();
  }

  @ParameterizedTest
  @EnumSource(names = {"PANICKED", "PAUSED_BY_WATCHDOG"})
  void aHaltIsFoundAfterAReconnectAndEndsWithItsProcess(DomainState cause) {
    host.isAfterOutage = true;
    host.whileTheDaemonIsDown(() -> libvirt.halt(cause));
    host.pass(100);
    assertThat(host.halt()).isEqualTo(cause.halt());
    assertThat(libvirt.resumes()).isZero();

    assertThat(after(libvirt::destroy)).contains(Ending.DESTROYED);
    assertThat(host.halt()).isEmpty();
  }

  @Test
  void aGuestThatAPersonHasSuspendedSinceItsHaltStaysSuspended() throws LibvirtException {
    libvirt.halt(DomainState.PAUSED_BY_LACK_OF_SPACE);
    host.tick(true);
    libvirt.resume(libvirt.guest().uuid());
    libvirt.suspend();
    for (int i = 0; i < 20; i++) {
      host.tick(false);
    }
    host.pass(100);
    assertThat(libvirt.state()).isEqualTo(DomainState.PAUSED);
    assertThat(host.halt()).isEmpty();
  }

  /**
   * Events come late or are lost, and libvirt and the daemon are restarted. A stop and a migration
   * are always known. A crash is never taken for either, and is known if no connection was lost.
   */
  @Test
  void noSeedRestartsAGuestThatWasStoppedOnPurpose() {
    Set<Ending> seen = EnumSet.noneOf(Ending.class);
    for (long seed = 1; seed <= SEEDS; seed++) {
      WatchedHost random = new WatchedHost();
      Dice dice = new Dice(seed);
      for (int run = 0; run < 5; run++) {
        seen.add(playOneRun(random, dice, "seed " + seed + ", run " + run));
      }
    }
    assertThat(seen)
        .containsExactlyInAnyOrder(
            Ending.INTENDED, Ending.DESTROYED, Ending.MIGRATED, Ending.CRASHED, Ending.UNKNOWN);
  }

  private static Ending playOneRun(WatchedHost host, Dice dice, String what) {
    ModelLibvirt libvirt = host.libvirt;
    if (dice.chance(0.1)) {
      libvirt.undefine();
    }
    host.boot();
    boolean isDisturbed = disturb(host, dice);
    boolean isCrash = dice.chance(0.5);
    List<Runnable> crashes = List.of(libvirt::sigterm, libvirt::sigkill);
    Runnable end = isCrash ? dice.pick(crashes) : libvirt::powerOff;
    Ending truth = isCrash ? Ending.CRASHED : Ending.INTENDED;
    if (!isCrash && !libvirt.isUnavailable() && dice.chance(0.5)) {
      end = libvirt::destroy;
      truth = Ending.DESTROYED;
    }
    if (!libvirt.isUnavailable() && dice.chance(0.2)) {
      end = libvirt::migrateAway;
      truth = Ending.MIGRATED;
    }
    if (dice.chance(0.1)) {
      host.whileTheDaemonIsDown(end);
      isDisturbed = true;
    } else {
      end.run();
    }
    isDisturbed |= disturb(host, dice);
    if (libvirt.isUnavailable()) {
      libvirt.restart();
    }
    host.pass(15);
    assertThat(host.ending()).as(what).isPresent();
    Ending said = host.ending().orElseThrow();
    if (isDisturbed && truth == Ending.CRASHED) {
      assertThat(said).as(what).isIn(Ending.CRASHED, Ending.UNKNOWN);
    } else {
      assertThat(said).as(what).isEqualTo(truth);
    }
    return said;
  }

  /** Lets a few seconds pass, and returns whether the connection was lost in them. */
  private static boolean disturb(WatchedHost host, Dice dice) {
    boolean isDisturbed = false;
    for (int ticks = dice.below(12); ticks > 0; ticks--) {
      host.tick(dice.chance(0.6));
      if (dice.chance(0.05)) {
        isDisturbed = true;
        if (dice.chance(0.3)) {
          host.whileTheDaemonIsDown(() -> {});
        } else if (host.libvirt.isUnavailable()) {
          host.libvirt.restart();
        } else {
          host.libvirt.leave(dice.pick(List.of(Availability.STOPPED, Availability.UNRESPONSIVE)));
        }
      }
    }
    return isDisturbed;
  }
}
