// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.status.Headline;
import java.time.Instant;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** The problems as {@code status} prints them below its first line. */
final class ProblemLines {
  /** More problems of one kind would push the other kinds off the screen. */
  private static final int MAX_OF_A_KIND = 10;

  private ProblemLines() {}

  /** Returns two lines for each problem: its severity, kind and beginning, and its sentence. */
  static String of(List<Problem> problems, Headline headline, boolean all, Instant now) {
    StringBuilder text = new StringBuilder();
    Map<ProblemKind, Integer> counts = new EnumMap<>(ProblemKind.class);
    int leftOut = 0;
    for (ProblemText.Line line : Headline.ordered(problems)) {
      if (!all && counts.merge(line.problem().kind(), 1, Integer::sum) > MAX_OF_A_KIND) {
        leftOut++;
      } else {
        String sentence = line.problem().isDanger() ? line.labelled() : line.sentence();
        boolean isQuoted = text.isEmpty() && headline.quotesProblem();
        text.append(heading(line.problem(), now))
            .append(isQuoted ? ": see the first line" : "\n    " + sentence)
            .append('\n');
      }
    }
    return text + (leftOut == 0 ? "" : "further problems: " + leftOut + "; --all lists them\n");
  }

  private static String heading(Problem problem, Instant now) {
    String severity = problem.severity().name();
    return "%-8s  %s%s%s"
        .formatted(
            problem.needsAttention() ? severity : severity.toLowerCase(Locale.ROOT),
            problem.kind().text(),
            problem.time(Field.SINCE).map(at -> " since " + ClockTime.of(at, now)).orElse(""),
            problem.time(Field.MUTED).map(at -> ", muted at " + ClockTime.of(at, now)).orElse(""));
  }
}
