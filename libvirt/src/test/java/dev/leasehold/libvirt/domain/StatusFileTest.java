// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StatusFileTest {
  private static final Path GOLDEN =
      Path.of(System.getProperty("leasehold.root"), "testing", "data", "golden", "libvirt-status");

  @TempDir Path directory;

  private void write(String golden, Instant modified) throws IOException {
    Path file =
        Files.write(
            directory.resolve("web.xml"), Files.readAllBytes(GOLDEN.resolve(golden + ".xml")));
    Files.setLastModifiedTime(file, FileTime.from(modified));
  }

  private static boolean isInBackup(StatusFile file) {
    return !file.readIfWritten().orElseThrow().backupFiles().isEmpty();
  }

  @Test
  void anOldFileIsReadAgainOnlyIfItsTimeHasChanged() throws IOException {
    StatusFile file = new StatusFile(directory, "web");
    write("11-commit", Instant.EPOCH);
    assertThat(isInBackup(file)).isFalse();
    write("11-backup", Instant.EPOCH);
    assertThat(isInBackup(file)).isFalse();
    write("11-backup", Instant.EPOCH.plusSeconds(1));
    assertThat(isInBackup(file)).isTrue();
    Files.delete(directory.resolve("web.xml"));
    assertThat(file.readIfWritten()).isEmpty();
  }

  @Test
  void aFileThatMayChangeWithinTheSameTickIsAlwaysRead() throws IOException {
    StatusFile file = new StatusFile(directory, "web");
    Instant notPast = Instant.now().plus(Duration.ofDays(1));
    write("11-commit", notPast);
    assertThat(isInBackup(file)).isFalse();
    write("11-backup", notPast);
    assertThat(isInBackup(file)).isTrue();
  }
}
