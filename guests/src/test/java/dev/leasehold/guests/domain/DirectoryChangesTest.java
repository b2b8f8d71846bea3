// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DirectoryChangesTest {
  private static final Duration POLL = Duration.ofMillis(500);

  @TempDir Path parent;
  private Path directory;
  private DirectoryChanges changes;
  private long nanos;

  @BeforeEach
  void watchAMissingDirectory() {
    directory = parent.resolve("qemu");
    changes = new DirectoryChanges(directory, () -> nanos);
  }

  private int scansIn(Duration time) {
    int scans = 0;
    for (long poll = 0; poll < time.dividedBy(POLL); poll++) {
      scans += changes.isScanDue() ? 1 : 0;
      nanos += POLL.toNanos();
    }
    return scans;
  }

  private void settle() throws IOException {
    Files.setLastModifiedTime(Files.createDirectories(directory), FileTime.fromMillis(0));
    int _ = scansIn(Duration.ofSeconds(3));
    assertThat(changes.isScanDue()).isFalse();
  }

  @Test
  void anUnchangedDirectoryIsScannedEveryTenSeconds() throws IOException {
    settle();
    assertThat(scansIn(Duration.ofMinutes(1))).isEqualTo(6);
  }

  @Test
  void aNewDirectoryAndARenamedFileAreNoticedAtOnce() throws IOException {
    int _ = scansIn(Duration.ofSeconds(3));
    Path next = Files.createFile(Files.createDirectory(directory).resolve("web.xml.new"));
    assertThat(changes.isScanDue()).isTrue();

    settle();
    Files.move(next, directory.resolve("web.xml"));
    assertThat(changes.isScanDue()).isTrue();
  }

  @Test
  void aSecondChangeWithTheSameTimeIsFoundEvenIfTheNextPollIsLate() throws IOException {
    settle();
    Files.setLastModifiedTime(directory, FileTime.fromMillis(1));
    assertThat(changes.isScanDue()).isTrue();

    nanos += DirectoryChanges.SETTLING.multipliedBy(3).toNanos();

    assertThat(changes.isScanDue()).isTrue();
    assertThat(changes.isScanDue()).isFalse();
  }

  @Test
  void theCallerCanAskForAScan() throws IOException {
    settle();
    changes.assumeChange();
    assertThat(changes.isScanDue()).isTrue();
  }
}
