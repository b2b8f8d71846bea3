// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Remedy;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.Headline.Level;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * An {@link Incident} as the {@link StatusDocument} has it.
 *
 * @param type empty once the incident has ended
 * @param action the text of the remedy, which is safe to print
 * @param ended empty while the incident lasts
 * @param problems the incident's details
 */
public record IncidentRow(
    String id,
    Optional<IncidentType> type,
    Level level,
    String summary,
    Optional<String> action,
    Optional<Remedy> remedy,
    Optional<Instant> since,
    Optional<Instant> ended,
    List<Problem> problems) {

  /**
   * Returns the incidents that last, the most urgent first, and then those that have ended in the
   * last day, the latest first.
   */
  public static List<IncidentRow> all(List<Problem> problems, Optional<Report> report) {
    return Stream.concat(
            new Incidents(problems, report).all().stream().map(IncidentRow::of),
            report.stream().flatMap(it -> it.endedIncidents().stream()).map(IncidentRow::of))
        .toList();
  }

  private static IncidentRow of(Incident it) {
    Optional<Remedy> remedy = it.remedy();
    return new IncidentRow(
        it.id(),
        Optional.of(it.type()),
        it.level(),
        it.summary(),
        remedy.map(Remedy::text).map(ProblemText::oneLine),
        remedy,
        it.since(),
        Optional.empty(),
        it.details());
  }

  private static IncidentRow of(Report.EndedIncident it) {
    return new IncidentRow(
        it.id(),
        Optional.empty(),
        Level.OK,
        ProblemText.oneLine(it.summary()),
        Optional.empty(),
        Optional.empty(),
        Optional.of(it.since()),
        Optional.of(it.ended()),
        List.of());
  }
}
