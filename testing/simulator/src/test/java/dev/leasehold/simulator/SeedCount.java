// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator;

import dev.leasehold.testkit.Needs;

/**
 * Says how many seeds of a simulation a test plays. {@code testing/long-runs} runs each test class
 * that calls {@link #of}.
 */
public final class SeedCount {
  private SeedCount() {}

  /**
   * Returns the value of {@code -Dleasehold.simulate.NAME}, or else the number for this build.
   *
   * @param usual the number in a plain {@code ./mvnw verify}
   * @param slow the number when the slow tests run
   * @param inLongRuns the number with {@code -Dleasehold.simulate.long=true}
   */
  public static int of(String name, int usual, int slow, int inLongRuns) {
    int inThisBuild =
        Boolean.getBoolean("leasehold.simulate.long")
            ? inLongRuns
            : Needs.areSlowTestsWanted() ? slow : usual;
    return Integer.getInteger("leasehold.simulate." + name, inThisBuild);
  }
}
