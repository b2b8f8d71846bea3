// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * The problems that have one cause, such as the death of a host (docs/guide/troubleshooting.md).
 *
 * @param id names the cause, and is the same on all hosts: {@code host kvm1}, for example
 * @param summary what has happened, and what happens next. Once the incident has ended, it says
 *     what has happened to each guest, and for how long
 * @param action what an administrator has to do now; empty if nothing
 * @param ended empty while the incident lasts
 * @param problems the cause, and then its consequences; none once the incident has ended
 */
public record Incident(
    String id,
    Headline.Level level,
    String summary,
    Optional<String> action,
    Optional<Instant> since,
    Optional<Instant> ended,
    List<Problem> problems) {
  /** Copies the list. */
  public Incident {
    problems = List.copyOf(problems);
  }
}
