// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.verdict.HostStanding;
import dev.leasehold.testkit.Fuzzer;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The files that one daemon leaves for the next, apart from the journal. */
class BooksFuzzTest {
  private static final int ROUNDS = 400;

  @TempDir private Path directory;

  private Path write(String name, byte[] content) throws IOException {
    Files.deleteIfExists(directory.resolve(name));
    return Files.write(directory.resolve(name), content);
  }

  @Test
  void events() throws IOException {
    DaemonEvent sample =
        new DaemonEvent(Instant.EPOCH, EventName.HOST_DEAD, "LS", Map.of("host_id", 2), "dead");
    byte[] line = (sample.at() + " " + sample.line() + "\n").getBytes(StandardCharsets.UTF_8);
    assertThat(EventFile.read(write("events", line))).hasSize(1);
    Fuzzer.bytes(
        "events",
        ROUNDS,
        line,
        input -> {
          for (DaemonEvent event : EventFile.read(write("events", input))) {
            var _ = List.of(event.about(), Json.line(event.json()), ClockTime.withDate(event.at()));
          }
        });
  }

  private List<LossReport> lossesIn(byte[] file) throws IOException {
    return LossFile.of(JournalFile.recordsIn(write(LossFile.FILE, file).resolveSibling(".")));
  }

  @Test
  void losses() throws IOException {
    Fields holder =
        new Fields()
            .put("pid", 1)
            .put("start_ticks", 1)
            .put("name", "web")
            .put("guest", true)
            .put("ended", 1);
    Fields loss =
        new Fields()
            .put("lockspace", "LS")
            .put("path", "/ls")
            .put("at", 1)
            .put("why", "gone")
            .put("host_id", 1)
            .putItems("holder", List.of(holder));
    byte[] sample =
        new RecordKind("losses", 1).encode(new Fields().putItems("loss", List.of(loss)));
    assertThat(lossesIn(sample)).hasSize(1);
    Fuzzer.record(
        "losses",
        ROUNDS,
        sample,
        input -> {
          for (LossReport read : lossesIn(input)) {
            var _ = ClockTime.withDate(read.at().plus(HostStanding.RECENT_PERIOD));
          }
        });
  }
}
