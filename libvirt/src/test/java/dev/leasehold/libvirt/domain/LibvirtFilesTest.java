// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What QEMU's user can put into the directories of status files and snapshots. */
class LibvirtFilesTest {
  private static final int QEMU = 64055;
  private static final int MIB = 1 << 20;

  @TempDir private Path directory;

  private void sparse(String name, long size) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(directory.resolve(name).toFile(), "rw")) {
      file.setLength(size);
    }
  }

  private static Path changeOwner(Path file) throws IOException {
    return Files.setAttribute(file, "unix:uid", QEMU, LinkOption.NOFOLLOW_LINKS);
  }

  @Test
  void aFifoBlocksNobody() throws Exception {
    ProcessBuilder mkfifo = new ProcessBuilder("mkfifo", "web.xml", "web.pid");
    assertThat(mkfifo.directory(directory.toFile()).start().waitFor()).isZero();
    assertTimeoutPreemptively(
        Duration.ofSeconds(30),
        () -> {
          assertThat(DomainStatus.read(directory, "web")).isEmpty();
          assertThat(LibvirtFiles.guestOf(directory, 1)).isEmpty();
        });
  }

  @Test
  void aLinkToAnotherFileIsNotRead() throws IOException {
    Path secret = Files.writeString(directory.resolve("secret"), "<domainsnapshot/>");
    Files.createSymbolicLink(directory.resolve("symbolic.xml"), secret);
    assertThat(LibvirtFiles.read(directory, "symbolic")).isEmpty();
    Files.createLink(directory.resolve("hard.xml"), secret);
    assertThat(LibvirtFiles.read(directory, "hard")).isEmpty();
    assertThat(SnapshotList.read(directory, MIB).snapshots()).isEmpty();
  }

  @Test
  void aNameLeadsIntoNoOtherDirectory() throws IOException {
    Files.writeString(directory.resolve("secret.xml"), "key");
    Path pools = Files.createDirectory(directory.resolve("pools"));
    assertThat(LibvirtFiles.read(pools, "../secret")).isEmpty();
  }

  @Test
  void aHugeFileIsNotRead() throws IOException {
    sparse("web.xml", 4 * MIB + 1);
    assertThat(LibvirtFiles.read(directory, "web").isPresent()).isFalse();
  }

  @Test
  void largeFilesShareOneLimitAndDisplaceNoOrdinaryFile() throws IOException {
    for (int i = 1; i <= 5; i++) {
      sparse("large" + i + ".xml", 3 * MIB + i * (MIB / 8));
    }
    Files.writeString(directory.resolve("web.xml"), "<a/>");
    assertThat(LibvirtFiles.names(directory))
        .containsExactly("large1", "large2", "large3", "large4", "web");
    assertThat(LibvirtFiles.read(directory, "large4").isPresent()).isTrue();
    assertThat(LibvirtFiles.read(directory, "large5").isPresent()).isFalse();
  }

  @Test
  void aDocumentWithTooManyNodesIsRefused() {
    assertThat(XmlElement.parse("<a>" + "<b c=''/>".repeat(49_000) + "</a>").isPresent()).isTrue();
    assertThat(XmlElement.parse("<a>" + "<b c=''/>".repeat(50_000) + "</a>").isPresent()).isFalse();
  }

  @Test
  @NeedsRoot
  void aFileOfAnotherUserCountsAsMissing() throws IOException {
    changeOwner(Files.writeString(directory.resolve("web.xml"), "<a/>"));
    assertThat(LibvirtFiles.names(directory)).isEmpty();
    assertThat(LibvirtFiles.read(directory, "web")).isEmpty();
  }

  @Test
  @NeedsRoot
  void onlyRootsLinksLeadToADirectory() throws IOException {
    Path others = changeOwner(Files.createDirectory(directory.resolve("others")));
    Files.writeString(others.resolve("s.xml"), "key");
    Path snapshots = changeOwner(Files.createDirectory(directory.resolve("snapshot")));
    Path link = Files.createSymbolicLink(snapshots.resolve("web"), others);
    assertThat(LibvirtFiles.read(link, "s")).contains("key");
    changeOwner(link);
    assertThat(LibvirtFiles.names(link)).isEmpty();
    assertThat(LibvirtFiles.read(link, "s")).isEmpty();
  }
}
