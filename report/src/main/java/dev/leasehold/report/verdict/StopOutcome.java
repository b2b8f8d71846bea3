// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.console.HolderNames;

/** What became of a holder that was told to stop. The most dangerous outcome comes first. */
public enum StopOutcome {
  /** The process still runs, and still has its leases. */
  RUNS("STILL RUNS", "STILL RUN"),
  /** The process is alive without leases, as when libvirt's sanlock plugin has paused the guest. */
  PAUSED("is paused", "are paused"),
  /** The process has exited. */
  ENDED("was stopped", "were stopped");

  private final String one;
  private final String more;

  StopOutcome(String one, String more) {

    this.one = one;
    this.more = more;
  }

  /** For example {@code guests db2 and web1 were stopped}. */
  public String describe(HolderNames those) {
    return those.describe(one, more);
  }
}
