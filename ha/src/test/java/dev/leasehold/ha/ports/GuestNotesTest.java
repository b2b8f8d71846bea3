// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.SampleRecords;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class GuestNotesTest {
  private static final UUID WEB = SampleRecords.uuid("web");
  private static final GuestNote LASTING =
      GuestNote.NONE
          .withEnding(
              Optional.of(
                  new GuestNote.Ending(
                      "wéb =1\n",
                      new RunId(42, 7),
                      GuestNote.Cause.CRASHED,
                      Optional.of(List.of("/a b", "/c")),
                      Optional.of(SampleRecords.THEN))))
          .withOutage(Optional.of(new GuestNote.Outage(SampleRecords.of("web"), "/a b\n/base")));
  private static final GuestNote UNTIL_BOOT = withPartsUntilBoot(GuestNote.NONE);
  private static final GuestNote FULL = withPartsUntilBoot(LASTING);

  @TempDir Path host;

  private static GuestNote withPartsUntilBoot(GuestNote note) {
    return note.withRestart(Optional.of(SampleRecords.of("wéb =1\n")))
        .withAutostart(Optional.of(new GuestNote.Autostart("web", true, false)))
        .withCopy(Optional.of(43));
  }

  @BeforeEach
  void writeANoteWithAllParts() throws IOException {
    SampleNotes.below(host).write(WEB, GuestNote.NONE, FULL);
  }

  @Test
  void theNextDaemonReadsEveryPart() throws IOException {
    Files.createFile(host.resolve("run/autostarts-listed"));

    assertThat(SampleNotes.readBelow(host)).isEqualTo(Map.of(WEB, FULL));
  }

  @Test
  void onlyTheLastingPartsOutlastABoot() throws IOException {
    Files.delete(host.resolve("run/" + WEB));

    assertThat(SampleNotes.readBelow(host)).isEqualTo(Map.of(WEB, LASTING));
  }

  @Test
  void aProcessWithoutDisksDiffersFromOneWhoseDisksAreUnknown() throws IOException {
    GuestNote stored = FULL;
    for (Optional<List<String>> disks :
        List.of(Optional.of(List.<String>of()), Optional.<List<String>>empty())) {
      GuestNote next =
          GuestNote.NONE.withEnding(
              Optional.of(
                  new GuestNote.Ending(
                      "web", new RunId(42, 7), GuestNote.Cause.OPEN, disks, Optional.empty())));
      SampleNotes.below(host).write(WEB, stored, next);
      assertThat(SampleNotes.readBelow(host)).isEqualTo(Map.of(WEB, next));
      stored = next;
    }
  }

  @Test
  void anEmptyNoteLeavesNoFile() throws IOException {
    SampleNotes.below(host).write(WEB, FULL, GuestNote.NONE);

    assertThat(host.resolve("notes")).isEmptyDirectory();
    assertThat(host.resolve("run")).isEmptyDirectory();
  }

  @Test
  void aDamagedFileIsReportedAndTheOtherFileStillCounts() throws IOException {
    Path file = host.resolve("notes/" + WEB);
    Files.writeString(file, Files.readString(file).replace("pid=42", "pid=24"));
    List<String> warnings = new ArrayList<>();

    assertThat(SampleNotes.below(host).readAll(warnings::add)).isEqualTo(Map.of(WEB, UNTIL_BOOT));
    assertThat(warnings).singleElement().asString().contains(file + " is ignored");
  }
}
