// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.HaCluster.guest;
import static dev.leasehold.interop.libvirt.HaCluster.problems;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import tools.jackson.databind.JsonNode;

/**
 * The hosts know why a guest has ended or is halted, and whether their libvirtd works. All tests
 * share three hosts with high availability (HA), and each test has guests of its own on host a.
 */
@NeedsRoot
@Order(1) // This class takes long, so it begins first.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Slow
class LibvirtFaultsTest {
  private static final String QEMU_LOGS = "/var/log/libvirt/qemu";
  private static final String QEMU_CONF = "/etc/libvirt/qemu.conf";

  private HaCluster cluster;
  private LibvirtLab lab;

  @BeforeAll
  void bootHosts() throws IOException {
    cluster = HaCluster.up("a", "b", "c");
    lab = cluster.lab();
  }

  @AfterEach
  void destroyGuests() {
    for (String host : cluster.hosts()) {
      // This fails on a host whose power a test has cut.
      lab.on(host, "sh", "-c", "for guest in $(virsh list --name); do virsh destroy $guest; done");
    }
  }

  @AfterAll
  void endHosts() {
    if (cluster != null) { // It is null if the hosts did not boot.
      cluster.close();
    }
  }

  @Test
  @Order(1)
  void aSigtermIsACrashButADestroyAndAShutdownAreNot() {
    cluster.startOnA("destroyed", "off", "terminated");
    lab.virsh("a", "destroy destroyed; shutdown off").succeeded();
    cluster.awaitState("destroyed", "stopped");
    cluster.awaitState("off", "stopped");

    cluster.kill("TERM", "terminated");

    assertThat(awaitRestartOnSameHost("terminated")).contains("leasehold ha terminated off");
    assertStayDownSilently("destroyed", "off");
  }

  @Test
  @Order(2)
  void endsWithoutEventsAreKnownFromTheLog() {
    cluster.startOnA("unseen-destroyed", "unseen-off", "unseen-terminated", "unseen-killed");
    cluster.awaitState("unseen-killed", "running");
    List<String> oldListener = eventListenersOfA();
    lab.run("stop-svc", "a", "libvirtd", "KILL").succeeded();
    lab.run("start-svc", "a", "libvirtd").succeeded();
    cluster.await("a", "a new listener", () -> !oldListener.containsAll(eventListenersOfA()));
    // A frozen listener misses events, as does a daemon that restarts or has yet to reconnect.
    String listener = eventListenersOfA().getFirst();
    lab.sh("a", "kill -STOP " + listener);
    try {
      cluster.kill("KILL", "unseen-killed");
      cluster.kill("TERM", "unseen-terminated");
      lab.virsh("a", "shutdown unseen-off; undefine unseen-destroyed; destroy unseen-destroyed")
          .succeeded();

      for (String guest : List.of("unseen-killed", "unseen-terminated")) {
        cluster.await("a", "the restart of " + guest, () -> !hostsThatRestarted(guest).isEmpty());
      }
      cluster.awaitState("unseen-off", "stopped");
      cluster.await(
          "a",
          "the recorded end of guest unseen-destroyed",
          () -> lab.log("a").matches("(?s).*guest unseen-destroyed: \\w+ -> (deleted|stopped).*"));
    } finally {
      lab.on("a", "kill", "-CONT", listener);
    }
    assertStayDownSilently("unseen-destroyed", "unseen-off");
    awaitUnfitHosts();
  }

  @Test
  @Order(3)
  void aCrashIsNoticedWhileTheLogsAreFull() {
    lab.sh("a", "mount -t tmpfs -o size=64k tmpfs " + QEMU_LOGS);
    try {
      cluster.startOnA("unlogged");
      cluster.awaitState("unlogged", "running");
      // Writing to the guest's own log fills its last page, too.
      assertThat(lab.on("a", "sh", "-c", "yes >>" + QEMU_LOGS + "/unlogged.log").output())
          .contains("No space left on device");

      cluster.kill("KILL", "unlogged");

      awaitRestartOnSameHost("unlogged");
    } finally {
      lab.sh("a", "umount --lazy " + QEMU_LOGS);
    }
  }

  @Test
  @Order(4)
  void failedWritesAreReportedAndOnlyAnHaGuestThatLackedSpaceIsResumed() throws IOException {
    cluster.startOnA("broken", "plain", "full");
    lab.leasehold("a", "ha", "plain", "off").succeeded();
    try {
      failWrites("eio");
      cluster.writeSector("broken");
      awaitHalt("broken", "io_error", "paused");
      failWrites("enospc");
      cluster.writeSector("plain");
      awaitHalt("plain", "no_space", "paused");
      cluster.await(
          "a",
          "the alarm of the halted HA guest",
          () -> lab.leasehold("a", "status", "--monitor").code() == 2);
      assertThat(lab.query("a", "status", "--no-wait").failed().output())
          .startsWith("GUESTS DOWN: ")
          .contains("guest plain is halted");
      for (String host : cluster.hosts()) {
        cluster.awaitReport(
            host,
            "that only the halted guest with HA is down",
            report -> {
              List<String> down = problems(report, "guest_down", "guest");
              return down.contains("broken") && !down.contains("plain");
            });
      }
      cluster.writeSector("full");
      awaitHalt("full", "no_space", "paused");
    } finally {
      failWrites("ok");
    }

    cluster.awaitEnd("a", "guest_halted", "full");
    cluster.await("a", "the write of guest full", () -> hasWritten("full"));
    cluster.awaitState("full", "running");
    cluster.awaitReport(
        "a",
        "the end of the problem of guest full",
        report -> !problems(report, "guest_halted", "guest").contains("full"));
    assertThat(cluster.events("a", "full")).doesNotContain("guest_crashed", "guest_restarted");
    assertThat(problems(cluster.report("a"), "guest_halted", "guest"))
        .containsExactlyInAnyOrder("broken", "plain");
    for (String guest : List.of("broken", "plain")) {
      assertThat(lab.state("a", guest)).isEqualTo("paused");
      assertThat(hasWritten(guest)).isFalse();
    }
  }

  @Test
  @Order(5)
  void aPreservedPanicIsReportedWithItsCause() {
    cluster.startOnA("panicked");

    lab.monitor("a", "panicked", "o /b 0x505 1");

    awaitHalt("panicked", "panic", "failed");
    assertThat(lab.state("a", "panicked")).isEqualTo("crashed");
    assertThat(cluster.processes("panicked")).containsExactly("a");
  }

  @Test
  @Order(6)
  void aPauseByTheGuestsWatchdogIsReportedButAPauseByAPersonIsNot() {
    cluster.startOnA("asleep", "hung");
    lab.virsh("a", "suspend", "asleep").succeeded();
    cluster.awaitState("asleep", "paused");

    lab.monitor("a", "hung", "o /b 0x443 14"); // The watchdog fires after two seconds.

    awaitHalt("hung", "watchdog", "paused");
    assertThat(cluster.events("a", "asleep")).isEmpty();
    assertThat(problems(cluster.report("a"), "guest_halted", "guest")).containsExactly("hung");
    lab.virsh("a", "resume", "hung").succeeded();
    cluster.awaitReport(
        "a", "no halted guest", report -> problems(report, "guest_halted", "guest").isEmpty());
  }

  @Test
  @Order(7)
  void aCrashIsNoticedWhileLibvirtdIsStopped() {
    cluster.startOnA("orphan");
    cluster.awaitState("orphan", "running");
    lab.run("stop-svc", "a", "libvirtd").succeeded();
    try {
      cluster.kill("KILL", "orphan");

      cluster.awaitEvent("a", "guest_crashed", "orphan");
      for (String host : cluster.hosts()) {
        cluster.awaitReport(
            host,
            "that guest orphan no longer runs on host a",
            report ->
                !guest(report, "orphan").path("state").asString().equals("running")
                    || !guest(report, "orphan").path("host").asString().equals("laba"));
      }
    } finally {
      lab.run("start-svc", "a", "libvirtd").succeeded();
    }

    // Another host may have taken the guest while host a could not start it.
    cluster.await("a", "a restart", () -> !hostsThatRestarted("orphan").isEmpty());
    cluster.awaitState("orphan", "running");
    assertThat(cluster.processes("orphan")).hasSize(1).isEqualTo(hostsThatRestarted("orphan"));
    awaitUnfitHosts();
  }

  @Test
  @Order(8)
  void aHostWhoseLibvirtHasLostItsLockManagerIsNotProtected() {
    cluster.startOnA("leased"); // This guest keeps its leases, but the next guest would get none.
    assertThat(unsafeFindingsOfB()).isEmpty();
    try {
      editQemuConfOfA("s/^lock_manager/#lock_manager/");

      LibvirtLab.Result status = lab.query("a", "status", "--no-wait");
      assertThat(status.output()).startsWith("NOT PROTECTED");
      assertThat(status.code()).isEqualTo(1);
      awaitUnfitHosts("laba");
      // The restart of libvirtd may have made the host unfit for another cause at first.
      cluster.await(
          "b",
          "a check that fails because of host a",
          () -> unsafeFindingsOfB().stream().anyMatch(message -> message.contains("laba")));
      check("b").failed();
    } finally {
      editQemuConfOfA("s/^#lock_manager/lock_manager/");
    }

    awaitUnfitHosts();
    cluster.await("b", "a check that finds nothing unsafe", () -> unsafeFindingsOfB().isEmpty());
  }

  @Test
  @Order(9)
  void aDeniedImageIsAnAlarmAndAForeignFileLockIsNamed() {
    String image = LibvirtLab.IMAGES + "/denied.raw";
    cluster.startOnA("denied");

    lab.sh("b", "chmod 600 %1$s; chown root: %1$s".formatted(image));

    assertThat(cluster.awaitEvent("a", "image_denied", "denied")).contains(image);
    String remedy = "chown -h libvirt-qemu " + image;
    assertThat(problems(cluster.report("a"), "image_denied", "remedy")).containsExactly(remedy);
    lab.sh("a", remedy);
    cluster.awaitEnd("a", "image_denied", "denied " + image);
    assertThat(problems(cluster.report("a"), "image_denied", "guest")).isEmpty();

    lab.destroy("a", "denied");
    cluster.await(
        "a",
        "the release of the lease",
        () -> lab.leasehold("a", "why", "denied").output().contains("can start"));
    // A file lock on FUSE is seen only on the host that has taken it.
    String whyWhileLocked =
        """
        import fcntl, subprocess, sys
        image = open(sys.argv[1])
        fcntl.lockf(image, fcntl.LOCK_SH, 1, 101)
        subprocess.call([sys.argv[2], 'why', 'denied'])
        """;
    String why =
        lab.on("a", "python3", "-c", whyWhileLocked, image, lab.leasehold().toString()).output();
    assertThat(why).containsIgnoringWhitespaces(image + " has a file lock", "lslocks");
  }

  @Test
  @Order(10)
  void aDiskThatHangsIsAnAlarmOnAllHostsUntilItAnswers() {
    cluster.startOnA("stuck");
    cluster.awaitState("stuck", "running");
    try {
      lab.fault("hang", LibvirtLab.IMAGES, "a");

      assertThat(cluster.awaitEvent("a", "disk_unavailable", "stuck")).contains("stuck.raw");
      assertThat(problems(cluster.report("a"), "disk_unavailable", "storage"))
          .containsOnly(LibvirtLab.IMAGES);
      for (String host : List.of("a", "b")) {
        cluster.awaitReport(
            host,
            "the fault in the guest's row",
            it -> guest(it, "stuck").path("cause").asString().startsWith("DISK UNAVAILABLE"));
      }
      assertThat(lab.leasehold("b", "why", "stuck").failed().output())
          .containsIgnoringWhitespaces(
              "guest stuck cannot use its disk", "reboot --force --no-sync");
    } finally {
      lab.fault("ok", LibvirtLab.IMAGES, "a");
    }

    cluster.awaitEnd("a", "disk_unavailable", "stuck");
    cluster.awaitReport(
        "b",
        "a row without the fault",
        it -> !guest(it, "stuck").path("cause").asString().startsWith("DISK UNAVAILABLE"));
    cluster.awaitState("stuck", "running");
    assertThat(cluster.processes("stuck")).containsExactly("a");
  }

  /** Host c is drained until host a counts as dead, so that host b is the only other candidate. */
  @Test
  @Order(11) // This test switches host a off.
  void aHostWhoseLibvirtdHangsTakesNoGuest() {
    cluster.startOnA("lost");
    lab.leasehold("c", "drain").succeeded();
    cluster.awaitReport(
        "a",
        "that guest lost would fail over to host b",
        report ->
            problems(report, "host_drained", "host").contains("labc")
                && guest(report, "lost").path("ha").asString().equals("on"));
    lab.run("stop-svc", "b", "libvirtd", "STOP").succeeded();
    try {
      awaitUnfitHosts("labb");
      assertThat(check("a").output()).contains("guest lost on laba would not fail over");
      LibvirtLab.Result drain = lab.on("a", "timeout", "240", lab.leasehold().toString(), "drain");
      assertThat(drain.code()).as(drain.output()).isEqualTo(1);
      assertThat(cluster.processes("lost")).containsExactly("a");
      lab.leasehold("a", "drain", "--end").succeeded();

      lab.run("cut", "a").succeeded();
      lab.awaitEvent("b", "host_dead");
      lab.leasehold("c", "drain", "--end").succeeded();

      cluster.awaitEvent("c", "guest_restarted", "lost");
      cluster.awaitBeginning("b", "host_unfit", "labb");
      JsonNode restarts = lab.queryJson("c", "guests lost").at("/guests/0/restarts");
      assertThat(restarts).as("the claims of guest lost").hasSize(1);
    } finally {
      lab.run("stop-svc", "b", "libvirtd", "CONT").succeeded();
    }

    cluster.awaitEnd("b", "host_unfit", "labb");
    assertThat(cluster.processes("lost")).containsExactly("c");
  }

  /** Returns the pids of the virsh through which the daemon of host a gets libvirt's events. */
  private List<String> eventListenersOfA() {
    return lab.on("a", "pgrep", "-f", "^[^ ]*virsh .*--event lifecycle").output().lines().toList();
  }

  private void assertStayDownSilently(String... guests) {
    for (String guest : guests) {
      assertThat(cluster.events("a", guest)).isEmpty();
      assertThat(cluster.processes(guest)).isEmpty();
    }
  }

  /** Waits until host a has restarted a crashed guest, and returns the line of that event. */
  private String awaitRestartOnSameHost(String guest) {
    String restart = cluster.awaitEvent("a", "guest_restarted", guest);
    assertThat(cluster.events("a", guest)).containsExactly("guest_crashed", "guest_restarted");
    assertThat(cluster.processes(guest)).containsExactly("a");
    return restart;
  }

  private List<String> hostsThatRestarted(String guest) {
    return cluster.hosts().stream()
        .filter(host -> cluster.events(host, guest).contains("guest_restarted"))
        .toList();
  }

  /** Waits for the event and the warning on host a, and for the state and a cause on all hosts. */
  private void awaitHalt(String guest, String cause, String state) {
    cluster.await("a", "the halt of " + guest, () -> !lab.state("a", guest).equals("running"));
    assertThat(cluster.awaitEvent("a", "guest_halted", guest)).contains(" halt=\"" + cause + "\"");
    cluster.awaitReport(
        "a",
        "the problem of guest " + guest,
        report -> problems(report, "guest_halted", "guest").contains(guest));
    for (String host : cluster.hosts()) {
      cluster.awaitReport(
          host,
          "the state %s of guest %s, with a cause".formatted(state, guest),
          report ->
              guest(report, guest).path("state").asString().equals(state)
                  && !guest(report, guest).path("cause").asString().isEmpty());
    }
  }

  /** Waits until every host reports exactly these hosts as unfit. */
  private void awaitUnfitHosts(String... names) {
    for (String host : cluster.hosts()) {
      cluster.awaitReport(
          host,
          "the unfit hosts " + List.of(names),
          report -> problems(report, "host_unfit", "host").equals(List.of(names)));
    }
  }

  /** Lets the writes of host a to images end with {@code eio}, {@code enospc} or {@code ok}. */
  private void failWrites(String how) {
    lab.sh("a", "echo write %s >%s/.fault".formatted(how, LibvirtLab.IMAGES));
  }

  private boolean hasWritten(String guest) throws IOException {
    byte[] pattern = new byte[512];
    Arrays.fill(pattern, HaCluster.PATTERN);
    byte[] image = Files.readAllBytes(lab.image(guest + ".raw"));
    return Arrays.equals(image, 512, 1024, pattern, 0, 512);
  }

  /** Changes qemu.conf and restarts libvirtd, as an upgrade of libvirt's package does. */
  private void editQemuConfOfA(String script) {
    lab.on("a", "sed", "-i", script, QEMU_CONF).succeeded();
    lab.run("stop-svc", "a", "libvirtd").succeeded();
    lab.run("start-svc", "a", "libvirtd").succeeded();
  }

  private List<String> unsafeFindingsOfB() {
    return lab.queryJson("b", "check --accept watchdog")
        .path("findings")
        .valueStream()
        .filter(finding -> finding.path("level").asString().equals("unsafe"))
        .map(finding -> finding.path("words").asString())
        .toList();
  }

  /** The watchdogs of the lab fire sooner than {@code check} allows. */
  private LibvirtLab.Result check(String host) {
    return lab.query(host, "check", "--accept", "watchdog");
  }
}
