// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ShareTest {
  @TempDir Path root;
  private Path point;
  private Share share;

  @BeforeEach
  void mount() throws IOException {
    point = Files.createDirectory(root.resolve("share"));
    Files.writeString(
        Files.createDirectories(root.resolve("proc/self")).resolve("mountinfo"),
        "2 1 0:40 / " + point + " rw - nfs4 nas:/share rw\n");
    share = Share.around(root, point + "/lease").orElseThrow();
  }

  @Test
  void aLargeDirectoryDoesNotDelayTheLikelyPlaces() throws IOException {
    Path archive = Files.createDirectory(point.resolve("archive"));
    for (int i = 0; i < 500; i++) {
      Files.createDirectory(archive.resolve("day" + i));
      Files.createFile(point.resolve("disk" + i + ".raw"));
    }
    String wanted = Files.createDirectories(point.resolve("vms/sanlock")).toString();
    List<String> visited = new ArrayList<>();
    assertThat(share.find(it -> visited.add(it.path()) && it.path().equals(wanted)).found())
        .isPresent();
    assertThat(visited).hasSizeLessThan(20);
  }

  @Test
  void aSearchSaysWhetherItsTimeHasRunOut() throws IOException {
    assertThat(share.find(_ -> false, Duration.ZERO).isCutShort()).isTrue();
    assertThat(share.find(_ -> false).isCutShort()).isFalse();
  }

  @Test
  void aLinkIsFoundButNotFollowed() throws IOException {
    Files.createSymbolicLink(point.resolve("up"), root);
    assertThat(share.find(Share.Entry::isLink).found()).isPresent();
    assertThat(share.find(it -> it.names().contains("proc")).found()).isEmpty();
  }
}
