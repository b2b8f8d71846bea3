// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.hostdaemon;

import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.ProblemKind;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** What came of asking the daemon of this host. */
public sealed interface DaemonAnswer {
  /** Where it was looked for. */
  Path socket();

  /** Nobody listens there. */
  record Absent(Path socket) implements DaemonAnswer {}

  /**
   * Somebody listens there and did not answer.
   *
   * @param isForbidden whether this user may not ask it
   * @param why in words
   */
  record Mute(Path socket, boolean isForbidden, String why) implements DaemonAnswer {}

  /** It answered. */
  record Told(Path socket, DaemonReport facts) implements DaemonAnswer {}

  /** What it said, if it answered. */
  default Optional<DaemonReport> said() {
    return this instanceof Told told ? Optional.of(told.facts()) : Optional.empty();
  }

  /** What it said, if it has joined the lockspace of the directory that it was asked about. */
  default Optional<DaemonReport> joined() {
    return said().filter(facts -> facts.here().isPresent());
  }

  /** Its lockspace in the directory that it was asked about, if it has joined that. */
  default Optional<DaemonSpace> here() {
    return said().flatMap(DaemonReport::here);
  }

  /** The problems of one kind that the daemon reports; none if it did not answer. */
  default List<Problem> problems(ProblemKind kind) {
    return said().flatMap(DaemonReport::report).map(it -> it.problemsOf(kind)).orElse(List.of());
  }

  /** W in seconds, as this host reckons with it. */
  default int fireTimeout() {
    return said().map(facts -> facts.watchdog().fireTimeout()).orElse(DaemonWatchdog.USUAL);
  }
}
