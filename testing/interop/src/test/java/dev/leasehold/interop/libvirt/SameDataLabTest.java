// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;

/**
 * Guests that use the same data under another name, or go on after somebody else has used it
 * (docs/guide/libvirt.md, "Stale memory" and "Backing files"). The tests share their hosts.
 */
@NeedsRoot
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class SameDataLabTest {

  private OrdinaryDay day;
  private LibvirtLab lab;

  @BeforeAll
  void bootHosts() throws IOException {
    day = OrdinaryDay.begin();
    lab = day.lab();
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

  /** A commit between lower images is not announced; its lease must not stay in the way. */
  @Test
  @Order(1)
  void aGuestWithImagesOverImagesMoves() throws Exception {
    String disk = day.guest("moves");
    lab.virsh("b", "undefine", "moves").succeeded(); // it has another UUID
    String[] over = {disk.replace(".raw", ".1"), disk.replace(".raw", ".2")};
    day.start("a", "moves");
    lab.virsh("a", snapshot("moves", over[0])).succeeded();
    lab.virsh("a", snapshot("moves", over[1])).succeeded();
    String[] commit = {"blockcommit", "moves", "vda", "--wait", "--top", over[0], "--base", disk};
    lab.virsh("a", commit).succeeded();
    lab.run("migrate", "a", "moves").succeeded();
    assertThat(lab.state("b", "moves")).isEqualTo("running");
    lab.virsh("b", "blockcommit", "moves", "vda", "--active", "--wait", "--pivot").succeeded();
    lab.run("migrate", "b", "moves").succeeded();
    assertThat(lab.state("a", "moves")).isEqualTo("running");
  }

  @Test
  @Order(2)
  void aGuestDoesNotResumeWithMemoryOlderThanItsDisk() throws Exception {
    String saved = "disk " + day.guest("saved") + " ";
    day.start("a", "saved");
    lab.virsh("a", "managedsave", "saved").succeeded();
    day.start("a", "saved"); // nobody else has had its disk
    lab.virsh("a", "managedsave", "saved").succeeded();
    day.killDaemon("a");
    day.startDaemon("a");
    lab.startSoon("b", "saved");
    day.awaitWrites("b", "saved");
    lab.destroy("b", "saved");
    assertThat(lab.start("a", "saved").failed().output())
        .contains(saved + "was in use by guest saved ", "that memory state is stale");
    // With --bypass-cache the daemon sees the saved memory only when the CPUs are to start.
    assertThat(lab.virsh("a", "start", "--bypass-cache", "saved").failed().output())
        .contains(saved, "virsh start --force-boot saved");
    lab.virsh("a", "start", "--force-boot", "saved").succeeded();
    day.awaitWrites("a", "saved");
  }

  @Test
  @Order(3)
  void aSuspendedGuestKeepsItsLeasesWhenTheDaemonIsKilled() {
    String disk = lab.disk("resumed.raw");
    lab.define("a", "resumed", disk);
    lab.start("a", "resumed").succeeded();
    lab.virsh("a", "suspend", "resumed").succeeded();
    day.killDaemon("a");
    day.startDaemon("a");
    lab.define("b", "resumed", disk);
    HostKind.OURS.assertBusy(lab.start("b", "resumed"), disk);
    lab.virsh("a", "resume", "resumed").succeeded();
    assertThat(lab.state("a", "resumed")).isEqualTo("running");
  }

  /** The lease's own note names one of the two. */
  @Test
  @Order(4)
  void theJournalIsLostWhileTwoGuestsShareADisk() throws Exception {
    String disk = lab.disk("shared.raw");
    lab.define("a", "one", disk + ":shared");
    lab.define("a", "two", disk + ":shared");
    lab.define("b", "alone", disk);
    lab.start("a", "one").succeeded();
    new LeaseCheck(lab).awaitNamed(disk, "one"); // by that it is found again
    lab.start("a", "two").succeeded();
    day.killDaemon("a");
    Files.delete(day.runDirectory("a").resolve("leasehold.holders"));
    day.startDaemon("a");
    for (String guest : new String[] {"one", "two"}) {
      assertThat(lab.start("b", "alone").failed().output()).contains("is in shared use");
      lab.virsh("a", "destroy", guest).succeeded();
    }
    lab.startSoon("b", "alone");
  }

  /**
   * The scene "stale-copy" of the stock lab checks the image's owner, because libvirt does not know
   * that the images of this lab are shared.
   */
  @Test
  @Order(5)
  void theCopyThatACutMigrationLeavesIsEnded() throws Exception {
    String _ = day.guest("cut");
    lab.virsh("b", "undefine", "cut").succeeded(); // It has another UUID there.
    day.start("a", "cut");
    lab.virsh("a", "suspend", "cut").succeeded();
    assertThat(lab.leasehold("a", "guests", "cut", "--end-copy").failed().output())
        .contains("this is no old copy");
    lab.virsh("a", "resume", "cut").succeeded();

    migrateWithoutAnswer("a", "b", "cut");
    lab.awaitLog("a", "the stale copy of guest cut");
    day.awaitWrites("b", "cut");

    // A guest that arrives suspended has not run, so only a person ends its source.
    lab.virsh("b", "suspend", "cut").succeeded();
    migrateWithoutAnswer("b", "a", "cut");
    lab.leasehold("b", "guests", "cut", "--end-copy").succeeded();
    assertThat(lab.virsh("b", "list", "--name").output()).doesNotContain("cut");
    lab.virsh("a", "resume", "cut").succeeded();
    day.awaitWrites("a", "cut");
    assertThat(lab.leasehold("a", "guests", "cut", "--end-copy").failed().output())
        .contains("no guest with the name cut is paused");
  }

  private void migrateWithoutAnswer(String from, String to, String guest) {
    Path relay = Path.of(System.getProperty("leasehold.root"), "testing/lab/lose-answer");
    String script =
        """
        printf '#!/bin/sh\\nLIBVIRT_SOCKET=%s exec perl %s\\n' >/run/relay && chmod 755 /run/relay &&
        ! virsh migrate --live --unsafe %s 'qemu+ext:///system?command=/run/relay' \\
          --migrateuri unix://%s/sockets/%s-%s
        """;
    Path socket = lab.file(to, "/run/libvirt/libvirt-sock");
    lab.sh(from, script.formatted(socket, relay, guest, lab.leases().getParent(), guest, to));
  }

  /** Its definition on the other host has the image from before the snapshot. */
  @Test
  @Order(6) // This test leaves host a without a daemon.
  void anOlderDefinitionIsNotStartedAndNobodyAdvisesTo() throws Exception {
    String older = day.guest("snap");
    String newer = older.replace(".raw", ".qcow2");
    day.start("a", "snap");
    lab.virsh("a", snapshot("snap", newer)).succeeded();
    assertThat(lab.start("b", "snap").failed().output())
        .contains("resource busy: disk " + older + " " + InUse.sharedByGuest("snap") + " ");
    // The host is gone as by a power cut.
    day.killDaemon("a");
    lab.on("a", "sh", "-c", "kill -KILL $(cat /run/libvirt/qemu/snap.pid)").succeeded();
    eventually(
        "the disks are free",
        OrdinaryDay.LONG,
        () -> lab.leasehold("b", "why", "snap").output().contains("the host is down"));
    assertThat(lab.query("b", "why", "snap").failed().output())
        .startsWith("the definition of guest snap on this host is OLDER than its data")
        .contains("has switched to " + newer)
        .doesNotContain("virsh start");
  }

  private static String[] snapshot(String guest, String image) {
    return new String[] {
      "snapshot-create-as", guest, "--disk-only", "--no-metadata", "--diskspec", "vda,file=" + image
    };
  }
}
