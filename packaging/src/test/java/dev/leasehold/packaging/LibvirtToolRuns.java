// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/**
 * The programs of Debian 13 that use libvirt work on one host, and harm no image from another host.
 * This takes too long for each build: docs/internals/testing.md has the command.
 */
@NeedsRoot
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class LibvirtToolRuns {
  private static final String GUESTFISH =
      "LIBGUESTFS_BACKEND=libvirt LIBGUESTFS_BACKEND_SETTINGS=force_tcg guestfish ";

  private static final String VIRT_INSTALL =
      "virt-install --import --virt-type qemu --osinfo generic --memory 32 --network none"
          + " --graphics none --noautoconsole ";

  private HostPair hosts;
  private DebianHost kvm1;
  private DebianHost kvm2;

  @BeforeAll
  void bootHosts() throws Exception {
    hosts = HostPair.boot("libvirt-tools", "trixie-tools");
    // Only the members of a cluster keep records, and check each start against them.
    hosts.formCluster();
    kvm1 = hosts.kvm1();
    kvm2 = hosts.kvm2();
  }

  @BeforeEach
  void destroyGuestsOfEarlierTests() throws Exception {
    HostPair.destroyGuests(kvm1);
    HostPair.destroyGuests(kvm2);
  }

  @AfterAll
  void endHosts() throws Exception {
    if (hosts != null) { // It is null if the hosts did not boot.
      hosts.close();
    }
  }

  private PatternGuest runningOnKvm1(String name) throws Exception {
    return PatternGuest.runningOnKvm1(hosts, name, PatternGuest.LAZY_REFCOUNTS);
  }

  @Test
  void virtnbdbackupSavesARunningGuest() throws Exception {
    PatternGuest guest = runningOnKvm1("online");

    kvm1.ok("virtnbdbackup -d online -l full -o /srv/online");
    guest.write(kvm1);
    kvm1.ok("virtnbdbackup -d online -l inc -o /srv/online");

    kvm1.ok("virtnbdrestore -i /srv/online -o /srv/online-restored");
    guest.checkImage(kvm1, "/srv/online-restored/online.qcow2");
    guest.destroyAndCheckImage(kvm1);
  }

  /** A plain migration, and a start after a crash, both leave the checkpoints on the other host. */
  @Test
  void virtnbdbackupIsRightOrRefusedAfterAGuestHasChangedItsHost() throws Exception {
    PatternGuest guest = runningOnKvm1("moving");
    kvm2.ok("virsh undefine moving"); // The guest arrives as a transient one, so kvm1 keeps it.
    String backup = "virtnbdbackup -d moving -l %s -o /mnt/share/backup-%s";
    kvm1.ok(backup.formatted("full", "first"));
    guest.write(kvm1);

    kvm1.ok(guest.migrationTo("kvm2"));
    kvm2.until("virsh checkpoint-info moving virtnbdbackup.0");
    guest.write(kvm2);
    kvm2.ok(backup.formatted("inc", "first"));
    kvm2.ok("virtnbdrestore -i /mnt/share/backup-first -o /srv/first-restored");
    guest.checkImage(kvm2, "/srv/first-restored/moving.qcow2");

    guest.write(kvm2);
    kvm2.until("leasehold ha moving off");
    kvm2.ok("kill -KILL $(cat /run/libvirt/qemu/moving.pid)");
    kvm1.until("virsh start moving");
    assertThat(kvm1.type(backup.formatted("inc", "first")).code()).isNotZero();
    kvm1.until("! virsh checkpoint-info moving virtnbdbackup.1");
    kvm1.ok(backup.formatted("full", "second"));
    guest.write(kvm1);
    kvm1.ok(backup.formatted("inc", "second"));
    kvm1.ok("virtnbdrestore -i /mnt/share/backup-second -o /srv/second-restored");
    guest.checkImage(kvm1, "/srv/second-restored/moving.qcow2");
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void virtnbdbackupStartsAGuestThatIsShutOff() throws Exception {
    PatternGuest guest = runningOnKvm1("offline");
    kvm1.ok("virsh destroy offline");

    kvm1.ok("virtnbdbackup -S -d offline -l full -o /srv/offline");

    kvm1.ok("virsh start offline");
    kvm1.ok("virtnbdrestore -i /srv/offline -o /srv/offline-restored");
    guest.checkImage(kvm1, "/srv/offline-restored/offline.qcow2");
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void guestfishWritesToAGuestThatIsShutOff() throws Exception {
    PatternGuest guest = runningOnKvm1("edited");
    kvm1.ok("virsh destroy edited");

    kvm1.ok(GUESTFISH + "--rw -d edited run : pwrite-device /dev/sda hello 4096");

    assertThat(kvm1.ok("qemu-io -r -c 'read -v 4096 5' " + guest.image())).contains("hello");
    kvm1.ok("virsh start edited");
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void guestfishReadsAGuestThatRunsOnAnotherHost() throws Exception {
    PatternGuest guest = runningOnKvm1("inspected");
    String before = guest.fingerprint(kvm1);

    String read = GUESTFISH + "--ro -d inspected run : blockdev-getsize64 /dev/sda";
    assertThat(kvm2.ok(read)).contains("42949672960");

    // When the appliance ends, libvirt 11.3 removes the extended attributes in which it counts the
    // users of the image. It does so on either host, and also without a lock manager. Bytes, owner
    // and mode must stay.
    assertThat(guest.fingerprint(kvm1).lines().limit(2))
        .containsExactlyElementsOf(before.lines().limit(2).toList());
    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void guestfishCannotWriteToAGuestThatRunsOnAnotherHost() throws Exception {
    PatternGuest guest = runningOnKvm1("guarded");

    String write = GUESTFISH + "--rw -d guarded run : pwrite-device /dev/sda hello 4096";
    assertThat(guest.refused(kvm2, write)).contains(InUse.byGuest("guarded"));

    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void virtInstallCreatesAGuestAndCannotReuseItsImageOnAnotherHost() throws Exception {
    PatternGuest guest = new PatternGuest("installed", HostPair.IMAGES + "/installed.qcow2");
    String disk = "--disk bus=virtio,path=" + guest.image();
    kvm1.ok(VIRT_INSTALL + "--name installed " + disk + ",size=4");
    guest.write(kvm1);

    assertThat(guest.refused(kvm2, VIRT_INSTALL + "--name intruder " + disk))
        .contains(InUse.byGuest("installed"));

    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }

  @Test
  void onlyDeliberateToolsGetTheImageOfAGuestThatIsShutOff() throws Exception {
    PatternGuest guest = runningOnKvm1("resting");
    kvm2.ok("virsh undefine resting");
    kvm1.ok("virsh destroy resting");
    String disk = "--disk bus=virtio,path=" + guest.image();

    assertThat(guest.refused(kvm2, VIRT_INSTALL + "--name careless " + disk))
        .contains("belongs to guest resting of host kvm1");
    kvm2.ok(
        GUESTFISH
            + "--rw --format=qcow2 -a %s run : pwrite-device /dev/sda hi 4096"
                .formatted(guest.image()));
    kvm1.ok(VIRT_INSTALL + "--check path_in_use=off --name rescue " + disk);
    kvm1.ok("virsh destroy rescue && virsh start resting");
    guest.write(kvm1);

    kvm1.ok("virsh destroy resting && virsh undefine resting && virsh undefine rescue");
    kvm2.ok(VIRT_INSTALL + "--name resting " + disk);
    guest.destroyAndCheckImage(kvm2);
  }

  /** Each host has its own copy of the template, which no definition names at first. */
  @Test
  void aTemplateOnTheHostsOwnDiskMustBeNamedOnce() throws Exception {
    String template = "/var/lib/libvirt/images/template.qcow2";
    PatternGuest guest = new PatternGuest("thin", HostPair.IMAGES + "/thin.qcow2");
    kvm1.ok("qemu-img create -f qcow2 %s 40G".formatted(template));
    kvm1.ok("qemu-img create -f qcow2 -F qcow2 -b %s %s".formatted(template, guest.image()));
    guest.define(kvm1, "");
    assertThat(guest.refused(kvm1, "virsh start thin")).contains("depends on " + template);
    assertThat(kvm1.ok("stat -c %U " + template).strip()).isEqualTo("root");

    guest.define(
        kvm1,
        "<backingStore type='file'><format type='qcow2'/><source file='%s'/></backingStore>"
            .formatted(template));
    kvm1.ok("virsh start thin && virsh destroy thin");
    guest.define(kvm1, "");
    // The appliance gets the template by the guest's record, which the daemon lists every 2 s.
    kvm1.until(GUESTFISH + "--ro -d thin run");
    kvm1.ok("virsh start thin");
  }

  @Test
  void aGuestMayBeRebasedOnAnotherTemplateOfTheShare() throws Exception {
    PatternGuest guest = runningOnKvm1("rebased");
    String template = "/mnt/share/templates/empty.qcow2";
    kvm1.ok("virsh destroy rebased && mkdir /mnt/share/templates");
    kvm1.ok("qemu-img create -f qcow2 %s 40G".formatted(template));
    kvm1.ok("qemu-img rebase -u -F qcow2 -b %s %s".formatted(template, guest.image()));

    kvm1.ok("virsh start rebased");
    kvm1.ok(guest.migrationTo("kvm2"));

    guest.destroyAndCheckImage(kvm2);
  }

  @Test
  void virtInstallCreatesDisksOnTheShareAfterSetupAndLocalVolumesStay() throws Exception {
    String install = VIRT_INSTALL + "--disk size=0.01 --noreboot --name ";
    kvm1.ok(install + "before");
    mountFuse(kvm1, "/srv/nas");

    kvm1.until(
        "(echo; echo y) | script -qec '%s --pool /srv/nas/images' /dev/null"
            .formatted(HostPair.SETUP.replace(" --yes", "")));
    kvm1.ok(install + "after");

    assertThat(kvm1.ok("virsh domblklist after")).contains("/srv/nas/images/default/after.qcow2");
    assertThat(kvm1.ok("virsh vol-list local")).contains("/var/lib/libvirt/images/before.qcow2");
    kvm1.ok("virsh start before");
    kvm1.ok(HostPair.SETUP.replace("--yes", "--dry-run") + " --pool /srv/nas/images");
  }

  /** The share of these hosts has the type of a local file system, on which setup makes no pool. */
  private void mountFuse(DebianHost host, String directory) throws Exception {
    Tool.ok(
        "sh",
        "-c",
        "gcc -static -o \"$1\" \"$0\" $(pkg-config --cflags --static --libs fuse3)",
        Tool.SOURCES.resolve("testing/lab/faultfs/faultfs.c").toString(),
        hosts.directory().resolve("share/faultfs").toString());
    host.ok("mknod /dev/fuse c 10 229 && mkdir %1$s %1$s.backing".formatted(directory));
    host.ok("systemd-run /mnt/share/faultfs %1$s.backing %1$s allow_other".formatted(directory));
    host.until("test -e " + directory + "/.fault");
    host.ok("echo space 1000 1000 >" + directory + "/.fault");
  }

  @Test
  void virtCloneCopiesAGuestThatIsShutOff() throws Exception {
    PatternGuest guest = runningOnKvm1("original");
    kvm1.ok("virsh destroy original");

    kvm1.ok("virt-clone --original original --name twin --auto-clone");

    kvm1.ok("virsh start original && virsh start twin && virsh destroy twin");
    guest.checkImage(kvm1, HostPair.IMAGES + "/twin.qcow2");
    guest.destroyAndCheckImage(kvm1);
  }

  /** virt-clone only reads, and asks for no lease. Its copy of an image in use may be useless. */
  @Test
  void virtCloneDoesNotHarmAGuestThatRunsOnAnotherHost() throws Exception {
    PatternGuest guest = runningOnKvm1("busy");
    String before = guest.fingerprint(kvm2);

    kvm2.ok("virt-clone --original busy --name busy-twin --auto-clone");

    assertThat(guest.fingerprint(kvm2)).isEqualTo(before);
    guest.write(kvm1);
    guest.destroyAndCheckImage(kvm1);
  }
}
