// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.Target;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests {@code local_directories} with real files and a made-up mount table. */
class LocalDisksTest {
  @TempDir Path temporary;
  private Path root;
  private Path images;
  private String disk;
  private String outside;
  private int mountId = 1;

  @BeforeEach
  void makeFiles() throws IOException {
    root = temporary.toRealPath();
    images = root.resolve("images");
    disk = file("images/a.raw");
    outside = file("images2/b.raw");
    file("proc/self/mountinfo");
    mount("/", "ext4", "999:1");
  }

  private String file(String path) throws IOException {
    Files.createDirectories(root.resolve(path).getParent());
    return Files.createFile(root.resolve(path)).toString();
  }

  private String link(String path, String target) throws IOException {
    return Files.createSymbolicLink(root.resolve(path), Path.of(target)).toString();
  }

  private void mount(String point, String type, String device) throws IOException {
    Files.writeString(
        root.resolve("proc/self/mountinfo"),
        "%d 0 %s / %s rw - %s source rw\n".formatted(mountId++, device, point, type),
        StandardOpenOption.APPEND);
  }

  private LeaseNaming naming(String... directories) {
    return new LeaseNaming(
        new LocalDisks("kvm1", List.of(directories), new DiskFacts(root)), root + "/leases");
  }

  private List<String> keys(String path) throws Exception {
    return naming(images + "/").keys(path);
  }

  private void assertNotLocal(String... paths) throws Exception {
    for (String path : paths) {
      assertThat(keys(path)).startsWith(path).noneMatch(key -> key.startsWith("kvm1:"));
    }
  }

  @Test
  void aDiskBelowANamedDirectoryIsLeasedForThisHost() throws Exception {
    assertThat(keys(disk)).containsExactly("kvm1:" + disk);
    assertThat(keys(images + "/new.raw")).containsExactly("kvm1:" + images + "/new.raw");
    assertThat(naming(images.toString()).localDisks().leaseName(disk))
        .isEqualTo(LeaseName.ofPath("kvm1:" + disk))
        .isEqualTo(LocalDisks.leaseNameOn("kvm1", disk));
  }

  @Test
  void nothingIsGuessedToBeLocal() throws Exception {
    assertThat(naming().keys(disk)).containsExactly(disk);
    assertNotLocal(outside, "network:00000000-0000-0000-0000-000000000001");
  }

  @Test
  void aPathThatLeavesTheDirectoryIsNotLocal() throws Exception {
    assertNotLocal(
        images + "/../images2/b.raw",
        link("images/link", outside),
        link("images/directory", root + "/images2") + "/b.raw",
        link("images/dangling", "../nowhere"),
        link("images/loop", "loop"));
  }

  @Test
  void aNamedDirectoryMayBeASymbolicLink() throws Exception {
    String alias = link("alias", images.toString());
    LeaseNaming naming = naming(alias);
    assertThat(naming.keys(alias + "/a.raw"))
        .containsExactly("kvm1:" + alias + "/a.raw", "kvm1:" + disk);
    assertThat(naming.keys(disk)).containsExactly("kvm1:" + disk);
  }

  @Test
  void aSharedOrUnknownMountBelowTheDirectoryIsNotLocal() throws Exception {
    mount(images + "/nfs", "nfs4", "999:2");
    mount(images + "/cifs", "cifs", "999:3");
    mount(images + "/xfs", "xfs", "999:4");
    String onNfs = file("images/nfs/c.raw");
    String onCifs = file("images/cifs/c.raw");
    String onXfs = file("images/xfs/c.raw");
    assertNotLocal(onNfs, link("images/link", onNfs), onCifs);
    assertThat(keys(onXfs)).containsExactly("kvm1:" + onXfs);
    assertThat(naming(images + "/cifs").keys(onCifs)).containsExactly(onCifs);
    assertThat(naming(images + "/nfs").keys(onNfs)).containsExactly(onNfs);
  }

  @Test
  void aSharedMountThatCoversALocalMountIsNoticed() throws Exception {
    mount(images.toString(), "xfs", "999:2");
    mount(
        root.toString(),
        "nfs4",
        ((Target.Regular) Target.of(Path.of(disk))).fileSystem().toString());
    assertNotLocal(disk, images + "/new.raw");
  }

  @Test
  void nothingIsLocalWithoutAMountTable() throws Exception {
    Files.delete(root.resolve("proc/self/mountinfo"));
    assertNotLocal(disk);
  }

  @Test
  void aDeviceIsLocalOnlyIfItsOwnDirectoryIsNamed() throws Exception {
    assertThat(naming("/dev/vg0").keys("/dev/vg0/a")).containsExactly("kvm1:/dev/vg0/a");
    assertThat(naming("/dev").keys("/dev/vg0/a")).containsExactly("/dev/vg0/a");
    assertThat(naming("/").keys("/dev/null")).containsExactly("/dev/null");
    assertThat(naming().localDirectoryHint("/dev/null")).isEmpty();
  }

  @Test
  void allPathsOfALocalFileShareAKeyOfThisHost() throws Exception {
    LeaseNaming naming = naming(images.toString());
    String inner = link("images/link", disk);
    String outer = link("images2/link", disk);
    assertThat(naming.keys(disk)).containsExactly("kvm1:" + disk);
    assertThat(naming.keys(inner)).containsExactly("kvm1:" + inner, "kvm1:" + disk);
    assertThat(naming.keys(outer)).containsExactly(outer, "kvm1:" + disk);
  }

  @Test
  void theHintNamesTheDirectoriesThatAreMissing() throws Exception {
    LeaseNaming naming = naming(images.toString());
    mount(root + "/nfs", "nfs4", "999:2");
    assertThat(naming.localDirectoryHint(disk)).isEmpty();
    assertThat(naming.localDirectoryHint(file("nfs/c.raw"))).isEmpty();
    assertThat(naming.localDirectoryHint(outside))
        .hasValue(
            "if "
                + root
                + "/images2 is a local directory on each host, and these are two different files,"
                + " add it to local_directories in /etc/leasehold/leasehold.conf and restart the"
                + " daemon");
    assertThat(naming.localDisks().missingDirectories(link("images/link", outside)))
        .containsExactly(root + "/images2");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      textBlock =
          """
          etc/exports                  | %s kvm2(rw)
          etc/exports.d/zfs.exports    | "%s/.." *(rw)
          var/lib/nfs/etab             | %s/ *(rw)
          etc/ganesha/ganesha.conf     | Path = "%s";
          etc/samba/smb.conf           | path = %s
          etc/fstab                    | nas:/images %s nfs defaults 0 0
          etc/libvirt/storage/pool.xml | <pool type='netfs'><target> <path>%s</path></target></pool>
          .glusterfs/indices           | %s
          """)
  void neitherAnExportNorAnEmptyMountPointIsLocal(String file, String line) throws Exception {
    assertThat(keys(disk)).containsExactly("kvm1:" + disk);
    Files.writeString(Path.of(file(file)), line.formatted(images) + "\n");

    assertNotLocal(disk);
    assertThat(naming().localDirectoryHint(disk)).isEmpty();
  }

  @Test
  void anExportOfABindMountCounts() throws Exception {
    Files.writeString(Path.of(file("etc/exports")), "/export *(rw,crossmnt)\n# " + images + "\n");
    assertThat(keys(disk)).containsExactly("kvm1:" + disk);

    Files.writeString(
        root.resolve("proc/self/mountinfo"),
        "9 1 999:1 %s /export/images rw - ext4 source rw\n".formatted(images),
        StandardOpenOption.APPEND);
    assertNotLocal(disk);
  }

  @ParameterizedTest
  @CsvSource({
    "pci0/ata1/block/sda, true",
    "host3/session1/block/sdb, false",
    "host4/rport-4:0-1/block/sdc, false",
    "virtual/block/drbd0, false"
  })
  void aLogicalVolumeIsAsLocalAsItsDisk(String device, boolean isLocal) throws Exception {
    Files.writeString(Path.of(file("sys/dev/block/999:1/slaves/lower/dev")), "8:0");
    file("sys/devices/" + device + "/dev");
    link("sys/dev/block/8:0", root + "/sys/devices/" + device);

    assertThat(keys(disk)).containsExactly(isLocal ? "kvm1:" + disk : disk);
  }
}
