// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The headings of {@code leasehold check}, whose names the option {@code --accept} takes. A topic
 * makes the results of its checks. A problem gets the kind {@link ProblemKind#SETUP_FLAW}, unless
 * the daemon reports the same condition: the check then names the daemon's kind and subject.
 */
public enum Topic {
  CONFIGURATION,
  DIRECTORY,
  SHARED,
  REPLICATION,
  DIRECT_IO,
  PERMISSIONS,
  CLOCK,
  LOCKSPACE,
  HOST_ID,
  LEASES,
  WATCHDOG,
  DAEMON,
  LIBVIRT,
  FAILOVER,
  OUTAGE;

  /** Returns the word by which options and outputs name this topic. */
  public String word() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }

  /** Returns the result that nothing is wrong. */
  public CheckResult ok(String message) {
    return new CheckResult.Passed(this, message);
  }

  /** Returns the problem that something does not work, although no disk is in danger. */
  public Problem warning(String cause, String remedy) {
    return warning(ProblemKind.SETUP_FLAW, cause, remedy);
  }

  /** Returns a warning of a kind that the daemon reports, too. */
  public Problem warning(ProblemKind kind, String cause, String remedy) {
    return new Problem(
        kind,
        Severity.WARNING,
        Map.of(Field.TOPIC, word(), Field.CAUSE, cause, Field.REMEDY, remedy));
  }

  /** Returns the critical problem that two hosts could come to write to one disk. */
  public Problem unsafe(String cause, String remedy) {
    return unsafe(ProblemKind.SETUP_FLAW, cause, remedy);
  }

  /** Returns a critical problem of a kind that the daemon reports, too. */
  public Problem unsafe(ProblemKind kind, String cause, String remedy) {
    return warning(kind, cause, remedy).withSeverity(Severity.CRITICAL);
  }

  /** Returns the topic that a word names. */
  public static Optional<Topic> named(String word) {
    return Stream.of(values()).filter(topic -> topic.word().equals(word)).findFirst();
  }
}
