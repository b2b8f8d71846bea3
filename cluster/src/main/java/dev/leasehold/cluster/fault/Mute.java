// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.state.StoredTime;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * Root's word that one problem is known, and needs no attention. A mute does not cover a later
 * problem of the same kind and subject, so a mute that was forgotten or replayed hides nothing new.
 *
 * @param severity the severity that the problem had when it was muted
 * @param holders the hash of its {@link Field#HOLDER}, so that no further guest is covered
 * @param at the time of the mute
 */
public record Mute(ProblemKind kind, String subject, Severity severity, int holders, Instant at) {
  /** Another host may notice the same problem this much later, or have a clock that is ahead. */
  private static final Duration LAG = Duration.ofMinutes(1);

  /** Returns the mute of a problem as it is now. */
  public static Mute of(Problem problem, Instant now) {
    return new Mute(
        problem.kind(),
        problem.subject(),
        problem.severity(),
        problem.get(Field.HOLDER).hashCode(),
        now);
  }

  /** Whether a problem is the one that was muted, whatever its severity is now. */
  public boolean isOf(Problem problem) {
    return kind.canBeMuted()
        && problem.kind() == kind
        && problem.subject().equals(subject)
        && problem.get(Field.HOLDER).hashCode() == holders
        && problem.time(Field.SINCE).filter(at.plus(LAG)::isAfter).isPresent();
  }

  /** Whether the muted problem has become worse. */
  public boolean isExceededBy(Problem problem) {
    return isOf(problem) && problem.severity().compareTo(severity) > 0;
  }

  /** Returns the text with which this mute is stored. */
  public String text() {
    return String.join(
        " ", kind.name(), severity.name(), Integer.toString(holders), at.toString(), subject);
  }

  /** Parses a {@link #text}; empty if it is invalid, or has a kind of a later version. */
  public static Optional<Mute> parse(String text) {
    String[] words = text.split(" ", 5);
    if (words.length < 5) {
      return Optional.empty();
    }
    try {
      ProblemKind kind = ProblemKind.valueOf(words[0]);
      return Optional.of(
          new Mute(
              kind,
              words[4],
              Severity.valueOf(words[1]),
              Integer.parseInt(words[2]),
              StoredTime.parse(words[3])));
    } catch (IllegalArgumentException | DateTimeException e) {
      return Optional.empty();
    }
  }
}
