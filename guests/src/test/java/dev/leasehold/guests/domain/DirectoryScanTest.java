// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** When a directory is scanned again. The result of each scan is its number. */
class DirectoryScanTest {
  @TempDir Path directory;
  private int scans;

  private DirectoryScan<Integer> scanOf(Path path) {
    return new DirectoryScan<>(path, () -> ++scans);
  }

  private void modifiedAt(Instant time) throws IOException {
    Files.setLastModifiedTime(directory, FileTime.from(time));
  }

  @Test
  void aDirectoryIsScannedAgainOnlyAfterAChange() throws IOException {
    modifiedAt(Instant.now().minusSeconds(60));
    DirectoryScan<Integer> scan = scanOf(directory);
    assertThat(scan.current()).isEqualTo(1);
    assertThat(scan.current()).isEqualTo(1);

    modifiedAt(Instant.now().minusSeconds(30));
    assertThat(scan.current()).isEqualTo(2);
    assertThat(scan.current()).isEqualTo(2);

    Files.createFile(directory.resolve("web.xml"));
    assertThat(scan.current()).isEqualTo(3);
  }

  /** A further change could get the same modification time. */
  @Test
  void aDirectoryIsScannedEachTimeUntilItsModificationTimeHasPassed() throws IOException {
    modifiedAt(Instant.now().plusSeconds(600));
    DirectoryScan<Integer> scan = scanOf(directory);
    assertThat(scan.current()).isEqualTo(1);
    assertThat(scan.current()).isEqualTo(2);
  }

  @Test
  void aDirectoryThatWasRemovedIsScannedAgain() throws IOException {
    modifiedAt(Instant.now().minusSeconds(60));
    DirectoryScan<Integer> scan = scanOf(directory);
    assertThat(scan.current()).isEqualTo(1);
    Files.delete(directory);
    assertThat(scan.current()).isEqualTo(2);
  }
}
