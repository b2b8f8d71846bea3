// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/**
 * Prints one line for the tests of a module, and writes the outcome of each test to a file, from
 * which {@code build/test-summary} makes the last lines of a build. Surefire's own reports do not
 * serve, because they count a class that is skipped as a whole as one test.
 *
 * <p>The file's first line identifies the build. Each further line has these fields, separated by
 * tabs: outcome, class, method, seconds, and the reason of a skip or failure. A line with the
 * outcome {@code class} has the time of a whole class. The method is empty there, and also where a
 * class has failed outside its tests, as in a {@code @BeforeAll}. JUnit finds this listener by its
 * service file. Thread-safe.
 */
public final class TestReport implements TestExecutionListener {
  private enum Outcome {
    PASSED,
    FAILED,
    SKIPPED,
    /** The line is not about a test, but has the time of a class. */
    CLASS
  }

  private record Line(Outcome outcome, String type, String method, double seconds, String reason) {
    String text() {
      String word = outcome.name().toLowerCase(Locale.ROOT);
      String why = reason.strip().lines().findFirst().orElse("").replace('\t', ' ');
      return String.format(Locale.ROOT, "%s\t%s\t%s\t%.1f\t%s", word, type, method, seconds, why);
    }
  }

  private final String module;
  private final Optional<Path> file;
  private final PrintStream out;
  private final long begin = System.nanoTime();
  private final Map<TestIdentifier, Long> started = new HashMap<>();
  private final List<Line> lines = new ArrayList<>();
  private Optional<TestPlan> plan = Optional.empty();

  /** Takes its settings from the system properties that the parent POM sets. */
  public TestReport() {
    // Surefire redirects System.out and System.err to files, but passes the descriptor on.
    this(
        System.getProperty("leasehold.module", "tests").replace("Leasehold: ", ""),
        Optional.ofNullable(System.getProperty("leasehold.results")).map(Path::of),
        new PrintStream(new FileOutputStream(FileDescriptor.err), true, StandardCharsets.UTF_8));
  }

  TestReport(String module, Optional<Path> file, PrintStream out) {
    this.module = module;
    this.file = file;
    this.out = out;
  }

  @Override
  public synchronized void testPlanExecutionStarted(TestPlan tests) {
    plan = Optional.of(tests);
  }

  @Override
  public synchronized void executionStarted(TestIdentifier test) {
    started.put(test, System.nanoTime());
  }

  @Override
  public synchronized void executionSkipped(TestIdentifier test, String reason) {
    skipAll(test, reason);
  }

  @Override
  public synchronized void executionFinished(TestIdentifier test, TestExecutionResult result) {
    String reason = result.getThrowable().map(Throwable::getMessage).orElse("");
    switch (result.getStatus()) {
      case FAILED -> add(Outcome.FAILED, test, reason);
      case ABORTED -> skipAll(test, reason);
      case SUCCESSFUL -> {
        if (test.isTest()) {
          add(Outcome.PASSED, test, "");
        }
      }
    }
    if (test.getSource().filter(ClassSource.class::isInstance).isPresent()) {
      add(Outcome.CLASS, test, "");
    }
  }

  /** Notes a test as skipped, or each test of a class. */
  private void skipAll(TestIdentifier test, String reason) {
    TestPlan tests = plan.orElseThrow();
    Stream.concat(Stream.of(test), tests.getDescendants(test).stream())
        .filter(each -> tests.getChildren(each).isEmpty())
        .forEach(each -> add(Outcome.SKIPPED, each, reason));
  }

  private void add(Outcome outcome, TestIdentifier test, String reason) {
    double seconds = secondsSince(started.getOrDefault(test, System.nanoTime()));
    lines.add(
        switch (test.getSource().orElse(null)) {
          case MethodSource it ->
              new Line(outcome, it.getClassName(), it.getMethodName(), seconds, reason);
          case ClassSource it -> new Line(outcome, it.getClassName(), "", seconds, reason);
          case null, default -> new Line(outcome, test.getDisplayName(), "", seconds, reason);
        });
  }

  private static double secondsSince(long nanos) {
    return (System.nanoTime() - nanos) / 1e9;
  }

  @Override
  public synchronized void testPlanExecutionFinished(TestPlan tests) {
    if (lines.isEmpty()) {
      return;
    }
    out.printf(
        Locale.ROOT,
        "%-16s %4d passed%s%s in %.0f s%n",
        module,
        count(Outcome.PASSED),
        count(Outcome.FAILED) == 0 ? "" : ", " + count(Outcome.FAILED) + " FAILED",
        count(Outcome.SKIPPED) == 0 ? "" : ", " + count(Outcome.SKIPPED) + " skipped",
        secondsSince(begin));
    file.ifPresent(this::write);
  }

  private long count(Outcome outcome) {
    return lines.stream().filter(line -> line.outcome() == outcome).count();
  }

  private void write(Path path) {
    String build = "build\t" + System.getProperty("leasehold.build", "");
    try {
      Files.write(path, Stream.concat(Stream.of(build), lines.stream().map(Line::text)).toList());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
