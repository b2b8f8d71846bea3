// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KnownStoreTest {
  private static final long MAY = 1_777_800_000L; // 3 May 2026
  private static final LockspaceIdentity OURS = new LockspaceIdentity(new UUID(1, 2), MAY);
  private static final LockspaceIdentity OTHER = new LockspaceIdentity(new UUID(1, 3), MAY);

  @TempDir private Path root;

  private KnownStore of(String leaseDirectory) {
    return KnownStore.at(host(), new StoreAddress(leaseDirectory));
  }

  private HostSystem host() {
    return new LinuxHost(
        new LinuxStorage(), new LinuxClock(), root.resolve("made/when/needed"), root);
  }

  private static void remember(KnownStore known, long hostId) {
    known.rememberMember(hostId, 12, Name.of("4f.kvm 3"), "boot-1");
  }

  private void file(String path, String text) throws IOException {
    Path file = root.resolve(path);
    Files.createDirectories(file.resolveSibling("."));
    Files.writeString(file, text);
  }

  private void networkCard(String name, String address, boolean hardware) throws IOException {
    file("sys/class/net/" + name + "/address", address + "\n");
    if (hardware) {
      Files.createDirectories(root.resolve("sys/class/net/" + name + "/device"));
    }
  }

  private Path note(String directory) {
    return root.resolve("made/when/needed/lease-directories").resolve(LeaseName.ofPath(directory));
  }

  @Test
  void neitherAnotherLockspaceNorNoneIsTakenForTheOneThatIsKnown() throws Exception {
    String leases = Files.createDirectories(root.resolve("leases")).toString();
    of(leases).requireNew();
    of(leases).requireSame(Optional.of(OURS));
    of(leases).rememberIdentity(OURS, List.of("kvm1", "kvm2", "kvm3"));
    remember(of(leases), 7);
    of(leases).requireSame(Optional.of(OURS));
    assertThatThrownBy(() -> of(leases).requireNew())
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("cluster of kvm1, kvm2 and kvm3 since 3 May 2026, on ")
        .hasMessageContaining("): there is none now")
        .hasMessageContaining("mount the right storage")
        .hasMessageContaining("leasehold setup --recover " + leases);
    assertThatThrownBy(() -> of(leases).requireSame(Optional.of(OTHER)))
        .hasMessageContaining("a different lockspace is there now, a cluster since 3 May 2026");
    assertThatThrownBy(() -> of(leases).requireSame(Optional.empty()))
        .as("sanlock has made a new one")
        .hasMessageContaining("a different lockspace is there now");
    of("/others").requireNew();
    Files.delete(note(leases));
    of(leases).requireNew();
    of(leases).requireSame(Optional.of(OTHER));
  }

  /** As after a move to another file server, host by host. */
  @Test
  void aCopyIsNotTheOriginal() throws Exception {
    Path leases = Files.createDirectories(root.resolve("leases"));
    Path lockspace = Files.writeString(leases.resolve("__LIBVIRT__DISKS__"), "sectors");
    of(leases.toString()).rememberIdentity(OURS, List.of("kvm1", "kvm2"));
    of(leases.toString()).requireSame(Optional.of(OURS));
    Path copy = Files.copy(lockspace, leases.resolve("copy"));
    Files.move(copy, lockspace, StandardCopyOption.REPLACE_EXISTING);
    assertThatThrownBy(() -> of(leases.toString()).requireSame(Optional.of(OURS)))
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("(cluster of kvm1 and kvm2 since 3 May 2026, on ")
        .hasMessageContaining("): there is a copy of it now");
    Files.delete(note(leases.toString()));
    of(leases.toString()).requireSame(Optional.of(OURS));
  }

  /** At boot the server was away: the directory below the mount point is there. */
  @Test
  void nothingIsMadeOrUsedBelowAMountPointWithoutItsMount() throws Exception {
    String leases = Files.createDirectories(root.resolve("srv/a b/leases")).toString();
    String point = root.resolve("srv/a b").toString();
    String mounts = "21 1 0:20 / / rw - ext4 /dev/sda rw\n";
    file("proc/self/mountinfo", mounts);
    of(leases).requireNew();
    file("etc/fstab", "# nas:/x /\nnas:/a " + point.replace(" ", "\\040") + " nfs4 rw 0 0\n");
    assertThatThrownBy(() -> of(leases).requireNew())
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("nothing is mounted at " + point + ", for which /etc/fstab has a")
        .hasMessageEndingWith("mount it: mount " + point);
    assertThatThrownBy(() -> of(leases).requireSame(Optional.of(OURS)))
        .hasMessageEndingWith("mount " + point);
    String there = "22 21 0:21 / " + point.replace(" ", "\\040") + " rw - ";
    file("proc/self/mountinfo", mounts + there + "autofs x rw\n");
    assertThatThrownBy(() -> of(leases).requireNew()).hasMessageEndingWith("mount " + point);
    file("proc/self/mountinfo", mounts + there + "nfs4 nas:/a rw\n");
    of(leases).requireNew();
    Files.delete(root.resolve("etc/fstab"));
    file("proc/self/mountinfo", mounts);
    file("etc/systemd/system/srv-leases.mount", "[Mount]\nWhat=nas:/a\nWhere=" + point + "\n");
    assertThatThrownBy(() -> of(leases).requireNew())
        .hasMessageContaining("for which /etc/systemd/system/srv-leases.mount has a mount");
  }

  /** Whoever forgets disk_lease_dir on one host has two writers. */
  @Test
  void aDirectoryOfThisHostAloneIsNotUsedWhereTheLastOneWasShared() throws Exception {
    String leases = Files.createDirectories(root.resolve("leases")).toString();
    of("/mnt/share").rememberIdentity(OURS, List.of("kvm1", "kvm2"));
    changeTo(leases).requireShared();

    String device = Files.createFile(root.resolve("device.img")).toString();
    of(device).rememberIdentity(OURS, List.of("kvm1", "kvm2"));
    assertThatThrownBy(() -> changeTo(leases).requireShared())
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("which no other host sees")
        .hasMessageContaining(
            "has used " + device + ", on a block device, before: set disk_lease_dir")
        .hasMessageEndingWith("leasehold stores forget");

    of(leases).rememberIdentity(OTHER, List.of());
    changeTo(leases).requireShared();
    of(device).rememberIdentity(OURS, List.of("kvm1", "kvm2"));
    assertThatThrownBy(() -> changeTo(leases).requireShared())
        .as("the directory is known from a first try")
        .hasMessageContaining("has used " + device);
  }

  private StoreSwitch changeTo(String directory) {
    return new StoreSwitch(host(), of(directory), Timing.DEFAULT, _ -> false);
  }

  private Optional<String> formerOf(String directory) {
    return of(directory).former().map(known -> known.store().path());
  }

  /** A host without a battery for its clock had joined in the year 2040, as it believed. */
  @Test
  void theDirectoryThatWasJoinedLastIsKnownWhateverTheClockSaid() throws Exception {
    remember(of("/mnt/first"), 7);
    FileTime future = FileTime.from(Instant.ofEpochSecond(MAY).plusSeconds(14L * 365 * 24 * 3600));
    Files.setLastModifiedTime(note("/mnt/first"), future);
    remember(of("/mnt/second"), 7);
    assertThat(formerOf("/mnt/third")).contains("/mnt/second");
    assertThat(formerOf("/mnt/first")).contains("/mnt/second");
    assertThat(formerOf("/mnt/second")).isEmpty();
  }

  private String withLockspace(String name) throws IOException {
    file(name + "/__LIBVIRT__DISKS__", "");
    return root.resolve(name).toString();
  }

  /** The other hosts are still there. */
  @Test
  void aDirectoryIsNotLeftForItselfByAnotherPath() throws Exception {
    String leases = withLockspace("leases");
    Path link = Files.createSymbolicLink(root.resolve("link"), Path.of(leases));
    of(leases).rememberIdentity(OURS, List.of("kvm1", "kvm2"));
    Path successor = Path.of(leases, ".leasehold/successor");

    changeTo(link.toString()).announceIn(of(leases), Optional.of(OURS));
    assertThat(successor).doesNotExist();
    changeTo("/mnt/next").announceIn(of(leases), Optional.of(OTHER));
    assertThat(successor).content().contains("path=/mnt/next");
  }

  /** A host that was in a third directory, as a new host is, has not seen where the others are. */
  @Test
  void onlyWhoComesFromWhereTheHostsAreBringsTheLeasesBack() throws Exception {
    String left = withLockspace("left");
    of(left).rememberIdentity(OURS, List.of());
    changeTo("/mnt/next").announceIn(of(left), Optional.of(OTHER));
    remember(of("/mnt/third"), 7);
    assertThatThrownBy(() -> changeTo(left).requireNotLeft())
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("have them in /mnt/next now");

    remember(of("/mnt/next"), 7);
    changeTo(left).requireNotLeft();
    assertThat(Path.of(left, ".leasehold/successor")).doesNotExist();
  }

  @Test
  void knowsItsOwnRecordAfterTheNextBoot() throws IOException {
    networkCard("lo", "00:00:00:00:00:00", false);
    networkCard("eth0", "52:54:00:00:00:01", true);
    networkCard("eth1", "52:54:00:00:00:02", true);
    remember(of("/srv/a"), 7);
    assertThat(of("/srv/a").hostId()).hasValue(7);
    assertThat(of("/srv/a").predecessor("boot-1")).as("its processes may live").isEmpty();
    Predecessor known = new Predecessor(Name.of("4f.kvm 3"), 12);
    assertThat(of("/srv/a").predecessor("boot-2")).contains(known);
    networkCard("eth0", "52:54:00:00:00:07", true);
    assertThat(of("/srv/a").predecessor("boot-2")).as("one card was replaced").contains(known);
    networkCard("eth1", "52:54:00:00:00:08", true);
    assertThat(of("/srv/a").predecessor("boot-2")).as("copied to another machine").isEmpty();
  }

  /** The disk of a host was copied to another one of the same make. */
  @Test
  void theCardOfTheManagementControllerDoesNotTellServersApart() throws IOException {
    Path usb = Files.createDirectories(root.resolve("sys/bus/usb"));
    networkCard("enxbe3af2b6059f", "be:3a:f2:b6:05:9f", true);
    Files.createSymbolicLink(root.resolve("sys/class/net/enxbe3af2b6059f/device/subsystem"), usb);
    networkCard("eno1", "3c:ec:ef:00:00:01", true);
    remember(of("/srv/a"), 7);
    assertThat(of("/srv/a").predecessor("boot-2")).isPresent();
    networkCard("eno1", "3c:ec:ef:00:00:02", true);
    assertThat(of("/srv/a").predecessor("boot-2")).isEmpty();
  }

  /** Else it would use another directory while the original's guests, which it knows, run. */
  @Test
  void aCopyOfAHostDoesNotTakeTheOriginalForItself() throws IOException {
    LeaderRecord record = LeaderRecord.ofHost(7, 12, Name.of("4f.kvm 3"));
    remember(of("/srv/a"), 7);
    assertThat(of("/srv/a").isOwn(record)).as("machines cannot be told apart").isTrue();
    networkCard("eth0", "52:54:00:00:00:01", true);
    remember(of("/srv/a"), 7);
    assertThat(of("/srv/a").isOwn(record)).isTrue();
    networkCard("eth0", "52:54:00:00:00:02", true);
    assertThat(of("/srv/a").isOwn(record)).isFalse();
  }

  @Test
  void knowsNoRecordWithoutNetworkCards() {
    remember(of("/srv/a"), 7);
    assertThat(of("/srv/a").hostId()).hasValue(7);
    assertThat(of("/srv/a").predecessor("boot-2")).isEmpty();
  }

  @Test
  void isKnownToTheNextStartAndForThatDirectoryOnly() {
    assertThat(of("/srv/a").hostId()).isEmpty();
    remember(of("/srv/a"), 7);
    remember(of("/srv/b"), 8);
    remember(of("/srv/a"), 9);
    assertThat(of("/srv/a").hostId()).hasValue(9);
    assertThat(of("/srv/b").hostId()).hasValue(8);
    assertThat(of("/srv/c").hostId()).isEmpty();
  }

  /**
   * It was there, so the directory is not new: what is damaged is no reason to make a lockspace.
   */
  @Test
  void aDamagedFileIsNoIdAndNoNewDirectory() throws IOException {
    remember(of("/srv/a"), 7);
    for (String text : new String[] {"seven\n", "member=seven\n", "7\n8\n", "member=\\u00zz"}) {
      try (Stream<Path> files = Files.walk(root)) {
        Files.writeString(files.filter(Files::isRegularFile).findFirst().orElseThrow(), text);
      }
      assertThat(of("/srv/a").hostId()).as(text).isEmpty();
      assertThatThrownBy(() -> of("/srv/a").requireNew()).isInstanceOf(LeaseFailure.class);
    }
  }

  /** A state directory that cannot be written to must not keep the host from joining. */
  @Test
  void whatCannotBeWrittenIsNotRemembered() throws IOException {
    Files.createFile(root.resolve("made"));
    KnownStore known = of("/srv/a");
    remember(known, 7);
    assertThat(known.hostId()).isEmpty();
    assertThat(known.rememberIdentity(OURS, List.of()).orElseThrow()).contains("cannot be written");
  }

  /** A virtual machine joins under a free host id, and is then asked about its former one. */
  @Test
  void aHostKnowsTheMemberOfItsLastBootAfterItHasJoinedAsAnother() throws Exception {
    String leases = Files.createDirectories(root.resolve("leases")).toString();
    remember(of(leases), 7);
    of(leases).rememberMember(8, 1, Name.of("5e.kvm 3"), "");
    of(leases).rememberMember(8, 1, Name.of("5e.kvm 3"), "boot-2");
    of(leases).rememberMember(9, 1, Name.of("5e.kvm 3"), "boot-2");

    assertThat(of(leases).hostId()).hasValue(9);
    assertThat(of(leases).wasBefore("boot-2", new Member(7, 12))).isTrue();
    assertThat(of(leases).wasBefore("boot-2", new Member(7, 13))).isFalse();
    assertThat(of(leases).wasBefore("boot-2", new Member(8, 1))).as("of this boot").isFalse();
  }
}
