// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DirectoryChangesTest {
  @TempDir Path parent;

  @FunctionalInterface
  private interface Change {
    void make() throws IOException;
  }

  private void isNoticed(Path directory, Change change) throws IOException {
    long before = DirectoryChanges.versionOf(directory);
    change.make();
    Waiting.until(
        "a new version",
        Duration.ofMinutes(1),
        () -> DirectoryChanges.versionOf(directory) > before);
  }

  @Test
  void aDirectoryKeepsItsVersionWhileItIsMissingOrUnchanged() {
    Path missing = parent.resolve("qemu");
    assertThat(DirectoryChanges.versionOf(missing)).isEqualTo(DirectoryChanges.versionOf(missing));
    assertThat(DirectoryChanges.versionOf(parent)).isEqualTo(DirectoryChanges.versionOf(parent));
  }

  @Test
  void aScanIsRepeatedOnlyAfterAChange() throws IOException {
    AtomicInteger scans = new AtomicInteger();
    DirectoryScan<Integer> scan = new DirectoryScan<>(parent, scans::incrementAndGet);
    assertThat(scan.current()).isEqualTo(1);
    assertThat(scan.current()).isEqualTo(1);
    isNoticed(parent, () -> Files.createFile(parent.resolve("web.xml")));
    assertThat(scan.current()).isEqualTo(2);
  }

  @Test
  void eachChangeIsNoticedAlsoAfterTheDirectoryWasMadeAnew() throws IOException {
    Path directory = parent.resolve("qemu");
    Path link = directory.resolve("web.xml");
    for (int round = 0; round < 2; round++) {
      isNoticed(directory, () -> Files.createDirectory(directory));
      isNoticed(directory, () -> Files.createSymbolicLink(link, parent));
      isNoticed(directory, () -> Files.delete(link));
      isNoticed(directory, () -> Files.delete(directory));
    }
  }
}
