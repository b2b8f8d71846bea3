// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests run side by side, so the lab of one test must not kill a process of another test. */
class DebianLabTest {
  @Test
  void endingAHostThatIsDownSparesTheProcessThatHasItsIdNow(@TempDir Path lab) throws Exception {
    Process stranger = new ProcessBuilder("cat").start();
    try {
      Path host = Files.createDirectory(lab.resolve("kvm1"));
      Files.createFile(host.resolve("console"));
      Files.writeString(host.resolve("pid"), stranger.pid() + "\n");
      Tool.ok("env", "LAB=" + lab, Tool.SOURCES + "/testing/lab/debian.sh", "end", "kvm1");
      stranger.getOutputStream().close();
      assertThat(stranger.waitFor()).isZero();
    } finally {
      stranger.destroyForcibly();
    }
  }
}
