// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DirectoryChangesTest {
  private final DirectoryChanges changes = new DirectoryChanges();
  @TempDir Path parent;

  @AfterEach
  void close() {
    changes.close();
  }

  @FunctionalInterface
  private interface Change {
    void make() throws IOException;
  }

  private void isNoticed(Path directory, Change change) throws IOException {
    long before = changes.versionOf(directory);
    change.make();
    Waiting.until(
        "a new version", Duration.ofMinutes(1), () -> changes.versionOf(directory) > before);
  }

  @Test
  void aDirectoryKeepsItsVersionWhileItIsMissingOrUnchanged() {
    Path missing = parent.resolve("qemu");
    assertThat(changes.versionOf(missing)).isEqualTo(changes.versionOf(missing));
    assertThat(changes.versionOf(parent)).isEqualTo(changes.versionOf(parent));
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
