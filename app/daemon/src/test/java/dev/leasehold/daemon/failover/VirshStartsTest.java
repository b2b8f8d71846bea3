// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class VirshStartsTest {
  /** A virsh that refuses the snapshots whose files are not empty, with their text as the cause. */
  private static final String VIRSH =
      """
      v() {
        case $1 in
          snapshot-create) [ ! -s "$3" ] || { echo "error: $(cat "$3")" >&2; return 1; } ;;
          create) touch started ;;
        esac
      }
      """;

  @TempDir Path files;

  private void restart(List<String> snapshots) throws Exception {
    for (int i = 0; i < snapshots.size(); i++) {
      Files.writeString(files.resolve("snapshot-" + i), snapshots.get(i));
    }
    ProcessBuilder shell = new ProcessBuilder("/bin/sh", "-c", VIRSH + VirshStarts.RESTART);
    shell.environment().put("LEASEHOLD_FILES", files.toString());
    assertThat(shell.start().waitFor()).isZero();
    assertThat(files.resolve("started")).exists();
  }

  @Test
  void refusedSnapshotsAreReportedAndDoNotKeepTheGuestDown() throws Exception {
    restart(List.of("", "unknown disk vdb", "no parent"));
    assertThat(VirshStarts.refusedSnapshots(files, "web").orElseThrow())
        .contains("2 of the snapshots of guest web")
        .endsWith(": unknown disk vdb");
  }

  @Test
  void acceptedSnapshotsAreNotReported() throws Exception {
    restart(List.of("", ""));
    assertThat(VirshStarts.refusedSnapshots(files, "web")).isEmpty();
  }
}
