// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.lease.Timing;
import dev.leasehold.testkit.Fuzzer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WatchdogNoteTest {
  @TempDir Path directory;

  @Test
  void aDamagedNoteGivesNoTimeoutThatTheEngineWouldRefuse() throws IOException {
    WatchdogPorts ports =
        new WatchdogPorts(
            null, null, null, null, JournalFile.recordsIn(directory), null, null, _ -> {});
    Path file = directory.resolve("leasehold.watchdog");
    WatchdogNote note = new WatchdogNote(15, 60, Optional.of("/dev/watchdog1"));
    note.write(ports);
    assertThat(WatchdogNote.read(ports)).hasValue(note);
    Fuzzer.record(
        "watchdog note",
        500,
        Files.readAllBytes(file),
        input -> {
          Files.write(file, input);
          var _ =
              WatchdogNote.read(ports).map(it -> new Timing(10, it.fireTimeout()).deadFrom(0, 0));
        });
  }
}
