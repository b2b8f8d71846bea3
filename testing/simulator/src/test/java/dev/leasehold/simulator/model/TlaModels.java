// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Has TLC check the models of docs/tla (docs/internals/tla.md): no error in them as they are, and
 * every variant that leaves out what safety rests on is found to break it. Run by name only, since
 * only a change of the models can change the result: {@link TlaModelsTest} notices that.
 */
class TlaModels {

  private static final long MINUTES = 30;

  @TempDir Path work;

  @ParameterizedTest
  @CsvSource({"DeltaLease", "PaxosLease", "StorageOutage", "SplitStorage", "IoFence"})
  void hasNoError(String model) throws Exception {
    assertThat(check(model, List.of()))
        .contains("Model checking completed. No error has been found.")
        .containsPattern("[0-9]{5,} distinct states found, 0 states left on queue");
  }

  @ParameterizedTest(name = "{0} with {1}: {2}")
  @CsvSource({
    // taken over without waiting for the watchdog; hosts with one io timeout show it soonest
    "DeltaLease, Wait = 0; SlowFail = 4; SlowDelay = 3; SlowIo = 1, OneUser",
    "DeltaLease, ReadBack = FALSE, OneUser", // the second read of a join left out
    "DeltaLease, Again = FALSE, OneUser", // a join counts although its write was slow
    "PaxosLease, SecondRead = FALSE, OneHolder", // the second read of a ballot left out
    "PaxosLease, Adopt = FALSE, OneHolder", // accepted values not adopted
    "PaxosLease, Settle = FALSE, OneHolder", // a write sent while another one is in flight
  })
  void losesItsSafetyWithout(String model, String constants, String invariant) throws Exception {
    assertThat(check(model, List.of(constants.split("; ", -1))))
        .contains("Error: Invariant " + invariant + " is violated.");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "assume promise",
        "claim counts long",
        "claim is no renewal",
        "confirm sharer",
        "count from the begin",
        "drop when confirmed",
        "keep promise",
        "limit",
        "margin",
        "measure from question",
        "nonce",
        "note farewell",
        "note first",
        "only witnesses",
        "renewal ends farewell",
        "renewal voids answer",
        "steps",
        "stranger doubts",
        "two renewals",
        "watchdog"
      })
  void anOutageHasTwoHoldersWithout(String rule) throws Exception {
    assertThat(check("StorageOutage", List.of("Without = \"" + rule + "\""), "INVARIANT Spared"))
        .contains("Error: Invariant OneHolder is violated.");
  }

  @ParameterizedTest
  @ValueSource(strings = {"fence respects announcement", "fence respects promise"})
  void aHostIsFencedInAnOutageWithout(String rule) throws Exception {
    assertThat(check("StorageOutage", List.of("Without = \"" + rule + "\"")))
        .contains("Error: Invariant Spared is violated.");
  }

  @ParameterizedTest(name = "{0}: {1}")
  @CsvSource({
    "confirm when written, NoFalseAlarm",
    "read afterwards, NoFalseAlarm",
    "check first, NoTakeover",
    "outlast silence, NoTakeover",
    "outlast a restart, NoTakeover",
    "grant nothing, NoGrant",
  })
  void splitStorageGoesWrongWithout(String rule, String invariant) throws Exception {
    assertThat(check("SplitStorage", List.of("Without = \"" + rule + "\"")))
        .contains("Error: Invariant " + invariant + " is violated.");
  }

  @ParameterizedTest(name = "{0}: {1}")
  @CsvSource({
    "a fenced witness only vouches, NoLateWrite",
    "a promise is not enough, NoLateWrite",
    "a witness sees each override, NoLateWrite",
    "confirm the pause, RunsOnce",
    "confirm the queues, NoLateWrite",
    "confirm the rule, NoLateWrite",
    "cover the deadline, NoLateWrite",
    "dead for good, NoLateWrite",
    "keep until the reset, NoLateWrite",
    "limit, NoLateWrite",
    "outlast a reload, NoLateWrite",
    "remember the death, NoLateWrite",
    "same generation, NoLateWrite",
    "two renewals, NoLateWrite",
  })
  void anIoFenceGoesWrongWithout(String rule, String invariant) throws Exception {
    assertThat(check("IoFence", List.of("Without = \"" + rule + "\"")))
        .contains("Error: Invariant " + invariant + " is violated.");
  }

  @Test
  void aHandoverHasNoError() throws Exception {
    hasNoError("Handover");
  }

  @ParameterizedTest(name = "{0}: {1}")
  @CsvSource({
    "a dblock is a trace, NoSilentLoss",
    "a mark is no stop, NoSilentLoss",
    "an offer is released, ExclusiveIsAlone",
    "await the note, NoGap",
    "await the offer, ExclusiveIsAlone",
    "check after the mark, ExclusiveIsAlone",
    "convert back, OneWriter",
    "keep the migration lease, OneWriter",
    "no answer is not no, NoSilentLoss",
    "one destination, OneWriter",
    "retract after a restart, ExclusiveIsAlone",
    "share late, OneWriter",
  })
  void aHandoverGoesWrongWithout(String rule, String invariant) throws Exception {
    assertThat(check("Handover", List.of("Without = \"" + rule + "\"")))
        .contains("Error: Invariant " + invariant + " is violated.");
  }

  @Test
  void guestRecordsHaveNoError() throws Exception {
    hasNoError("GuestRecords");
  }

  @ParameterizedTest(name = "{0}: {1}")
  @CsvSource({
    "a run keeps its epoch, StopStands",
    "a stop leaps, StopStands",
    "amend in the epoch, NoEarlierRun",
    "merge firmware, FirmwareStands",
    "new id, NewestStays",
    "new id, OneWriter",
    "own files, NoEarlierRun", // All hosts write one file, and the last write wins.
    "precedence, EndStands",
    "rank, NoEarlierRun",
    "read after the check, NoEarlierRun",
    "read before the check, NoEarlierRun",
    "remove afterwards, NewestStays",
    "remove only lower epochs, NewestStays",
  })
  void guestRecordsGoWrongWithout(String rule, String invariant) throws Exception {
    String[] others =
        Stream.of(
                "NoEarlierRun",
                "StopStands",
                "EndStands",
                "FirmwareStands",
                "NewestStays",
                "OneWriter")
            .filter(it -> !it.equals(invariant))
            .map(it -> "INVARIANT " + it)
            .toArray(String[]::new);
    assertThat(check("GuestRecords", List.of("Without = \"" + rule + "\""), others))
        .contains("Error: Invariant " + invariant + " is violated.");
  }

  @Test
  void guestRecordsWithstandTheSharesWriter() throws Exception {
    assertThat(check("GuestRecords", List.of("Writes = 2", "Attacks = 2")))
        .contains("Model checking completed. No error has been found.");
  }

  @ParameterizedTest(name = "{0}: {1}")
  @CsvSource({
    "mark, Heals",
    "obey marks, Heals",
    "remember, NoReplay",
    "remove damaged files, Heals",
  })
  void guestRecordsYieldToTheSharesWriterWithout(String rule, String invariant) throws Exception {
    List<String> constants = List.of("Writes = 2", "Attacks = 2", "Without = \"" + rule + "\"");
    assertThat(check("GuestRecords", constants))
        .contains("Error: Invariant " + invariant + " is violated.");
  }

  /**
   * @param leftOut lines of the model's configuration
   */
  private String check(String model, List<String> constants, String... leftOut) throws Exception {
    Path models = Path.of(System.getProperty("leasehold.root")).resolve("docs/tla");
    Files.copy(models.resolve(model + ".tla"), work.resolve(model + ".tla"));
    Files.write(
        work.resolve(model + ".cfg"),
        changed(Files.readAllLines(models.resolve(model + ".cfg")), constants).stream()
            .filter(line -> !List.of(leftOut).contains(line))
            .toList());
    Path said = work.resolve("said");
    Process tlc =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+UseSerialGC",
                "-Xmx1g",
                "-Djava.io.tmpdir=" + work,
                "-cp",
                System.getProperty("java.class.path"),
                "tlc2.TLC",
                "-workers",
                "1",
                "-metadir",
                work.resolve("states").toString(),
                model)
            .directory(work.toFile())
            .redirectErrorStream(true)
            .redirectOutput(said.toFile())
            .start();
    try {
      assertThat(tlc.waitFor(MINUTES, TimeUnit.MINUTES)).as("TLC ends").isTrue();
    } finally {
      tlc.destroyForcibly().waitFor();
    }
    return Files.readString(said, StandardCharsets.UTF_8);
  }

  private static List<String> changed(List<String> lines, List<String> constants)
      throws IOException {
    List<String> changed = new ArrayList<>(lines);
    for (String constant : constants) {
      String start = "  " + constant.substring(0, constant.indexOf('=') + 1);
      if (lines.stream().noneMatch(line -> line.startsWith(start))) {
        throw new IOException("no constant " + constant);
      }
      changed.replaceAll(line -> line.startsWith(start) ? "  " + constant : line);
    }
    return changed;
  }
}
