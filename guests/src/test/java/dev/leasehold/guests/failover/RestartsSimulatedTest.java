// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** What must hold in every cluster is in {@link SimulatedCluster}. */
class RestartsSimulatedTest {
  private static final int SEEDS = Integer.getInteger("leasehold.restart.seeds", 300);

  @Test
  void everyLostGuestRunsAgainOnceAndNoneThatWasStopped() {
    int restarts = 0;
    for (int seed = 1; seed <= SEEDS; seed++) {
      SimulatedCluster cluster = new SimulatedCluster(seed);
      try {
        cluster.play();
      } catch (AssertionError e) {
        throw new AssertionError("seed " + seed + ": " + e.getMessage(), e);
      }
      restarts += cluster.restarts;
    }
    System.out.println(SEEDS + " seeds from 1, " + restarts + " restarts");
    assertThat(restarts).isGreaterThan(SEEDS);
  }
}
