// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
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
@Slow
class SameDataLabTest {

  /** A shell command that succeeds if the host's daemon holds a lease. */
  private static final String HAS_LEASE = "sanlock client status | grep -q ^r";

  /** Breaks the connection of a migration without a wait. */
  private static final String AT_ONCE = "true";

  /** Breaks the connection of a migration once its source has left the lease to the destination. */
  private static final String AFTER_HANDOVER = "while " + HAS_LEASE + "; do sleep 0.1; done";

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
    String memory = "/var/lib/libvirt/images/saved.memory";
    day.start("a", "saved");
    lab.virsh("a", "managedsave", "saved").succeeded();
    day.start("a", "saved"); // nobody else has had its disk
    lab.virsh("a", "save", "saved", memory).succeeded();
    lab.virsh("a", "restore", "--bypass-cache", memory).succeeded();
    lab.virsh("a", "managedsave", "saved").succeeded();
    day.killDaemon("a");
    day.startDaemon("a");
    lab.startSoon("b", "saved");
    day.awaitWrites("b", "saved");
    lab.destroy("b", "saved");
    assertThat(lab.start("a", "saved").failed().output())
        .contains(saved + "was in use by guest saved ", "that memory state is stale");
    assertThat(lab.virsh("a", "start", "--bypass-cache", "saved").failed().output())
        .contains(saved, "virsh start --force-boot saved");
    lab.virsh("a", "managedsave-remove", "saved").succeeded();
    assertThat(lab.virsh("a", "restore", "--bypass-cache", memory).failed().output())
        .contains(saved, "touch " + memory);
    lab.virsh("a", "start", "--force-boot", "saved").succeeded();
    day.awaitWrites("a", "saved");
  }

  @Test
  @Order(2)
  void aSlowRevertKeepsItsLeaseThroughARestartOfTheDaemon() {
    String disk = "/var/lib/libvirt/images/reverted.qcow2";
    lab.sh("a", "qemu-img create -f qcow2 " + disk + " 1M");
    lab.define("a", "reverted", disk);
    lab.define("b", "rival", disk);
    lab.virsh("a", "snapshot-create-as", "reverted", "cold").succeeded();
    lab.start("a", "reverted").succeeded();
    // Each host has its own mounts. This qemu-img waits for a line from a FIFO.
    lab.sh(
        "a",
        """
        mkfifo /run/go; cp /usr/bin/qemu-img /run/real-img
        printf '#!/bin/sh\\n: >/run/waits; read go </run/go; exec /run/real-img "$@"' >/run/slow-img
        chmod +x /run/slow-img; mount --bind /run/slow-img /usr/bin/qemu-img
        virsh snapshot-revert reverted cold --force >/dev/null 2>&1 &
        """);
    try {
      lab.await("a", "qemu-img", () -> lab.on("a", "test", "-e", "/run/waits").code() == 0);
      day.killDaemon("a");
      day.startDaemon("a");
      HostKind.OURS.assertBusy(lab.start("b", "rival"), disk);
    } finally {
      lab.sh("a", "umount -l /usr/bin/qemu-img; timeout 60 sh -c 'echo >/run/go'");
    }
    lab.startSoon("b", "rival");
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
    migrateWithoutAnswer("a", "b", AT_ONCE);
    lab.awaitLog("a", "the stale copy of guest cut");
    day.awaitWrites("b", "cut");

    // A guest that arrives suspended has not run, so only a person ends its source.
    lab.virsh("b", "suspend", "cut").succeeded();
    migrateWithoutAnswer("b", "a", AFTER_HANDOVER);
    endCopyAndResume("b", "a");

    // libvirt does not call the daemon of a suspended source. If that daemon misses the migration,
    // the source keeps its lease, and the copy is the process on the destination.
    lab.virsh("a", "suspend", "cut").succeeded();
    day.killDaemon("a");
    migrateWithoutAnswer("a", "b", AT_ONCE);
    day.startDaemon("a");
    lab.await("a", "the lease of guest cut", () -> lab.on("a", "sh", "-c", HAS_LEASE).code() == 0);
    assertThat(lab.leasehold("a", "guests", "cut", "--end-copy").failed().output())
        .contains("this is no old copy");
    assertThat(lab.virsh("b", "resume", "cut").failed().output()).contains("is in use");
    endCopyAndResume("b", "a");
    assertThat(lab.leasehold("a", "guests", "cut", "--end-copy").failed().output())
        .contains("no guest with the name cut is paused");
  }

  private void endCopyAndResume(String hostOfCopy, String hostOfGuest) {
    lab.leasehold(hostOfCopy, "guests", "cut", "--end-copy").succeeded();
    assertThat(lab.virsh(hostOfCopy, "list", "--name").output()).doesNotContain("cut");
    lab.virsh(hostOfGuest, "resume", "cut").succeeded();
    day.awaitWrites(hostOfGuest, "cut");
  }

  /**
   * Migrates the guest "cut", and breaks the connection instead of passing on the destination's
   * last answer. Both hosts then have a process of the guest.
   *
   * @param beforeBreak a shell command that the source runs while libvirt waits for that answer
   */
  private void migrateWithoutAnswer(String from, String to, String beforeBreak) {
    Path relay = Path.of(System.getProperty("leasehold.root"), "testing/lab/lose-answer");
    String script =
        """
        printf '#!/bin/sh\\nLIBVIRT_SOCKET=%s perl %s\\n%s\\n' >/run/relay && chmod 755 /run/relay &&
        ! virsh migrate --live --unsafe cut 'qemu+ext:///system?command=/run/relay' \\
          --migrateuri unix://%s/sockets/cut-%s
        """;
    Path socket = lab.file(to, "/run/libvirt/libvirt-sock");
    String error =
        lab.sh(from, script.formatted(socket, relay, beforeBreak, lab.leases().getParent(), to));
    assertThat(lab.virsh(to, "list", "--name").output()).as(error).contains("cut");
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
