// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.ha.record.DiskIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DiskIdentityTest {
  /** Each identity is its type, its id, its inode, and whether it is kept with the leases. */
  @ParameterizedTest(name = "{0}")
  @CsvSource({
    "one export,                        nfs4 a 12 true,  nfs4 a 12 false, false, true",
    "NFS 3 beside NFS 4,                nfs4 a 12 false, nfs b 12 false,  false, true",
    "a clone of the export,             nfs4 a 12 true,  nfs4 b 12 true,  false, false",
    "a replaced image,                  nfs4 a 12 true,  nfs4 a 13 true,  false, false",
    "a share that is not mounted,       nfs4 a 12 true,  ext4 u 12 false, false, false",
    "the same on its own host,          nfs4 a 12 true,  ext4 u 12 false, true,  false",
    "the file server takes the guest,   nfs4 a 12 true,  ext4 u 12 true,  false, true",
    "a guest of the file server,        ext4 u 12 true,  nfs4 a 12 true,  false, true",
    "cloned hosts,                      ext4 u 12 false, ext4 u 12 false, false, false",
    "a local disk on its own host,      ext4 u 12 false, ext4 u 12 false, true,  true",
    "another cluster file system,       gfs2 u 12 true,  gfs2 v 12 false, false, false",
    "FUSE without stable inodes,        fuse s 12 true,  fuse s 99 true,  false, true",
    "another FUSE source,               fuse s 12 true,  fuse t 99 false, false, false",
    "root is squashed,                  nfs4 a 12 true,  nfs4 a 0 true,   false, true",
    "one LUN,                           device w 0 false, device w 0 false, false, true",
    "another LUN,                       device w 0 false, device x 0 false, true,  false",
    "a device without a name,           device - 0 false, device - 0 false, false, false",
    "that device on its own host,       device - 0 false, device - 0 false, true,  true",
    "a file in the place of a device,   device w 0 false, nfs4 a 12 true,  false, false",
  })
  void compares(String what, String had, String here, boolean isSameHost, boolean isSame) {
    assertThat(identity(had).isSame(identity(here), isSameHost)).as(what).isEqualTo(isSame);
  }

  @Test
  void theWordsForPeopleHaveNoInodeNumber() {
    assertThat(identity("nfs4 a 4711 true").description()).isEqualTo("a file on nfs4 (a)");
  }

  private static DiskIdentity identity(String text) {
    String[] parts = text.split(" ", -1);
    return new DiskIdentity(
        "/p",
        parts[0],
        parts[1].replace("-", ""),
        Long.parseLong(parts[2]),
        Boolean.parseBoolean(parts[3]));
  }

  @Test
  void theNameOfTheServerAndTheMountOptionsDoNotCount(@TempDir Path top) throws IOException {
    Path image = Files.createFile(top.resolve("image"));
    DiskIdentity had = onNfs(image, "nas:/guests rw,vers=4.2,addr=192.0.2.7", "7c:0");
    assertThat(
            had.isSame(onNfs(image, "192.0.2.8:/guests rw,vers=4.1,addr=192.0.2.8", "7c:0"), false))
        .isTrue();
    assertThat(had.isSame(onNfs(image, "nas:/guests rw,vers=4.2,addr=192.0.2.7", "7d:0"), false))
        .isFalse();
  }

  private static DiskIdentity onNfs(Path image, String mount, String fsid) throws IOException {
    Path root = Files.createTempDirectory(image.getParent(), "host");
    Files.writeString(
        Files.createDirectories(root.resolve("proc/self")).resolve("mountinfo"),
        "2 1 0:50 / / rw - nfs4 " + mount + "\n");
    Files.writeString(
        Files.createDirectories(root.resolve("proc/fs/nfsfs")).resolve("volumes"),
        "NV SERVER PORT DEV FSID FSC\nv4 c0000207 801 0:50 " + fsid + " no\n");
    return new DiskIdentities(new DiskFacts(root), root).find(image.toString()).orElseThrow();
  }
}
