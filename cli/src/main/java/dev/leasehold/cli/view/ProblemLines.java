// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.status.Headline;
import dev.leasehold.report.status.Incident;
import dev.leasehold.report.status.Incidents;
import java.time.Instant;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** The incidents as {@code status} prints them below its first line. */
final class ProblemLines {
  /** More problems of one kind would push the other kinds off the screen. */
  private static final int MAX_OF_A_KIND = 10;

  private final StringBuilder text = new StringBuilder();
  private final Map<ProblemKind, Integer> counts = new EnumMap<>(ProblemKind.class);
  private final Headline headline;
  private final boolean all;
  private final Instant now;
  private int leftOut;

  private ProblemLines(Headline headline, boolean all, Instant now) {
    this.headline = headline;
    this.all = all;
    this.now = now;
  }

  /** Returns a paragraph for each incident, with its consequences below its cause. */
  static String of(List<Incident> incidents, Headline headline, boolean all, Instant now) {
    ProblemLines lines = new ProblemLines(headline, all, now);
    incidents.forEach(lines::add);
    return lines.text
        + (lines.leftOut == 0 ? "" : "further problems: " + lines.leftOut + "; --all lists them\n");
  }

  private void add(Incident incident) {
    if (incident.ended().isPresent()) {
      text.append(
          "over      from %s to %s\n    %s\n"
              .formatted(
                  ClockTime.of(incident.since().orElseThrow(), now),
                  ClockTime.of(incident.ended().get(), now),
                  incident.summary()));
      return;
    }
    List<ProblemText.Line> lines = ProblemText.lines(incident.problems());
    ProblemText.Line cause = lines.getFirst();
    if (!admit(cause)) {
      leftOut += lines.size() - 1;
      return;
    }
    text.append(heading(incident, cause.problem()));
    if (Incidents.hostOf(incident.id()).isPresent()) {
      if (!headline.line().contains(incident.summary())) {
        text.append("\n    ").append(incident.summary());
      }
      text.append("\n    what to do: ").append(incident.action().orElse("nothing at present"));
      text.append("\n    - ").append(ProblemText.oneLine(ProblemText.message(cause.problem())));
    } else {
      text.append(
          headline.line().contains(cause.sentence())
              ? ": see the first line"
              : "\n    " + sentence(cause));
    }
    lines.stream()
        .skip(1)
        .filter(this::admit)
        .forEach(it -> text.append("\n    - ").append(sentence(it)));
    text.append('\n');
  }

  private boolean admit(ProblemText.Line line) {
    boolean fits = all || counts.merge(line.problem().kind(), 1, Integer::sum) <= MAX_OF_A_KIND;
    leftOut += fits ? 0 : 1;
    return fits;
  }

  private static String sentence(ProblemText.Line line) {
    return line.problem().isDanger() ? line.labelled() : line.sentence();
  }

  private String heading(Incident incident, Problem problem) {
    boolean isOrdinary = incident.problems().stream().noneMatch(Problem::needsAttention);
    return "%-8s  %s%s%s"
        .formatted(
            isOrdinary
                ? problem.severity().name().toLowerCase(Locale.ROOT)
                : incident.level().name(),
            problem.kind().text(),
            incident.since().map(at -> " since " + ClockTime.of(at, now)).orElse(""),
            problem.time(Field.MUTED).map(at -> ", muted at " + ClockTime.of(at, now)).orElse(""));
  }
}
