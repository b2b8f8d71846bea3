// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** The result of querying the daemon of this host. */
public sealed interface DaemonAnswer {
  /** Returns the socket at which the daemon was looked for. */
  Path socket();

  /** No process listens at the socket. */
  record Absent(Path socket) implements DaemonAnswer {}

  /**
   * The socket exists, but the daemon did not answer.
   *
   * @param isForbidden whether this user may not use the socket
   * @param why the reason, for people
   */
  record NoAnswer(Path socket, boolean isForbidden, String why) implements DaemonAnswer {}

  /** The daemon has another version than this command, or has ended before its answer. */
  record OtherVersion(Path socket) implements DaemonAnswer {}

  /** sanlock's daemon runs in place of Leasehold's, and has no report. */
  record Sanlock(Path socket) implements DaemonAnswer {}

  /** The daemon answered. */
  record Answered(Path socket, DaemonReport facts) implements DaemonAnswer {}

  /** Whether this answer has all that a daemon of Leasehold knows, or says that none runs. */
  default boolean isComplete() {
    return !(this instanceof NoAnswer || this instanceof OtherVersion);
  }

  /** Returns the daemon's report, if it answered. */
  default Optional<DaemonReport> reportIfAnswered() {
    return this instanceof Answered told ? Optional.of(told.facts()) : Optional.empty();
  }

  /** Returns the daemon's report, if it has joined the lockspace of the queried directory. */
  default Optional<DaemonReport> joined() {
    return reportIfAnswered().filter(facts -> facts.here().isPresent());
  }

  /** Returns the daemon's lockspace in the queried directory, if it has joined that. */
  default Optional<DaemonSpace> here() {
    return reportIfAnswered().flatMap(DaemonReport::here);
  }

  /** The problems of one kind that the daemon reports; none if it did not answer. */
  default List<Problem> problems(ProblemKind kind) {
    return reportIfAnswered()
        .flatMap(DaemonReport::report)
        .map(it -> it.problemsOf(kind))
        .orElse(List.of());
  }
}
