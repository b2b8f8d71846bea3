// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator;

import dev.leasehold.testkit.Needs;

/** Says how many seeds of a simulation a test plays. */
public final class SeedCount {
  private SeedCount() {}

  /**
   * Returns the value of {@code -Dleasehold.simulate.NAME}, or else the number for this build.
   *
   * @param usual the number in a plain {@code ./mvnw verify}
   * @param slow the number when the slow tests run
   */
  public static int of(String name, int usual, int slow) {
    int inThisBuild = Needs.areSlowTestsWanted() ? slow : usual;
    return Integer.getInteger("leasehold.simulate." + name, inThisBuild);
  }
}
