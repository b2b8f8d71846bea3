// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.cluster.ClusterRun;
import dev.leasehold.simulator.cluster.Fault;
import dev.leasehold.testkit.Slow;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/**
 * Simulated clusters whose guests hand their leases over as a migration does. {@code
 * -Dleasehold.simulate.handovers=10000} runs so many seeds, from {@code -Dleasehold.simulate.seed}.
 */
@Slow
class HandoverSeedsTest {
  private static final long FIRST = Long.getLong("leasehold.simulate.seed", 1);
  private static final long SEEDS = Long.getLong("leasehold.simulate.handovers", 15);

  /** Nothing can make a host harmless that was saved and restored. */
  private static final Set<Fault> ALLOWED = EnumSet.complementOf(EnumSet.of(Fault.VM_SAVE));

  @Test
  void noFaultGivesALeaseTwoHolders() {
    List<String> violations = new ArrayList<>();
    long handovers = 0;
    for (long seed = FIRST; seed < FIRST + SEEDS; seed++) {
      ClusterRun.Order order = OutageSeedsTest.orderOf(seed, ALLOWED, Fault.HANDOVER);
      ClusterRun.Result result = ClusterRun.run(order);
      result.violation().ifPresent(found -> violations.add(found + " in " + order));
      handovers += result.counts().getOrDefault(Fault.HANDOVER.name(), 0L);
    }
    System.out.printf("simulator: %d hand-overs in %d seeds from %d%n", handovers, SEEDS, FIRST);
    assertThat(violations).isEmpty();
    assertThat(handovers).isPositive();
  }
}
