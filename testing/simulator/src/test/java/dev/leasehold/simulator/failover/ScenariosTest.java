// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.rules.GuestReason;
import dev.leasehold.ha.rules.GuestState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/**
 * Plays the files in {@code testing/simulator/scenarios}. With {@code
 * -Dleasehold.scenarios.rewrite} it writes what the hosts have logged into each file, for a review
 * by {@code git diff}.
 */
class ScenariosTest {
  private static final Path DIRECTORY =
      Path.of(System.getProperty("leasehold.scenarios", "scenarios"));
  private static final Path MANUAL = DIRECTORY.resolve("../../../docs/guide/high-availability.md");
  private static final Path DIAGRAM = DIRECTORY.resolve("../../../docs/internals/overview.md");
  private static final Pattern ARROW = Pattern.compile(" +(\\w+) --> (\\w+)(:.*)?");
  private static final Pattern LEFT_OUT =
      Pattern.compile(".* -> (running|stopped|deleted|active|unknown)|(unknown|active) -> .*");
  private static final Map<Path, Scenario.Result> PLAYED = new TreeMap<>();

  private static synchronized Map<Path, Scenario.Result> played() throws IOException {
    if (PLAYED.isEmpty()) {
      try (Stream<Path> files = Files.walk(DIRECTORY)) {
        for (Path file : files.filter(it -> it.toString().endsWith(".txt")).toList()) {
          PLAYED.put(file, play(file));
        }
      }
    }
    return PLAYED;
  }

  private static Scenario.Result play(Path file) throws IOException {
    try {
      Scenario.Result result = Scenario.play(Files.readString(file));
      if (Boolean.getBoolean("leasehold.scenarios.rewrite")) {
        Files.writeString(file, result.text());
      }
      return result;
    } catch (RuntimeException e) {
      return new Scenario.Result(
          "", Optional.of("the file cannot be played: " + e), Map.of(), Set.of(), Set.of());
    }
  }

  @TestFactory
  Stream<DynamicTest> theHostsLogWhatEachFileExpects() throws IOException {
    return played().entrySet().stream()
        .map(it ->
            DynamicTest.dynamicTest(
                DIRECTORY.relativize(it.getKey()).toString(),
                () -> {
                  assertThat(it.getValue().violation()).as("%s", it.getKey()).isEmpty();
                  assertThat(it.getKey()).hasContent(it.getValue().text());
                  assertThat(
                          it.getValue().knownFailures().keySet().stream().map(KnownFailure::mark))
                      .as(
                          "%s must be marked with its known failures: %s",
                          it.getKey(), it.getValue().knownFailures())
                      .containsExactlyInAnyOrderElementsOf(marksIn(it.getValue().text()));
                }));
  }

  private static List<String> marksIn(String scenario) {
    return scenario.lines().filter(it -> it.startsWith("known-failure")).toList();
  }

  @Test
  void someScenarioShowsEachKnownFailure() throws IOException {
    assertThat(
            played().values().stream()
                .flatMap(it -> it.knownFailures().keySet().stream())
                .distinct())
        .as("the seeds tolerate these failures; delete those that are fixed")
        .contains(KnownFailure.values());
  }

  @Test
  void someScenarioReachesEachReason() throws IOException {
    assertThat(played().values().stream().flatMap(it -> it.reasons().stream()).distinct())
        .contains(GuestReason.values());
  }

  /** The diagram may leave out the ways into the states that a guest can enter from any other. */
  @Test
  void theDiagramInTheManualHasTheTransitionsThatTheControllersMake() throws IOException {
    List<String> made =
        played().values().stream().flatMap(it -> it.transitions().stream()).distinct().toList();
    List<String> drawn =
        Files.readAllLines(DIAGRAM).stream()
            .map(ARROW::matcher)
            .filter(Matcher::matches)
            .map(it -> (it.group(1) + " -> " + it.group(2)).replace('_', ' '))
            .toList();

    assertThat(made).containsAll(drawn);
    assertThat(drawn)
        .containsAll(made.stream().filter(it -> !LEFT_OUT.matcher(it).matches()).toList());
    for (GuestState state : GuestState.values()) {
      assertThat(made)
          .as("a transition to the state %s", state)
          .anyMatch(it -> it.endsWith("-> " + state.displayName()));
      assertThat(MANUAL)
          .content()
          .containsPattern("\\n\\| [a-z, ]*" + state.displayName() + "[a-z, ]* \\|");
    }
  }
}
