// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;

/**
 * What administrators do to guests and hosts between two failovers, with real libvirt: hot
 * plugging, block jobs, snapshots, edits, and a reboot.
 */
@NeedsRoot
class GuestChangesRuns {
  private static final Duration LONG = Duration.ofMinutes(4);
  private static final String IMAGES = "/var/lib/libvirt/images/";
  private static final String SCSI = "<controller type='scsi' model='virtio-scsi'/>";

  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = 5
      watchdog_fire_timeout = 30
      grace_period = 20
      """;

  @Test
  void changedGuestsStartAndFailOverWithTheirChanges() throws Exception {
    LibvirtLab.require();
    try (LibvirtLab lab = LibvirtLab.up(Map.of("WDMD_FIRE", "30", "CONF_LINES", CONF))) {
      lab.explained(() -> new Story(lab).run());
    }
  }

  private record Story(LibvirtLab lab) {
    void run() {
      lab.shareNewKey();
      aLiveSwapOfDisksEndsWithItsRun();
      aGuestStartsRightAfterAPivot();
      aSnapshotOfAStoppedGuestIsKnownElsewhere();
      snapshotsFailOverAndAMissingCdIsForetold();
      aRebootedHostKnowsWhetherItsPoolIsActive();
    }

    private void aLiveSwapOfDisksEndsWithItsRun() {
      define("hot", SCSI + disk(image("hot"), "sda") + disk(image("hot-data"), "sdb"));
      lab.sh("a", "virsh start hot");
      lab.sh(
          "a",
          "virsh attach-disk hot %s sdc --subdriver qcow2 --live; virsh detach-disk hot sdb --live"
              .formatted(image("hot-guest")));
      awaitRecord("a", "hot");
      lab.sh("a", "virsh destroy hot; virsh start hot");
      assertThat(lab.sh("a", "virsh domblklist hot"))
          .contains("hot-data")
          .doesNotContain("hot-guest");
      lab.sh("a", "virsh destroy hot");
    }

    private void aGuestStartsRightAfterAPivot() {
      define("moved", disk(image("moved"), "vda"));
      lab.sh("a", "virsh start moved");
      copyDefinition("moved");
      lab.sh(
          "a",
          "virsh blockcopy moved vda %smoved-copy.qcow2 --transient-job --wait".formatted(IMAGES));
      awaitRecord("a", "moved");
      lab.sh("a", "virsh 'blockjob moved vda --pivot; destroy moved'; virsh start moved");
      assertThat(lab.sh("a", "virsh domblklist moved")).contains("moved-copy");
      lab.sh("a", "virsh destroy moved");
      assertThat(lab.start("b", "moved").failed().output()).contains("moved-copy");
    }

    private void aSnapshotOfAStoppedGuestIsKnownElsewhere() {
      define("cold", disk(image("cold"), "vda"));
      copyDefinition("cold");
      lab.sh("a", "virsh start cold; virsh destroy cold");
      lab.sh("a", "virsh snapshot-create-as cold offline --disk-only");
      await("the record has the snapshot", () -> xml("cold").contains("cold.offline"));
      assertThat(lab.start("b", "cold").failed().output()).contains("OLDER", "cold.offline");
      lab.sh("b", lab.leasehold() + " guests cold --xml | virsh define /dev/stdin");
      lab.startSoon("b", "cold");
      lab.sh("b", "virsh destroy cold");
    }

    private void snapshotsFailOverAndAMissingCdIsForetold() {
      lab.sh(
          "a",
          """
          virsh pool-define-as default dir --target %s
          virsh pool-start default; virsh pool-autostart default
          truncate -s 1M /var/lib/libvirt/setup.iso
          """
              .formatted(IMAGES));
      define("snap", disk(image("snap"), "vda"));
      define(
          "setup",
          disk(image("setup"), "vda")
              + "<disk type='file' device='cdrom'><source file='/var/lib/libvirt/setup.iso'/>"
              + "<target dev='hda'/></disk>");
      lab.sh("a", "virsh start snap; virsh start setup");
      for (String snapshot : List.of("zero", "one", "'and two'")) {
        lab.sh("a", "virsh snapshot-create-as snap " + snapshot);
      }
      String tree = lab.sh("a", "virsh snapshot-list snap --tree");
      awaitRecord("a", "snap");
      awaitCheck("a", "guest setup on laba would fail over to labb with an empty CD drive");

      lab.run("cut", "a").succeeded();
      for (String guest : List.of("snap", "setup")) {
        await(
            guest + " is restarted",
            () -> lab.log("b").contains("guest " + guest + " was restarted"));
      }
      assertThat(lab.sh("b", "virsh snapshot-list snap --tree")).isEqualTo(tree);
      assertThat(lab.sh("b", "virsh snapshot-current snap --name")).isEqualTo("and two");
      lab.sh("b", "virsh snapshot-delete snap one; virsh destroy snap; virsh destroy setup");
      assertThat(lab.sh("b", "qemu-img snapshot -l " + IMAGES + "snap.qcow2"))
          .contains("zero", "and two")
          .doesNotContain(" one ");
    }

    /** libvirt keeps no state file for a pool that it has found active at boot. */
    private void aRebootedHostKnowsWhetherItsPoolIsActive() {
      lab.run("boot", "a").succeeded();
      image("pooled");
      lab.sh("b", "virsh pool-create-as default dir --target " + IMAGES);
      lab.define(
          Map.of(
              "LEASE_XML",
              "<disk type='volume'><driver type='qcow2'/><source pool='default'"
                  + " volume='pooled.qcow2'/><target dev='vda'/></disk>"),
          "b",
          "pooled");
      lab.startSoon("b", "pooled");
      awaitCheck("b", "1 of 1 HA guests would fail over");
      lab.sh("a", "virsh pool-destroy default");
      awaitCheck("b", "storage pool default is not active");
    }

    private String image(String name) {
      String path = IMAGES + name + ".qcow2";
      lab.sh("b", "qemu-img create -q -f qcow2 " + path + " 16M");
      return path;
    }

    private static String disk(String image, String drive) {
      return "<disk type='file'><driver type='qcow2'/><source file='%s'/><target dev='%s'/></disk>"
          .formatted(image, drive);
    }

    private void define(String guest, String devices) {
      String uuid = new UUID(1, guest.hashCode()).toString();
      lab.define(Map.of("LEASE_XML", devices, "DOMUUID", uuid), "a", guest);
    }

    private void copyDefinition(String guest) {
      lab.sh("a", "virsh dumpxml --inactive %s >%scopy.xml".formatted(guest, IMAGES));
      lab.sh("b", "virsh define " + IMAGES + "copy.xml");
    }

    private String xml(String guest) {
      return lab.leasehold("b", "guests", guest, "--xml").output();
    }

    /** Waits until the record has all that was done to a running guest so far. */
    private void awaitRecord(String host, String guest) {
      lab.sh(host, "virsh desc %s --live --config recorded".formatted(guest));
      await(guest + " is recorded", () -> xml(guest).contains("recorded"));
    }

    private void awaitCheck(String host, String message) {
      await(
          "the check says: " + message,
          () -> lab.leasehold(host, "check").output().contains(message));
    }

    private static void await(String what, BooleanSupplier condition) {
      eventually(
          what,
          LONG,
          () -> {
            LibvirtLab.pause(1000);
            return condition.getAsBoolean();
          });
    }
  }
}
