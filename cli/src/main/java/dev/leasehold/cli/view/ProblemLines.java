// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.status.Headline;
import dev.leasehold.report.status.IncidentRow;
import dev.leasehold.report.status.IncidentType;
import java.time.Instant;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;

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
  static String of(List<IncidentRow> incidents, Headline headline, boolean all, Instant now) {
    ProblemLines lines = new ProblemLines(headline, all, now);
    incidents.forEach(lines::add);
    return lines.text
        + (lines.leftOut == 0 ? "" : "further problems: " + lines.leftOut + "; --all lists them\n");
  }

  private void add(IncidentRow incident) {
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
    if (!lines.isEmpty() && !admit(lines.getFirst())) {
      leftOut += lines.size() - 1;
      return;
    }
    text.append(heading(incident));
    if (incident.type().equals(Optional.of(IncidentType.HOST_ABSENT))) {
      if (!headline.line().contains(incident.summary())) {
        text.append("\n    ").append(incident.summary());
      }
      incident.action().ifPresent(it -> text.append("\n    what to do: ").append(it));
      lines.stream()
          .limit(1)
          .forEach(it ->
              text.append("\n    - ")
                  .append(ProblemText.oneLine(ProblemText.message(it.problem()))));
    } else {
      ProblemText.Line cause = lines.getFirst();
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

  private String heading(IncidentRow incident) {
    Optional<Problem> cause = incident.problems().stream().findFirst();
    boolean isOrdinary =
        cause.isPresent() && incident.problems().stream().noneMatch(Problem::needsAttention);
    return "%-8s  %s%s%s"
        .formatted(
            isOrdinary
                ? cause.get().severity().name().toLowerCase(Locale.ROOT)
                : incident.level().name(),
            cause.map(it -> it.kind().text()).orElse(incident.id()),
            incident.since().map(at -> " since " + ClockTime.of(at, now)).orElse(""),
            cause
                .flatMap(it -> it.time(Field.MUTED))
                .map(at -> ", muted at " + ClockTime.of(at, now))
                .orElse(""));
  }
}
