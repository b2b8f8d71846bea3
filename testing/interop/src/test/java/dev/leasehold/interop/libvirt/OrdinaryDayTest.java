// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;

/**
 * The mistakes of an ordinary day, with real guests on two hosts: whatever happens, never two of
 * them write to one disk ({@link OrdinaryDay} looks). The tests share their hosts.
 */
@NeedsRoot
@Order(2) // This class takes long, so it begins early.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Slow
class OrdinaryDayTest {
  private static final String LEASES = "/var/lib/libvirt/sanlock";

  private OrdinaryDay day;

  @BeforeAll
  void bootHosts() throws IOException {
    day = OrdinaryDay.begin();
  }

  @BeforeEach
  void destroyGuestsOfEarlierTests() {
    day.destroyGuests();
  }

  @AfterAll
  void endHosts() throws IOException {
    if (day != null) { // It is null if the hosts did not boot.
      day.close();
    }
  }

  /** It was started before libvirt asked for leases: any host can start it once more. */
  @Test
  @Order(1)
  void aGuestRunsSinceBeforeTheSetUp() throws Exception {
    day.guest("old");
    libvirtAsks(day, false);
    day.start("a", "old");
    day.lab()
        .await(
            "a",
            "the guest without leases",
            () ->
                HaCluster.problems(
                        day.lab().queryJson("a", "status"), "guest_without_leases", "guest")
                    .contains("old"));
    awaitStatus(day, "a", "NOT PROTECTED: ");
    assertThat(day.lab().query("a", "status", "--monitor").failed().output()).contains("CRITICAL");
    libvirtAsks(day, true);
    day.lab().awaitLog("a", "ran without the lease of disk");
    awaitStatus(day, "a", "protected");
    assertThat(day.lab().start("b", "old").failed().output()).contains(InUse.byGuest("old"));
    day.awaitWrites("a", "old");
  }

  /** Host b comes up without its share: an empty directory is where the leases should be. */
  @Test
  @Order(2)
  void theMountOfTheLeaseDirectoryFails() throws Exception {
    day.guest("db");
    day.start("a", "db");
    day.lab()
        .await(
            "b",
            "the note of the cluster's identity",
            () -> day.lab().on("b", "grep", "-r", "cluster of", "/var/lib/leasehold").code() == 0);
    day.lab().run("stop-svc", "b", "virtlockd").succeeded();
    day.lab().on("b", "umount", LEASES).succeeded();
    day.startDaemon("b");
    String refusal = day.lab().start("b", "db").failed().output();
    assertThat(refusal)
        .contains("the lockspace in " + LEASES + " is not the one that this host has used (cluster")
        .contains("there is none now");
    awaitStatus(day, "b", "NOT PROTECTED: no guest can be started: the lockspace in " + LEASES);
    assertThat(day.lab().on("b", "ls", "-A", LEASES).succeeded().output()).isEmpty();
    nothingIsJoinedBelowTheMissingMount(day);
    day.lab().on("b", "mount", "--bind", day.lab().leases().toString(), LEASES).succeeded();
    day.lab()
        .await(
            "b",
            "the next join",
            () -> day.lab().start("b", "db").failed().output().contains("is in use"));
    day.awaitWrites("a", "db");
  }

  /** On a host without a watchdog and without systemd. */
  @Test
  @Order(3) // This test leaves host a without a daemon.
  void aDaemonIsToldToEndOrKilledAndNobodyStartsItAgain() throws Exception {
    day.guest("web");
    day.start("a", "web");
    day.lab().run("stop-svc", "a", "virtlockd", "HUP").succeeded(); // as TERM, but not waited for
    day.isRefusedForLong("b", "web");
    day.awaitWrites("a", "web");
    assertThat(day.lab().log("a")).contains("and keeps running for guest web, whose leases");
    day.killDaemon("a");
    // No other host can know that the guard has ended the guest.
    day.lab().await("b", "the guest's end", () -> day.lab().state("a", "web").equals("shut off"));
    assertThat(day.lab().start("b", "web").failed().output())
        .contains(InUse.byGuest("web"), "has no watchdog")
        .containsPattern("leasehold fenced [0-9]");
    day.lab().leasehold("b", "fenced", "--yes", "laba").succeeded();
    day.lab().start("b", "web").succeeded();
    day.awaitWrites("b", "web");
  }

  /** Where the machine is busy, the daemon may not answer the first time. */
  private static void awaitStatus(OrdinaryDay day, String host, String begin) {
    day.lab()
        .await(
            host,
            "the status \"" + begin + "\"",
            () -> day.lab().leasehold(host, "status").output().startsWith(begin));
  }

  /** As libvirt's plugin for sanlock would join it. */
  private static void nothingIsJoinedBelowTheMissingMount(OrdinaryDay day) throws Exception {
    String unit = "/run/systemd/system/leases.mount";
    String made = LEASES + "/made";
    String prepare = "mkdir -p /run/systemd/system; truncate -s 1M " + made;
    day.lab().on("b", "sh", "-c", prepare + "; echo Where=" + LEASES + " >" + unit).succeeded();
    day.lab().leasehold("b", "sanlock", "direct", "init", "-s", "LS:0:" + made + ":0").succeeded();
    day.lab()
        .leasehold("b", "sanlock", "client", "add_lockspace", "-s", "LS:1:" + made + ":0")
        .failed();
    day.lab().awaitLog("b", made + " is not joined: nothing is mounted at " + LEASES);
    day.lab().on("b", "rm", "-r", "/run/systemd/system", made).succeeded();
  }

  private static void libvirtAsks(OrdinaryDay day, boolean forLeases) {
    String change = forLeases ? "s/^#lock_manager/lock_manager/" : "s/^lock_manager/#&/";
    day.lab().on("a", "sed", "-i", change, "/etc/libvirt/qemu.conf").succeeded();
    day.lab().run("stop-svc", "a", "libvirtd").succeeded();
    day.lab().run("start-svc", "a", "libvirtd").succeeded();
  }
}
