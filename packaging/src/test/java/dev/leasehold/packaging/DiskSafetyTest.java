// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static dev.leasehold.packaging.PatternGuest.LAZY_REFCOUNTS;
import static dev.leasehold.packaging.PatternGuest.PLAIN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.TestScripts;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.api.parallel.ResourceLock;

/**
 * No QEMU has a disk open without its lease, and no harmless operation is refused. The tests judge
 * by the outcome: the bytes of the image, {@code qemu-img check}, and which guests run.
 *
 * <p>All tests share one {@link HostPair} and run one after the other, each with guests of its own.
 * docs/internals/testing.md says how to run them against other packages.
 */
@NeedsRoot
@Order(1) // This class takes long, so it begins first.
@Execution(ExecutionMode.CONCURRENT)
@ResourceLock("disk-safety") // The class runs beside other classes, but its methods run in turn.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Slow
class DiskSafetyTest {
  private HostPair hosts;
  private DebianHost kvm1;
  private DebianHost kvm2;

  @BeforeAll
  void bootHosts() throws Exception {
    hosts = HostPair.boot("disk-safety", "trixie-cockpit");
    kvm1 = hosts.kvm1();
    kvm2 = hosts.kvm2();
  }

  @BeforeEach
  void undoEarlierTests() throws Exception {
    HostPair.destroyGuests(kvm1);
    HostPair.destroyGuests(kvm2);
    hosts.keepOnlyLocks();
  }

  @AfterAll
  void endHosts() throws Exception {
    if (hosts != null) { // It is null if the hosts did not boot.
      hosts.close();
    }
  }

  @Test
  void aRefusedStartLeavesTheImageOfTheRunningGuestAlone() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "refused", LAZY_REFCOUNTS);

    assertThat(guest.refused(kvm2, "virsh start refused"))
        .contains(InUse.byGuest("refused"), "kvm1");

    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void aDiskInTheArgumentsOfQemuHasOneWriter() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "original", LAZY_REFCOUNTS);
    kvm2.ok(
        """
        virsh define /dev/stdin <<END
        <domain type='qemu'><name>nvme</name><memory unit='MiB'>32</memory><os><type>hvm</type></os>
        <commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'>
        <arg value='-drive'/><arg value='if=none,id=n,format=qcow2,file=%s'/>
        <arg value='-device'/><arg value='nvme,drive=n,serial=1,addr=0x10'/></commandline></domain>
        END\
        """
            .formatted(guest.image()));

    assertThat(kvm2.type("virsh start nvme").out()).contains(InUse.byGuest("original"), "kvm1");

    kvm2.ok("virsh undefine nvme");
    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  /** These are the steps of {@code virtnbdbackup -S} for a guest that is shut off on its host. */
  @Test
  void aPausedStartForABackupIsRefused() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "backup", LAZY_REFCOUNTS);

    String backup =
        "virsh start --paused backup && virsh checkpoint-create-as backup first"
            + " && virsh destroy backup";
    assertThat(guest.refused(kvm2, backup)).contains(InUse.byGuest("backup"), "kvm1");

    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  @Order(Integer.MAX_VALUE) // This test switches kvm1 off.
  void aHostWithoutAWatchdogKeepsItsDisksAndItsLastWritesUntilItIsFenced() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "waiting", PLAIN);
    kvm1.ok("systemctl freeze leasehold"); // The heartbeats end, and the guest runs on.
    kvm2.until("virsh start waiting 2>&1 | grep 'has no watchdog.*leasehold fenced [0-9]'");
    // On a very busy machine the lease may have expired by now, and the guest been killed.
    guest.tryToWriteOnePattern(kvm1);
    guest.tryToWriteOnePattern(kvm1);
    kvm1.close();

    kvm2.until("leasehold fenced --yes kvm1");
    kvm2.ok("virsh start waiting");
    guest.write(kvm2);
    guest.destroyAndCheckImage(kvm2);
  }

  @Test
  void aGuestKeepsItsLeaseWhenItsMigrationFailsAtTheSwitchOver() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "stays", LAZY_REFCOUNTS);
    // The destination lacks a device, and notices that only when it loads the state of the devices.
    kvm1.ok(
        """
        virsh dumpxml --migratable stays | sed "
          s|<domain type='qemu'|& xmlns:q='http://libvirt.org/schemas/domain/qemu/1.0'|
          s|</domain>|<q:commandline><q:arg value='-machine'/><q:arg value='hpet=off'/></q:commandline>&|
        " >without-hpet.xml
        """);
    Tool.Result migration = kvm1.type(guest.migrationTo("kvm2") + " --xml without-hpet.xml");
    assertThat(migration.code()).as(migration.out()).isNotZero();
    kvm2.until("grep 'Unknown.*hpet' /var/log/libvirt/qemu/stays.log");
    kvm1.until("virsh domstate stays | grep running");
    kvm2.until("virsh domstate stays | grep 'shut off'");

    assertThat(guest.refused(kvm2, "virsh start stays")).contains(InUse.EXCLUSIVELY, "kvm1");

    kvm1.until("leasehold status --all | grep 'exclusive.*guest stays'");
    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  /** A paused QEMU writes the bitmaps of its checkpoints into the image when it is ended. */
  @Test
  void aSuspendedGuestKeepsItsLease() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "suspended", PLAIN);
    kvm1.ok("virsh checkpoint-create-as suspended first");
    guest.write(kvm1);
    kvm1.ok("virsh suspend suspended");

    assertThat(guest.refused(kvm2, "virsh start suspended"))
        .contains(InUse.byGuest("suspended"), "kvm1");

    kvm1.ok("virsh resume suspended");
    guest.write(kvm1);
    kvm1.ok("virsh suspend suspended");
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void everyRevertToAnInternalSnapshotSucceeds() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "internal", PLAIN);
    kvm1.ok("virsh snapshot-create-as internal first");

    // One virsh runs all reverts, so that each QEMU follows its predecessor as closely as possible.
    assertThat(kvm1.ok("virsh '" + "snapshot-revert internal first;".repeat(10) + "'"))
        .doesNotContain("error");

    assertThat(guest.stateOn(kvm1)).isEqualTo("running");
    assertThat(guest.refused(kvm2, "virsh start internal")).contains(InUse.EXCLUSIVELY);
    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void aRevertToAnExternalSnapshotWithMemorySucceedsWithRestartGuests() throws Exception {
    hosts.formCluster();
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "external", PLAIN);
    kvm1.ok(
        "virsh snapshot-create-as external first --diskspec vda,snapshot=external"
            + " --memspec file=%s/external.memory".formatted(HostPair.IMAGES));
    kvm2.until("leasehold guests external --xml | grep -q external.first");
    String base = kvm1.ok("md5sum " + guest.image());

    kvm1.ok("virsh snapshot-revert external first");

    assertThat(guest.stateOn(kvm1)).isEqualTo("running");
    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
    assertThat(kvm1.ok("md5sum " + guest.image())).as("the snapshot's base").isEqualTo(base);
  }

  /** This test is in this class because hosts of its own would add minutes to each build. */
  @Test
  @Order(1) // The page then has only this test's guest.
  void cockpitMovesStopsAndStartsAGuestOnlyWithAdministrativeAccess() throws Exception {
    Needs.programs("chromium", "systemd-socket-activate");
    hosts.formCluster();
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "clicked", PLAIN);
    kvm1.until("leasehold migrate --dry-run clicked kvm2");

    try (CockpitSession cockpit = new CockpitSession(kvm1)) {
      cockpit.logIn();
      assertThat(cockpit.awaitText("body", "Only administrators")).doesNotContain("clicked");
      String migration = "leasehold migrate -- clicked kvm2";
      assertThat(cockpit.spawn(migration, "superuser: 'require'")).isEqualTo("access-denied");
      assertThat(cockpit.spawn(migration, "err: 'message'"))
          .contains("only root can move, start, stop");
      assertThat(guest.stateOn(kvm1)).isEqualTo("running");

      cockpit.turnOnAdministrativeAccess();
      cockpit.click("[data-guest=clicked] [data-action=migrate]");
      cockpit.click("dialog [data-action=confirm]");
      assertThat(cockpit.awaitText(".job:not([data-state=running])", "Migrate clicked"))
          .contains("Migrate clicked: done");
      cockpit.awaitText("[data-guest=clicked]", "kvm2");

      cockpit.click("[data-guest=clicked] [data-action=stop]");
      cockpit.click("dialog [data-action=confirm]");
      cockpit.awaitText("body", "Stop clicked: done");
      assertThat(guest.stateOn(kvm2)).isEqualTo("shut off");

      cockpit.click("[data-guest=clicked] [data-action=start]");
      cockpit.click("dialog [data-action=confirm]");
      cockpit.awaitText("body", "Start clicked: done");
    }

    guest.write(kvm2);
    guest.destroyAndCheckImage(kvm2);
  }

  /** libvirt believes the forged files once it is restarted, and writes them again as root's. */
  @Test
  void qemusUserGetsNoProgramRunByForgingLibvirtsFiles() throws Exception {
    hosts.formCluster();
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "forged", PLAIN);
    kvm1.ok(TestScripts.command(DiskSafetyTest.class, "forge-status.sh", HostPair.IMAGES));
    String recorded = kvm2.until("leasehold guests forged --xml | grep -z forgery");
    assertThat(recorded).doesNotContain("evil", "+0:+0");

    guest.write(kvm1); // This also flushes what the snapshot has changed in the image.

    // The hook keeps kvm1 from restarting the guest.
    kvm1.ok("kill -9 $(cat /run/libvirt/qemu/forged.pid)");

    kvm2.until("virsh domstate forged | grep running");
    assertThat(kvm2.ok("ps -o user:20= $(cat /run/libvirt/qemu/forged.pid)"))
        .contains("libvirt-qemu");
    assertThat(kvm2.ok("virsh snapshot-dumpxml forged first")).doesNotContain("evil", "+0:+0");
    assertThat(kvm2.ok("virsh domblklist forged")).contains("plugged.qcow2");
    kvm2.ok("test ! -e /root/marker");
    guest.write(kvm2);
    guest.destroyAndCheckImage(kvm2);
  }

  @Test
  void aGuestMigratesRightAfterAReboot() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "rebooted", LAZY_REFCOUNTS);
    guest.reboot(kvm1);

    kvm1.ok(guest.migrationTo("kvm2"));

    assertThat(guest.stateOn(kvm2)).isEqualTo("running");
    assertThat(guest.refused(kvm1, "virsh start rebooted")).contains(InUse.EXCLUSIVELY, "kvm2");
    guest.write(kvm2);
    guest.destroyAndCheckImage(kvm2);
  }

  @Test
  void localImagesWithTheSamePathAreSeparateOnceTheirDirectoryIsNamed() throws Exception {
    String path = "/var/lib/libvirt/images/router.qcow2";
    PatternGuest first = new PatternGuest("router1", path);
    PatternGuest second = new PatternGuest("router2", path);
    kvm1.ok("qemu-img create -f qcow2 " + path + " 40G");
    kvm2.ok("qemu-img create -f qcow2 " + path + " 40G");
    first.define(kvm1, "");
    second.define(kvm2, "");
    kvm1.ok("virsh start router1");
    first.awaitNameInLease(kvm2);
    assertThat(second.refused(kvm2, "virsh start router2")).contains("local_directories");
    HostPair.destroyGuests(kvm1);

    hosts.configure("local_directories", "/var/lib/libvirt/images");
    kvm1.ok("virsh start router1");
    kvm2.ok("virsh start router2");

    // On its own host a local image is still protected.
    second.define(kvm1, "");
    assertThat(first.refused(kvm1, "virsh start router2")).contains(InUse.EXCLUSIVELY);
    first.write(kvm1);
    second.write(kvm2);
    first.destroyAndCheckImage(kvm1);
    second.destroyAndCheckImage(kvm2);
  }

  @Test
  void aDefinitionOlderThanItsDisksIsRefusedWithoutRestartGuests() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "older", PLAIN);
    kvm1.ok("virsh snapshot-create-as older first --disk-only");
    guest.write(kvm1);
    kvm1.until(
        "leasehold status --all | grep 'shared.*guest older'"); // The base is a backing file now.
    HostPair.destroyGuests(kvm1);

    // The definition on kvm2 still names the base, on which the newer image depends.
    assertThat(guest.refused(kvm2, "virsh start older")).contains("is older than its disks");

    kvm1.ok("virsh start older");
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void twoGuestsShareTheImageUnderTheirTransientDisks() throws Exception {
    PatternGuest writer = PatternGuest.onBothHosts(hosts, "template", PLAIN);
    PatternGuest first = new PatternGuest("transient1", writer.image());
    PatternGuest second = new PatternGuest("transient2", writer.image());
    first.define(kvm1, "<transient shareBacking='yes'/>");
    second.define(kvm2, "<transient shareBacking='yes'/>");
    String base = kvm1.ok("md5sum " + writer.image());

    kvm1.ok("virsh start transient1");
    kvm2.ok("virsh start transient2");

    first.write(kvm1);
    second.write(kvm2);
    assertThat(writer.refused(kvm2, "virsh start template")).contains(InUse.SHARED);
    assertThat(kvm1.ok("md5sum " + writer.image())).isEqualTo(base);
    assertThat(first.stateOn(kvm1)).isEqualTo("running");
    assertThat(second.stateOn(kvm2)).isEqualTo("running");
  }

  @Test
  void aSavedGuestCanBeRestoredAfterARestoreThatFailedForAnotherReason() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "saved", PLAIN);
    kvm1.ok("virsh save saved /srv/saved.memory");
    // QEMU is executed with the leases, and exits since it does not know the option.
    kvm1.ok(
        """
        virsh save-image-dumpxml /srv/saved.memory | sed "
          s|<domain type='qemu'|& xmlns:q='http://libvirt.org/schemas/domain/qemu/1.0'|
          s|</domain>|<q:commandline><q:arg value='-no-such-option'/></q:commandline>&|
        " >bad-option.xml
        """);
    assertThat(kvm1.type("virsh restore /srv/saved.memory --xml bad-option.xml").out())
        .contains("-no-such-option: invalid option");
    HostPair.awaitNoLeases(kvm1);

    kvm1.ok("virsh restore /srv/saved.memory");

    assertThat(guest.stateOn(kvm1)).isEqualTo("running");
    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void aMigrationThatWouldCopyAnImageOntoItselfIsRefused() throws Exception {
    PatternGuest guest = PatternGuest.runningOnKvm1(hosts, "copied", LAZY_REFCOUNTS);

    String migration =
        guest.migrationTo("kvm2")
            + " --copy-storage-all --disks-uri unix://"
            + PatternGuest.newSocket();
    assertThat(guest.refused(kvm1, migration)).contains(InUse.byGuest("copied"));

    assertThat(guest.stateOn(kvm1)).isEqualTo("running");
    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }
}
