// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.ImageProbe;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ImageAlarmsTest {
  @TempDir Path dir;

  private static long inodeOf(Path file) throws Exception {
    return (Long) Files.getAttribute(file, "unix:ino");
  }

  @Test
  void aNewDaemonKeepsTheAlarmOfAReplacedImageUntilTheImageIsBack() throws Exception {
    int pid = (int) ProcessHandle.current().pid();
    Path file = Files.createFile(dir.resolve("web1.img"));
    ImageAlarms.Image image = new ImageAlarms.Image("web1", pid, file.toString());
    try (InputStream _ = Files.newInputStream(file)) {
      Path original = Files.move(file, dir.resolve("original"));
      Files.createFile(file);
      assertThat(new ImageAlarms(dir, _ -> false).isRemoved(image, inodeOf(file))).isFalse();

      ImageAlarms next = new ImageAlarms(dir, it -> it.subject().equals("web1"));
      assertThat(next.isRemoved(image, inodeOf(file))).isTrue();
      Files.delete(file);
      assertThat(next.isRemoved(image, ImageProbe.MISSING)).isTrue();
      Files.move(original, file);
      assertThat(next.isRemoved(image, inodeOf(file))).isFalse();
    }
  }
}
