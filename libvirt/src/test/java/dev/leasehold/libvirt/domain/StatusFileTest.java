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
  void aVolumeKeepsItsPathForAsLongAsTheProcessLives() throws IOException {
    Path guests = Files.createDirectory(directory.resolve("qemu"));
    Path pool = Files.createDirectory(directory.resolve("storage")).resolve("p.xml");
    Files.writeString(pool, "<pool type='dir'><target><path>/srv</path></target></pool>");
    String status =
        "<domstatus state='%s' pid='%d'><domain><uuid>0-0-0-0-1</uuid><devices><disk type='volume'>"
            + "<source pool='p' volume='a' index='1'/></disk></devices></domain></domstatus>";
    StatusFile file = new StatusFile(guests, "web");
    Files.writeString(guests.resolve("web.xml"), status.formatted("running", 7));
    assertThat(file.read().orElseThrow().domain().disks()).hasSize(1);

    Files.delete(pool);
    Files.writeString(guests.resolve("web.xml"), status.formatted("paused", 7));
    assertThat(file.read().orElseThrow().domain().disks())
        .extracting(DomainDisk::path)
        .containsExactly("/srv/a");

    Files.writeString(guests.resolve("web.xml"), status.formatted("paused", 8));
    assertThat(file.read().orElseThrow().domain().unresolvedVolumes()).containsExactly("p/a");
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
