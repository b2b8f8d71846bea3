// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import java.util.List;

/** What one check has found: a {@link Problem}, or that nothing is wrong. */
public sealed interface CheckResult permits CheckResult.Passed, Problem {
  /** A check has found nothing wrong. */
  record Passed(Topic topic, String cause) implements CheckResult {}

  /** Returns the heading under which {@code leasehold check} prints this result. */
  Topic topic();

  /** Says why the check has passed or failed, in words for people. */
  String cause();

  /** Says what to do; empty if nothing is to be done. */
  default String remedy() {
    return "";
  }

  /** Returns the problems among some results, in their order. */
  static List<Problem> problems(List<CheckResult> results) {
    return results.stream().filter(Problem.class::isInstance).map(Problem.class::cast).toList();
  }
}
