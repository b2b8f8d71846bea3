// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.Target.Device;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LeaseNamingTest {
  private static final Device DISK = new Device(8, 16);
  private static final Device PART = new Device(8, 17);
  private static final Device MAPPED = new Device(253, 3);
  private static final String NAS = "nfs4 nas:/export rw,addr=192.0.2.1";
  private static final String OTHER_ADDRESS = "nfs4 nas:/export rw,addr=192.0.2.2";

  @TempDir Path root;
  private Path files;

  @BeforeEach
  void makeFiles() throws IOException {
    // The temporary directory itself may lie below a symbolic link.
    files = Files.createDirectory(root.toRealPath().resolve("images"));
    Files.writeString(files.resolve("a.raw"), "a");
    Files.createSymbolicLink(files.resolve("link"), Path.of("a.raw"));
  }

  private List<String> keys(String path) throws IOException {
    return new LeaseNaming(new LocalDisks("kvm1", List.of(), new DiskFacts(root)), root + "/leases")
        .keys(path);
  }

  /**
   * Returns the key of a file's identity on a host where {@link #files} is a mount.
   *
   * @param mount the mount's type, source and options
   * @param store the same for the mount of the lease store
   */
  private String identity(String file, String mount, String store) throws IOException {
    write(
        "proc/self/mountinfo",
        "30 1 0:45 / %s rw - %s\n31 1 0:46 / %s/leases rw - %s\n"
            .formatted(files, mount, root.toRealPath(), store));
    return keys(files + "/" + file).getLast();
  }

  private String identity(String file, String mount) throws IOException {
    return identity(file, mount, "ext4 /dev/sda1 rw");
  }

  private void write(String path, String text) throws IOException {
    Path file = root.resolve(path);
    Files.createDirectories(file.getParent());
    Files.writeString(file, text);
  }

  private String known(Device device) {
    return new DeviceKey(new DiskFacts(root)).unique(device).orElse("none");
  }

  @Test
  void theNameIsTheMd5OfThePath() {
    assertThat(LeaseName.ofPath("/var/lib/libvirt/images/one.raw"))
        .isEqualTo("d7949bb37ac3985ff17eb803504a40f4");
    assertThat(LeaseName.ofPath("/bilder/ä.raw"))
        .isEqualTo(LeaseName.of("/bilder/ä.raw".getBytes(StandardCharsets.UTF_8)));
    assertThat(LeaseName.is("d7949bb37ac3985ff17eb803504a40f4")).isTrue();
    assertThat(LeaseName.is("D7949bb37ac3985ff17eb803504a40f4")).isFalse();
    assertThat(LeaseName.is("d7949bb37ac3985ff17eb803504a40f")).isFalse();
    assertThat(LeaseName.is("__LIBVIRT__DISKS__")).isFalse();
  }

  @Test
  void theResolvedPathIsAFurtherLease() throws Exception {
    String disk = files + "/a.raw";
    assertThat(keys(disk)).containsExactly(disk);
    assertThat(keys(files + "//link")).containsExactly(files + "//link", disk);
    assertThat(keys(files + "/../images/a.raw")).containsExactly(files + "/../images/a.raw", disk);
    assertThat(keys(files + "/./new.raw"))
        .containsExactly(files + "/./new.raw", files + "/new.raw");
  }

  @Test
  void aDiskThatCannotBeInspectedIsNotRefused() throws Exception {
    Files.createSymbolicLink(files.resolve("dangling"), Path.of("nowhere"));
    assertThat(keys(files + "/dangling")).containsExactly(files + "/dangling");
    assertThat(keys("/no//such/./disk")).containsExactly("/no//such/./disk", "/no/such/disk");
  }

  @Test
  void aNameThatTheKernelHasChosenIsNoIdentity() throws Exception {
    Files.createSymbolicLink(files.resolve("zero"), Path.of("/dev/zero"));
    assertThat(keys(files + "/zero")).containsExactly(files + "/zero");
    assertThat(keys("/dev/.//zero")).containsExactly("/dev/.//zero", "/dev/zero");
  }

  @Test
  void devicesByTheirWorldWideName() throws Exception {
    write("sys/devices/sdb/wwid", "naa.600140542A\n");
    Path disk = root.resolve("sys/devices/sdb");
    write("sys/devices/sdb/sdb1/partition", "1\n");
    Files.createDirectories(root.resolve("sys/dev/block"));
    Files.createSymbolicLink(root.resolve("sys/dev/block/8:16"), disk);
    Files.createSymbolicLink(root.resolve("sys/dev/block/8:17"), disk.resolve("sdb1"));
    assertThat(known(DISK)).isEqualTo("wwn:naa.600140542a");
    assertThat(known(PART)).isEqualTo("wwn:naa.600140542a:1");
    write("sys/dev/block/253:3/dm/uuid", "mpath-3600140542a\n");
    assertThat(known(MAPPED)).isEqualTo("wwn:naa.600140542a");
    assertThat(new DiskFacts(root).multipathId(MAPPED)).contains("3600140542a");
    write("sys/dev/block/253:3/dm/uuid", "part1-mpath-3600140542a\n");
    assertThat(known(MAPPED)).isEqualTo("wwn:naa.600140542a:1");
  }

  @Test
  void volumesByTheirUuids() throws Exception {
    String group = "a".repeat(32);
    String volume = "B".repeat(32);
    write("sys/dev/block/253:3/dm/uuid", "LVM-" + group + volume + "\n");
    assertThat(known(MAPPED)).isEqualTo("lvm:" + group + ":" + volume);
    for (String other :
        List.of("LVM-" + group + volume + "-cow", "CRYPT-LUKS2-x", "mpath-1ATA x")) {
      write("sys/dev/block/253:3/dm/uuid", other);
      assertThat(known(MAPPED)).as(other).isEqualTo("none");
    }
  }

  @Test
  void devicesWithoutAUniqueNameHaveNoKey() throws Exception {
    assertThat(known(new Device(7, 0))).isEqualTo("none");
    write("sys/dev/block/8:16/device/wwid", "t10.ATA     QEMU HARDDISK   QM00001");
    assertThat(known(DISK)).isEqualTo("none");
  }

  @ParameterizedTest
  @CsvSource({
    "naa.60000000000000000e00000000010001, false",
    "naa.33333330000007d0, false",
    "naa.5000000000000001, false",
    "eui.0000000001000000, false",
    "uuid.00000000-0000-0000-0000-000000000000, false",
    "naa.5000c500a1b2c3d4, true",
    "eui.00000000000000018ce38e0500a1b2c3, true"
  })
  void aNameThatManyDisksHaveIsNoKey(String name, boolean isUnique) throws Exception {
    write("sys/dev/block/8:16/device/wwid", name);
    assertThat(known(DISK)).isEqualTo(isUnique ? "wwn:" + name : "none");
  }

  @Test
  void aMappedRbdImageHasTheNameThatQemuUses() throws Exception {
    write("sys/dev/block/8:16/device/pool", "vms\n");
    write("sys/dev/block/8:16/device/name", "web1\n");
    write("sys/dev/block/8:16/device/current_snap", "-\n");
    assertThat(known(DISK)).isEqualTo("rbd:vms/web1");
  }

  @Test
  void aFileOnNfsKeepsItsKeyUnderEveryName() throws Exception {
    String key = identity("a.raw", NAS);
    Files.createLink(files.resolve("hard"), files.resolve("a.raw"));
    Files.move(files.resolve("a.raw"), files.resolve("renamed"));

    assertThat(key).startsWith("file:nfs:192.0.2.1:handle:");
    assertThat(identity("hard", NAS)).isEqualTo(key);
    assertThat(identity("renamed", "nfs other-name:/export rw,addr=192.0.2.1")).isEqualTo(key);
  }

  @Test
  void aNewFileDoesNotGetTheKeyOfARemovedOne() throws Exception {
    String key = identity("a.raw", NAS);
    Files.delete(files.resolve("a.raw"));
    Files.writeString(files.resolve("a.raw"), "ext4 gives this the same inode number");
    assertThat(identity("a.raw", NAS)).isNotEqualTo(key);
  }

  @Test
  void aCloneOfTheServerHasOtherKeys() throws Exception {
    assertThat(identity("a.raw", OTHER_ADDRESS, NAS)).isNotEqualTo(identity("a.raw", NAS, NAS));
  }

  @Test
  void hostsMayReachTheServerOfTheStoreAtDifferentAddresses() throws Exception {
    assertThat(identity("a.raw", OTHER_ADDRESS, OTHER_ADDRESS))
        .isEqualTo(identity("a.raw", NAS, NAS));
  }

  @Test
  void aFileWithoutALastingNumberIsKnownByItsPlaceOnTheServer() throws Exception {
    assertThat(identity("link", "fuse nas:/export/images rw"))
        .isEqualTo("file:fuse:nas::/export/images/a.raw");
    assertThat(identity("a.raw", "cifs //nas/images rw"))
        .isEqualTo("file:cifs://nas:/images/a.raw");
    assertThat(identity("new.raw", NAS)).isEqualTo("file:nfs:192.0.2.1:/export/new.raw");
  }

  @Test
  void filesOfCephAreKnownByTheirFileSystemAndInode() throws Exception {
    Files.createLink(files.resolve("hard"), files.resolve("a.raw"));
    assertThat(identity("hard", "ceph mon:/ rw,mds_namespace=a"))
        .isEqualTo(identity("a.raw", "ceph mon:/ rw,mds_namespace=a"))
        .isNotEqualTo(identity("a.raw", "ceph mon:/ rw,mds_namespace=b"));
  }

  @Test
  void aFileSystemThatNamesNoServerGivesNoKey() throws Exception {
    assertThat(identity("a.raw", "ext4 /dev/sda2 rw")).isEqualTo(files + "/a.raw");
    assertThat(identity("a.raw", "fuse.bindfs bindfs rw")).isEqualTo(files + "/a.raw");
  }

  /** Any user may mount something with FUSE, and call it as he likes. */
  @Test
  void aMountPointInNoCharacterSetHidesNoOther() throws Exception {
    Files.writeString(
        Files.createDirectories(root.resolve("proc/self")).resolve("mountinfo"),
        "30 1 0:45 / " + files + " rw - " + NAS + "\n31 1 0:50 / /home/m/ÿ rw - fuse m rw\n",
        StandardCharsets.ISO_8859_1);
    assertThat(keys(files + "/a.raw").getLast()).startsWith("file:nfs:");
  }

  @Test
  void deviceNumbersAreDecoded() {
    assertThat(Device.of(0x0811)).isEqualTo(new Device(8, 17));
    assertThat(Device.of(0x0000_0000_1230_fd45L)).isEqualTo(new Device(0xfd, 0x12345));
  }
}
