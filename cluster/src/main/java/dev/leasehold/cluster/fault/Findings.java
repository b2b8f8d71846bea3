// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import java.util.ArrayList;
import java.util.List;

/** Collects findings, in the order in which they are best fixed. Not thread-safe. */
public final class Findings {
  private final List<CheckResult> all = new ArrayList<>();

  /** Adds a finding that nothing is wrong. */
  public void ok(Topic topic, String message) {
    all.add(topic.ok(message));
  }

  /** Adds a finding that something does not work, or could be better. */
  public void warning(Topic topic, String message, String remedy) {
    all.add(topic.warning(message, remedy));
  }

  /** Adds a finding that two hosts could write to one disk. */
  public void unsafe(Topic topic, String message, String remedy) {
    all.add(topic.unsafe(message, remedy));
  }

  /** Adds a finding. */
  public void add(CheckResult finding) {
    all.add(finding);
  }

  /** The findings that are problems. */
  public List<Problem> problems() {
    return CheckResult.problems(all);
  }

  /** All findings, in the order in which they were added. */
  public List<CheckResult> all() {
    return all;
  }
}
