// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A directory stands in for that of a QEMU in /proc, or that of a device in /sys. */
class WaitingWritesTest {
  private static final boolean IS_X86 = "amd64".equals(System.getProperty("os.arch"));
  private static final String PWRITE = (IS_X86 ? "18" : "68") + " 0xb 0x7f00 0x1000 0x0";
  private static final String PREAD = (IS_X86 ? "17" : "67") + " 0xb 0x7f00 0x1000 0x0";

  @TempDir Path dir;

  private void thread(int id, String call, int sleeps) throws IOException {
    Path thread = Files.createDirectories(dir.resolve("task/" + id));
    Files.writeString(thread.resolve("syscall"), call + "\n");
    Files.writeString(thread.resolve("status"), "voluntary_ctxt_switches:\t" + sleeps + "\n");
  }

  private WaitingWrites process() throws IOException {
    Files.createSymbolicLink(
        Files.createDirectory(dir.resolve("fd")).resolve("11"), Path.of("/srv/web1"));
    Files.writeString(dir.resolve("syscall"), "running\n");
    return new WaitingWrites(dir);
  }

  @Test
  void theMarkOfAWriteLastsUntilItsThreadWakes() throws IOException {
    WaitingWrites writes = process();
    thread(1, "running", 1);
    thread(2, PREAD, 1);
    thread(3, "-1 0x7ffc 0x7f00", 1);
    assertThat(writes.byFile()).isEmpty();

    thread(4, PWRITE, 1);
    Map<String, Set<String>> first = writes.byFile();
    assertThat(first).containsOnlyKeys("/srv/web1").isEqualTo(writes.byFile());
    thread(4, PWRITE, 2);
    assertThat(writes.byFile()).containsOnlyKeys("/srv/web1").isNotEqualTo(first);
  }

  @Test
  void aProcessThatWasRefusedOnceIsNotExaminedAgain() throws IOException {
    WaitingWrites writes = process();
    thread(4, PWRITE, 1);
    Files.delete(dir.resolve("syscall"));
    assertThat(writes.byFile()).isEmpty();
    Files.writeString(dir.resolve("syscall"), "running\n");
    assertThat(writes.byFile()).isEmpty();
  }

  private Set<String> device(int writesInFlight, int reads, int writes) throws IOException {
    Files.writeString(dir.resolve("inflight"), "       1        " + writesInFlight + "\n");
    Files.writeString(
        dir.resolve("stat"), "   " + reads + " 0 8 1   " + writes + " 0 8 1 2 9 9 0 0 0 0 0 0\n");
    return WaitingWrites.ofDevice(dir);
  }

  @Test
  void theMarkOfADeviceLastsUntilItCompletesAWrite() throws IOException {
    assertThat(device(0, 5, 7)).isEmpty();
    assertThat(device(1, 5, 0)).isEmpty();
    assertThat(device(1, 5, 7)).hasSize(1).isEqualTo(device(2, 6, 7)).isNotEqualTo(device(1, 5, 8));
  }
}
