// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static dev.leasehold.packaging.LibvirtService.awaitEvent;
import static dev.leasehold.packaging.LibvirtService.awaitRunning;
import static dev.leasehold.packaging.LibvirtService.awaitState;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.api.parallel.ResourceLock;

/**
 * Two hosts come back after a late NAS, a restore over existing files, a rollback and a new NAS.
 * The tests tell one story, and each builds on the one before.
 */
@NeedsRoot
@Order(1) // This class takes long, so it begins first.
@Execution(ExecutionMode.CONCURRENT)
@ResourceLock("site-recovery") // The class runs beside other classes, but its methods run in turn.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Slow
class SiteRecoveryTest {
  private static final String SETUP =
      "leasehold setup --yes --accept shared --accept watchdog --no-watchdog /srv/nas/leases";
  private static final String LOCAL = "/var/lib/libvirt/images";
  private static final String VARIABLES = "/var/lib/libvirt/qemu/nvram/web_VARS.fd";
  private static final String MIXED =
      "web STAYS DOWN until you start it by hand, because its overlay /srv/nas/web.overlay is from"
          + " after the backup";
  private static final String JOINED = "sanlock client gets | grep -x 's [^ ]* *'";

  private DebianHost kvm1;
  private DebianHost kvm2;

  @BeforeAll
  void setUpOneOfTwoHosts() throws Exception {
    Path directory = DebianHost.directory("site-recovery", "");
    Tool.ok(
        "install", Tool.SOURCES + "/testing/lab/host-pair/prepare-site.sh", directory + "/share");
    Tool.ok("install", "-d", directory + "/share/nas");
    kvm1 = DebianHost.boot(directory, "kvm1", "trixie");
    kvm2 = DebianHost.boot(directory, "kvm2", "trixie");
    kvm1.ok("/mnt/share/prepare-site.sh");
    kvm2.ok("/mnt/share/prepare-site.sh");
    kvm1.type(SETUP + " --local " + LOCAL);
    kvm1.until(JOINED);
    kvm1.ok("leasehold key export >/mnt/share/key");
  }

  @AfterAll
  void endHosts() throws Exception {
    try (DebianHost _ = kvm1;
        DebianHost _ = kvm2) {
      // Both hosts are ended, even if ending one of them fails.
    }
  }

  @Test
  @Order(1)
  void aLocalGuestRunsBeforeTheNasAndTheOthersAfterItUnderAnotherHostId() throws Exception {
    kvm1.ok(
        """
        set -e; mkdir /srv/own; guest router %s/router.qcow2; guest bound /srv/own/bound.qcow2; guest web /srv/nas/web.qcow2
        virsh 'autostart router; autostart bound; autostart web; start router; start bound'
        echo ON_SHUTDOWN=suspend >>/etc/default/libvirt-guests; systemctl start libvirt-guests
        """
            .formatted(LOCAL));
    awaitState(kvm1, "bound", "running");
    kvm1.shutDown();
    kvm2.type(SETUP + " --key-file /mnt/share/key");
    assertThat(kvm2.until(JOINED)).as("kvm2 has the host id of kvm1").contains(":1:");
    kvm2.ok("mv /mnt/share/nas /mnt/share/off");

    kvm1.reboot();
    assertThat(kvm1.ok("virsh list --name").strip()).isEqualTo("router");
    kvm1.ok("virsh destroy router && virsh start router && leasehold why router");
    assertThat(kvm1.query("leasehold status").out())
        .contains("mount /srv/nas")
        .doesNotContain("--recover");

    kvm2.ok("mv /mnt/share/off /mnt/share/nas");
    awaitRunning(kvm1, "web");
    awaitRunning(kvm1, "bound");
    kvm1.ok("virsh destroy bound && virsh undefine --nvram bound");
  }

  @Test
  @Order(2)
  void aLocalDiskHasOneUserAndGetsALeaseWhenItIsExported() throws Exception {
    kvm1.ok(
        "cd %s && ln router.qcow2 link.qcow2 && guest twin $PWD/link.qcow2 && ln -s $PWD /vm && guest alias /vm/router.qcow2 && systemctl restart leasehold"
            .formatted(LOCAL));
    kvm1.until(JOINED);
    String image = LOCAL + "/router.qcow2";
    for (String command :
        List.of(
            "virsh start twin",
            "virsh start alias",
            "virsh attach-disk web " + image + " vdb",
            "leasehold run --identity path --lease-dir /srv/nas/leases --disk "
                + image
                + ":shared -- true")) {
      assertThat(kvm1.type(command).out()).as(command).contains(InUse.byGuest("router"));
    }
    kvm1.ok(
        """
        set -e; virsh destroy router
        leasehold run --identity path --lease-dir /srv/nas/leases --disk %s -- sh -c '! virsh start router'
        """
            .formatted(image));
    kvm1.until("virsh start router");

    kvm1.ok("echo '%s *(rw)' >/etc/exports".formatted(LOCAL));
    awaitEvent(kvm1, "disk_shared", "router");
    kvm2.until("leasehold why --in-use --no-wait %s | grep 'by guest router'".formatted(image));
    awaitState(kvm1, "router", "running");

    kvm1.ok("rm /etc/exports; virsh destroy router; virsh start router");
    kvm1.until("! ls /srv/nas/leases/guests | grep record-$(virsh domuuid router)");
  }

  @Test
  @Order(3)
  void aBackupThatIsCopiedOverLaterFilesStartsNoGuestOnAMixOfTwoTimes() throws Exception {
    kvm1.ok(
        "guest db /srv/nas/db.qcow2 && virsh start db && virsh snapshot-create-as db early"
            + " --disk-only && virsh destroy db");
    awaitState(kvm2, "db", "stopped");
    kvm1.until("leasehold why --no-wait /srv/nas/db.early");
    restartWebWithVariables("old");
    kvm1.until("rm -rf /mnt/share/snapshot && cp -a /srv/nas /mnt/share/snapshot");
    kvm1.ok("virsh snapshot-create-as web overlay --disk-only");
    restartWebWithVariables("new");
    kvm1.ok("virsh destroy web");
    awaitState(kvm2, "web", "stopped");
    // This file changes after four renewals, so the snapshot then lacks renewals of both hosts.
    for (int changes = 0; changes < 2; changes++) {
      String sum = "cat /var/lib/leasehold/last-seen/* | cksum";
      kvm1.until("test \"$(%s)\" != '%s'".formatted(sum, kvm1.ok(sum).strip()));
    }
    kvm1.until("rm -rf /mnt/share/later && cp -a /srv/nas/leases/guests /mnt/share/later");
    kvm1.ok("cp -a /mnt/share/snapshot/. /srv/nas");
    // A renewal that has read before the copy and writes after it hides the rollback, which is one
    // of the limits in docs/guide/recovery.md. So the lockspace is copied until no renewal has.
    for (DebianHost host : List.of(kvm1, kvm2)) {
      host.until(
          "leasehold status | grep ROLLED || { cp -a /mnt/share/snapshot/leases/__LIBVIRT__DISKS__"
              + " /srv/nas/leases; false; }");
    }
    assertThat(kvm1.type(SETUP).out())
        .contains("was rolled back", MIXED, "is not confirmed")
        .as("the backup has the overlay of db")
        .contains("guest db was last on host kvm1, and needs no change");

    // Depending on the moment of the copy, the daemons have renewed their offers and removed the
    // restored records before they noticed the rollback. This is the most that they can have done.
    kvm1.ok("rm /srv/nas/leases/guests/record-* && cp /mnt/share/later/* /srv/nas/leases/guests");
    assertThat(kvm2.ok(SETUP + " --recover")).contains(MIXED, "into empty directories");
    assertThat(kvm1.ok(SETUP + " --recover")).contains(MIXED, "This host is recovered");

    kvm1.until(JOINED);
    kvm2.until(JOINED);
    assertThat(kvm1.type("leasehold start web || echo refused").out()).contains("refused");
    assertThat(kvm1.ok("virsh domstate web")).contains("shut off");
  }

  @Test
  @Order(4)
  void afterARollbackAGuestGetsTheDefinitionAndTheVariablesOfItsDisk() throws Exception {
    // The lockspace keeps its inode, as in a rollback of ZFS.
    String rollBack =
        "dd if=/mnt/share/__LIBVIRT__DISKS__ of=/srv/nas/leases/__LIBVIRT__DISKS__ bs=8M"
            + " conv=notrunc,fsync";
    kvm1.ok("mv /mnt/share/snapshot/leases/__LIBVIRT__DISKS__ /mnt/share && " + rollBack);
    // A renewal may hide this rollback, too.
    for (DebianHost host : List.of(kvm1, kvm2)) {
      host.until("leasehold status | grep -e --recover || { %s; false; }".formatted(rollBack));
    }
    // A rollback also removes the records and the leases that were written after the snapshot.
    kvm1.ok(
        "cd /srv/nas/leases && rm guests/record-* $(ls | grep -xE '[0-9a-f]{32}') && cp -a"
            + " /mnt/share/snapshot/leases/. .");
    assertThat(kvm1.type(SETUP).out())
        .as("only the leases are restored so far")
        .contains("web STAYS DOWN", "web.overlay");
    kvm1.ok("rm /srv/nas/web.overlay && cp -a /mnt/share/snapshot/web.qcow2 /srv/nas");

    assertThat(kvm1.ok(SETUP + " --recover")).contains("This host is recovered");
    // Without this note, the recovered variables would later pass for those of a person's restore.
    kvm1.ok(
        "grep written=$(date -ur %s +%%FT%%T) /var/lib/leasehold/guests/firmware-files/file-*"
            .formatted(VARIABLES));
    assertThat(kvm1.type("virsh start web").out()).contains("waits for kvm2");
    assertThat(kvm2.type(SETUP + " --recover").out()).contains("This host is recovered");

    awaitRunning(kvm1, "web");
    assertThat(kvm1.ok("virsh domblklist web; virsh snapshot-list web"))
        .contains("web.qcow2")
        .doesNotContain("overlay");
    assertThat(kvm1.ok("head -q -c 3 %1$s %1$s.replaced-*".formatted(VARIABLES)))
        .isEqualTo("oldnew");
    kvm1.ok("grep web.overlay /var/lib/leasehold/guests/replaced/web.xml.*");
  }

  private void restartWebWithVariables(String text) throws Exception {
    kvm1.ok(
        "virsh destroy web && printf %s | dd of=%s conv=notrunc && virsh start web"
            .formatted(text, VARIABLES));
  }

  @Test
  @Order(5)
  void aNewNasWithoutLeasesGetsTheClustersSettingsAndGuestsStayDown() throws Exception {
    kvm1.ok("leasehold ha web off; virsh destroy web");
    kvm1.ok(
        "cd %s && qemu-img create -f qcow2 -F qcow2 -b /srv/nas/web.qcow2 thin.qcow2 && guest thin $PWD/thin.qcow2"
            .formatted(LOCAL));
    assertThat(kvm1.type(SETUP + "-mistyped --recover").out()).contains("Check the path");
    kvm2.cutPower();
    kvm1.ok("systemctl stop leasehold && rm -r /srv/nas/leases && systemctl start leasehold");
    kvm1.reboot();
    kvm1.until("leasehold status | grep -e --recover");

    assertThat(kvm1.type(SETUP + " --recover").out())
        .contains("has lost its lockspace", "web STAYS DOWN", "thin STAYS DOWN", "waits for kvm2")
        .doesNotContain("guest router");
    assertThat(kvm1.type(SETUP + " --recover --off kvm2").out()).contains("This host is recovered");

    assertThat(awaitEvent(kvm1, "autostart_skipped", "web")).contains("its storage was restored");
    kvm1.ok("virsh start web");
    assertThat(kvm1.queryOk("leasehold settings")).containsPattern("cluster.* all ");
    kvm1.ok("test -e /srv/nas/leases/guests/pause-$(virsh domuuid web)");
    kvm1.until("grep leasehold_format=true /var/lib/leasehold/last-seen/*");
    kvm2.reboot();
    kvm2.until("leasehold status | grep -e --recover");
    assertThat(kvm2.type(SETUP + " --recover").out()).contains("This host is recovered");
    awaitState(kvm2, "web", "running");
  }
}
