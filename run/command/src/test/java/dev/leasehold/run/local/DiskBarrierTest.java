// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A named pipe that nobody writes to stands for a disk whose storage hangs. */
class DiskBarrierTest {
  private static final Duration LONG = Duration.ofMinutes(5);

  @TempDir private Path directory;

  @Test
  void isPassedWhereTheStorageAnswers() throws Exception {
    Path disk = Files.writeString(directory.resolve("disk"), "data");
    String missing = directory.resolve("missing").toString();
    assertThat(new DiskBarrier(List.of(disk.toString(), missing)).passedWithin(LONG)).isTrue();
  }

  @Test
  void isNotPassedWhileItHangs() throws Exception {
    Path disk = directory.resolve("disk");
    assertThat(new ProcessBuilder("mkfifo", disk.toString()).start().waitFor()).isZero();
    DiskBarrier barrier = new DiskBarrier(List.of(disk.toString()));
    assertThat(barrier.passedWithin(Duration.ofMillis(100))).isFalse();
    try (OutputStream _ = Files.newOutputStream(disk)) {
      // The storage answers: with an error, since a pipe has no sync. It is not opened again.
      Files.delete(disk);
    }
    assertThat(barrier.passedWithin(LONG)).isTrue();
  }
}
