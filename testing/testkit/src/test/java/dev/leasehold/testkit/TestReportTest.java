// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** {@link TestReport} together with {@code build/test-summary}, which reads its files. */
class TestReportTest {
  @TempDir Path directory;
  private final ByteArrayOutputStream printed = new ByteArrayOutputStream();

  @Test
  void theSummaryCountsEachSkippedTestAndSaysWhatToInstall() throws Exception {
    Path results = run(Mixed.class, WithoutItsPrograms.class);

    assertThat(printed.toString(StandardCharsets.UTF_8))
        .matches("sample +1 passed, 4 skipped in .*\n");
    assertThat(summary(0, results.toString()))
        .contains(
            "Tests: 1 passed, 0 failed, 4 skipped\n",
            "2 need programs: apt-get install no-such-a no-such-b\n",
            "1 needs root",
            "1 needs Linux 99\n");
  }

  @Test
  void aFailureBeforeAllTestsOfAClassIsCounted() throws Exception {
    assertThat(summary(1, run(Broken.class).toString())).contains("0 passed, 1 failed");
  }

  @Test
  void aSkippedTestIsAFailureIfAllMustRunUnlessAnotherBuildHasRunIt() throws Exception {
    Path results = run(WithoutItsPrograms.class);
    assertThat(summary(1, "--all-must-run", results.toString()))
        .contains("WithoutItsPrograms.first", "WithoutItsPrograms.second");

    Path other = directory.resolve("other");
    Files.writeString(other, Files.readString(results).replace("skipped\t", "passed\t"));
    assertThat(summary(0, "--all-must-run", results.toString(), other.toString()))
        .isEqualTo("Tests: 2 passed, 0 failed, 0 skipped\n");
  }

  @Test
  void theResultsOfAnEarlierBuildAreLeftOut() throws Exception {
    assertThat(summary(0, "--build", "another", run(Broken.class).toString())).isEmpty();
  }

  @Test
  void junitFindsTheListenerByItself() {
    assertThat(ServiceLoader.load(TestExecutionListener.class))
        .hasAtLeastOneElementOfType(TestReport.class);
  }

  private Path run(Class<?>... tests) {
    Path results = directory.resolve("results");
    var out = new PrintStream(printed, true, StandardCharsets.UTF_8);
    var quiet = LauncherConfig.builder().enableTestExecutionListenerAutoRegistration(false).build();
    var request = LauncherDiscoveryRequestBuilder.request();
    Stream.of(tests).forEach(type -> request.selectors(selectClass(type)));
    LauncherFactory.create(quiet)
        .execute(request.build(), new TestReport("sample", Optional.of(results), out));
    return results;
  }

  private static String summary(int exitCode, String... arguments) throws Exception {
    List<String> line = new ArrayList<>();
    line.addAll(List.of("sh", System.getProperty("leasehold.root") + "/build/test-summary"));
    line.addAll(List.of(arguments));
    Process process = new ProcessBuilder(line).redirectErrorStream(true).start();
    String text = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(text).isEqualTo(exitCode);
    return text;
  }

  // The build does not run the following classes, because their names do not end in Test.

  static final class Mixed {
    @Test
    void passes() {}

    @Test
    void aborted() {
      Assumptions.abort("needs Linux 99");
    }

    @Test
    @Disabled("needs root")
    void disabled() {}
  }

  static final class WithoutItsPrograms {
    @BeforeAll
    static void needsPrograms() {
      Needs.programs("no-such-b", "sh", "no-such-a");
    }

    @Test
    void first() {}

    @Test
    void second() {}
  }

  static final class Broken {
    @BeforeAll
    static void fails() {
      throw new IllegalStateException("the lab did not come up");
    }

    @Test
    void neverRuns() {}
  }
}
