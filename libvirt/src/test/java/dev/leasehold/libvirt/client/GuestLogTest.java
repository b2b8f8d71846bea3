// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.client.GuestWatch.Ending;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The lines are those of libvirt 9.0 and 11.3 (docs/spec/libvirt-api.md). */
class GuestLogTest {
  private static final String START =
      "2027-01-03 04:00:56.472+0000: starting up libvirt version: 9.0.0, package: 9.0.0-4\n";
  private static final String BY_LIBVIRT = signal(" from pid 90 (/usr/sbin/libvirtd)");
  private static final String BY_SHELL = signal(" from pid 116 (bash)");

  private static final String NEXT_START = START.replace("04:00:56.472", "04:00:57.001");
  private static final String DESTROYED_START =
      """
      2027-01-05T16:51:48.065203Z qemu-system-x86_64: terminating on signal 15 from pid 714 \
      (/usr/sbin/libvirtd)
      2027-01-05 16:51:48.266+0000: shutting down, reason=failed
      """;

  private Optional<GuestLog.PidFile> daemon = daemonSince("04:00:00");

  private static Optional<GuestLog.PidFile> daemonSince(String time) {
    return Optional.of(new GuestLog.PidFile("140", Instant.parse("2027-01-03T" + time + "Z")));
  }

  private static String signal(String sender) {
    return "2027-01-03T04:00:57.747897Z qemu-system-x86_64: terminating on signal 15%s\n"
        .formatted(sender);
  }

  private static String reason(String word) {
    return "2027-01-03 04:00:57.953+0000: shutting down, reason=" + word + "\n";
  }

  private Optional<Ending> endingOf(String log) {
    return GuestLog.parse(log, daemon).ending();
  }

  @Test
  void libvirtsReasonNamesACommand() {
    assertThat(endingOf(START + BY_SHELL + reason("destroyed"))).contains(Ending.DESTROYED);
    assertThat(endingOf(START + reason("saved") + BY_LIBVIRT)).contains(Ending.DESTROYED);
    assertThat(endingOf(START + reason("from snapshot"))).contains(Ending.DESTROYED);
    assertThat(endingOf(START + reason("migrated") + BY_LIBVIRT)).contains(Ending.MIGRATED);
    assertThat(endingOf(START + reason("failed") + BY_LIBVIRT)).contains(Ending.START_FAILED);
  }

  @Test
  void theSenderOfTheSignalTellsAPowerOffFromACrash() {
    assertThat(endingOf(START + reason("shutdown"))).contains(Ending.INTENDED);
    assertThat(endingOf(START + BY_LIBVIRT + reason("shutdown"))).contains(Ending.INTENDED);
    assertThat(endingOf(START + BY_SHELL + reason("shutdown"))).contains(Ending.CRASHED);
    assertThat(endingOf(START + signal("") + reason("shutdown"))).contains(Ending.CRASHED);
  }

  @Test
  void libvirtsSignalIsACommandOnlyBeforeItsReason() {
    assertThat(endingOf(START + BY_LIBVIRT + reason("crashed"))).contains(Ending.INTENDED);
    assertThat(endingOf(START + reason("crashed") + BY_LIBVIRT)).contains(Ending.CRASHED);
  }

  @Test
  void anEndDuringLibvirtsReconnectIsKnownOnlyByItsSignal() {
    assertThat(endingOf(START + BY_LIBVIRT + reason("daemon"))).contains(Ending.INTENDED);
    assertThat(endingOf(START + reason("daemon"))).isEmpty();
  }

  @Test
  void aSenderWithoutANameIsKnownByThePidThatLibvirtHadThen() {
    String other = START + signal(" from pid 141 (<unknown process>)") + reason("shutdown");
    assertThat(endingOf(other.replace("pid 141", "pid 140"))).contains(Ending.INTENDED);
    assertThat(endingOf(other)).contains(Ending.CRASHED);
    daemon = daemonSince("04:01:00");
    assertThat(endingOf(other)).contains(Ending.UNKNOWN);
    assertThat(endingOf(other.replace("<unknown process>", ""))).contains(Ending.UNKNOWN);
    daemon = Optional.empty();
    assertThat(endingOf(other)).contains(Ending.UNKNOWN);
  }

  @Test
  void libvirtsSignalBeforeTheFailureOfAStartIsADestroy() {
    assertThat(showsDestroy("", START + DESTROYED_START)).isTrue();
    assertThat(showsDestroy(START + reason("crashed"), NEXT_START + DESTROYED_START)).isTrue();
  }

  @Test
  void aStartThatFailsByItselfIsNoDestroy() {
    String refusal =
        "libvirt: Lock Space error : resource busy: disk /mnt/share/images/db.img is in use\n";
    String qemuError =
        "qemu-system-x86_64: -device nosuch: 'nosuch' is not a valid device model name\n";
    assertThat(
            List.of(
                reason("failed"), // SIGKILL, a crash, or any SIGTERM before QEMU handles signals
                refusal + reason("failed"),
                qemuError + reason("failed"),
                BY_SHELL + reason("failed"),
                signal(" from pid 141 (<unknown process>)") + reason("failed"),
                reason("failed") + BY_LIBVIRT, // libvirt cleans up after a hook has failed
                reason("daemon") + BY_LIBVIRT, // libvirtd was killed during the start
                ""))
        .noneMatch(lines -> showsDestroy("", START + lines));
  }

  @Test
  void aStartThatLaunchesNoProcessIsNotJudgedByAnEarlierDestroy() {
    assertThat(showsDestroy(START + DESTROYED_START, reason("failed"))).isFalse();
    assertThat(showsDestroy(START + BY_LIBVIRT + reason("destroyed"), reason("failed"))).isFalse();
    assertThat(GuestLog.showsDestroyAfter(START.strip(), DESTROYED_START, daemon)).isFalse();
  }

  private boolean showsDestroy(String before, String added) {
    return GuestLog.showsDestroyAfter(GuestLog.lastStartLine(before), before + added, daemon);
  }

  @Test
  void theLinesOfASuccessorCanBeSkipped() {
    String log = START + reason("crashed") + START + reason("from snapshot") + BY_LIBVIRT + START;
    assertThat(endingOf(GuestLog.upToLastEnd(log))).contains(Ending.DESTROYED);
  }

  @Test
  void onlyTheLinesOfTheLastProcessCount() {
    assertThat(endingOf("")).isEmpty();
    assertThat(endingOf(START + BY_LIBVIRT + reason("destroyed") + START)).isEmpty();
    assertThat(endingOf("the rest of a rotated line" + reason("saved"))).contains(Ending.DESTROYED);
  }

  @Test
  void onlyAnExitWithoutAnErrorOfQemuIsSilent() {
    String exited = "internal error: process exited while connecting to monitor: ";

    assertThat(GuestLog.isSilentExit(exited)).isTrue();
    assertThat(GuestLog.isSilentExit(exited + "qemu-system-x86_64: warning: host lacks a feature"))
        .isTrue();
    assertThat(GuestLog.isSilentExit(exited + "qemu-system-x86_64: cannot set up guest memory"))
        .isFalse();
    assertThat(GuestLog.isSilentExit("internal error: Process exited prior to exec")).isFalse();
  }
}
