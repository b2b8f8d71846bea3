// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.console.Printable;
import dev.leasehold.report.ProblemText;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** One entry in the output of {@code leasehold check}, and in its JSON. */
record CheckLine(Label level, String topic, String words, Optional<String> remedy) {
  /** The first word of an entry. */
  enum Label {
    OK,
    NOTICE,
    WARNING,
    UNSAFE
  }

  /**
   * Returns the entries for the host's problems, and then those for the command's own probes. If
   * both have found a condition, only the probe is shown, because it is newer and has more detail.
   */
  static List<CheckLine> of(List<Problem> ofHost, List<CheckResult> probed, Set<Topic> accepted) {
    List<Problem> found = CheckResult.problems(probed);
    List<Problem> others =
        ofHost.stream()
            .filter(known -> found.stream().noneMatch(probe -> covers(probe, weighed(known))))
            .toList();
    List<CheckLine> lines = new ArrayList<>();
    for (ProblemText.Line line : ProblemText.lines(others)) {
      Problem problem = weighed(line.problem());
      String words =
          problem.kind() == ProblemKind.HOST_UNPROTECTED ? line.labelled() : line.sentence();
      lines.add(entry(problem, words, "", problem.isMuted(), accepted));
    }
    for (CheckResult result : probed) {
      lines.add(
          result instanceof Problem it
              ? entry(it, it.cause(), it.remedy(), isMuted(it, found, ofHost), accepted)
              : new CheckLine(Label.OK, result.topic().word(), result.cause(), Optional.empty()));
    }
    return lines;
  }

  /** Lowers a critical problem to a warning if it stops guests, but endangers no disk. */
  private static Problem weighed(Problem problem) {
    boolean endangersDisks =
        switch (problem.topic()) {
          case FAILOVER, OUTAGE, HOST_ID -> false;
          default ->
              problem.kind() != ProblemKind.JOIN_FAILED
                  && problem.kind() != ProblemKind.STORE_MISSING;
        };
    return problem.severity() == Severity.CRITICAL && !endangersDisks
        ? problem.withSeverity(Severity.WARNING)
        : problem;
  }

  /** Whether the first problem is about the same condition as the second, and at least as bad. */
  private static boolean covers(Problem first, Problem second) {
    return condition(first).equals(condition(second))
        && first.severity().compareTo(second.severity()) >= 0;
  }

  /** The daemon reports a store that is not shared under another kind if that exposes a guest. */
  private static Map.Entry<ProblemKind, String> condition(Problem problem) {
    return problem.kind() == ProblemKind.LEASES_HIDDEN
        ? Map.entry(ProblemKind.STORE_NOT_SHARED, problem.get(Field.STORE))
        : Map.entry(problem.kind(), problem.subject());
  }

  /** A probe without a subject sums up the others of its kind, and is muted if all of them are. */
  private static boolean isMuted(Problem probe, List<Problem> found, List<Problem> ofHost) {
    List<Problem> parts =
        found.stream().filter(it -> it.kind() == probe.kind() && !it.subject().isEmpty()).toList();
    return (probe.subject().isEmpty() && !parts.isEmpty() ? parts : List.of(probe))
        .stream()
            .allMatch(part -> ofHost.stream().anyMatch(it -> it.isMuted() && covers(it, part)));
  }

  /** No mute hides a danger to a disk: only {@code --accept} lowers that, and only to a warning. */
  private static CheckLine entry(
      Problem problem, String words, String remedy, boolean isMuted, Set<Topic> accepted) {
    String topic = problem.topic().word();
    Optional<String> advice = Optional.of(remedy).filter(text -> !text.isEmpty());
    return switch (problem.severity()) {
      case NOTICE -> new CheckLine(Label.NOTICE, topic, words, advice);
      case WARNING, UNKNOWN ->
          isMuted
              ? new CheckLine(Label.NOTICE, topic, words + " (muted)", advice)
              : new CheckLine(Label.WARNING, topic, words, advice);
      case CRITICAL ->
          accepted.contains(problem.topic())
              ? new CheckLine(Label.WARNING, topic, words + " (accepted)", advice)
              : new CheckLine(Label.UNSAFE, topic, words, advice);
    };
  }

  /** Returns the text for a terminal, in which the remedy has a line of its own. */
  String text() {
    String label = level == Label.UNSAFE ? level.name() : level.name().toLowerCase(Locale.ROOT);
    return "%-7s  %s: %s\n".formatted(label, topic, Printable.line(words))
        + remedy.map(it -> " ".repeat(10) + "-> " + Printable.line(it) + "\n").orElse("");
  }
}
