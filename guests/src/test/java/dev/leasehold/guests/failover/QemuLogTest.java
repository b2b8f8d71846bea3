// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class QemuLogTest {
  private static final String START =
      "2026-12-27 13:00:01.417+0000: starting up libvirt version: 9.0.0, package: 9.0.0-4\n";
  private static final String END = "2026-12-27 13:00:09.003+0000: shutting down, reason=";

  @TempDir Path directory;

  private boolean hasCrashed(String log) throws IOException {
    return QemuLog.hasCrashed(Files.writeString(directory.resolve("web.log"), log));
  }

  @Test
  void onlyTheEndOfTheLastProcessCounts() throws IOException {
    assertThat(hasCrashed(START + "noise\n".repeat(9000) + END + "crashed\n")).isTrue();
    assertThat(hasCrashed(START + END + "crashed\n" + START)).isFalse();
    assertThat(hasCrashed(START + END + "crashed\n" + START + END + "destroyed\n")).isFalse();
    assertThat(hasCrashed(START + END + "shutdown\n")).isFalse();
  }

  @Test
  void aMissingLogShowsNoCrash() {
    assertThat(QemuLog.hasCrashed(directory.resolve("none.log"))).isFalse();
  }
}
