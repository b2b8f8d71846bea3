// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.cluster.ClusterRun;
import dev.leasehold.simulator.cluster.Fault;
import java.util.EnumSet;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Seeds that once showed a bug (docs/internals/bugs-found.md). They guard less and less as the code
 * changes, since a seed means another run then; the mutants guard what they stood for.
 */
class RegressionSeedsTest {

  /** Faults that there were not when these seeds were found. */
  private static final Set<Fault> LATER =
      EnumSet.of(
          Fault.DAEMON_AWAY,
          Fault.WRITES_HANG,
          Fault.MOUNT_LOSS,
          Fault.JOURNAL_TORN,
          Fault.JOURNAL_FULL);

  @ParameterizedTest
  @CsvSource({
    "2308, '-c-hosts,-twin-name,-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "2189, '-c-hosts,-twin-name,-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "2307, '-c-hosts,-twin-name,-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "1206, '-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "1068, '-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "1106, '-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "5342, '-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "500172, '-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "803201, '-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "1003643, '-late-guest-writes,-vm-save,-raised-num-hosts,-new-format,-fenced'",
    "426963559, '-vm-save'",
  })
  void holds(long seed, String faults) {
    Set<Fault> allowed = EnumSet.copyOf(SimulateOptions.faults(faults).orElseThrow());
    allowed.removeAll(LATER);
    assertThat(ClusterRun.run(ClusterRun.Order.of(seed).withFaults(allowed)).violation()).isEmpty();
  }

  /**
   * A renewal that had hung for minutes put a host's old record back over that of another one with
   * its id, and the host came back to it at once.
   */
  @Test
  void holdsWhereALateRenewalWipesOutAnother() {
    Set<Fault> allowed =
        SimulateOptions.faults(
                "stuck-io,path-loss,guest-kill,drift,stubborn-guest,unkillable-guest,twin-id,"
                    + "c-hosts,request,late-start")
            .orElseThrow();
    ClusterRun.Order order = ClusterRun.Order.of(3_896_180_171L).withFaults(allowed);
    assertThat(ClusterRun.run(order).violation()).isEmpty();
  }

  /** A lease file was made below a mount point whose mount was lost meanwhile. */
  @ParameterizedTest
  @CsvSource({
    "1449743476, '-vm-save'",
    // An old file lay there already.
    "1232275, '-vm-save'",
    // It was not known at first whether the file was made.
    "2697594502,"
        + " 'slow-io,failed-io,stuck-io,path-loss,drift,stubborn-guest,twin-name,cleanup,mount-loss'",
  })
  void holdsWithLostMounts(long seed, String faults) {
    Set<Fault> allowed = SimulateOptions.faults(faults).orElseThrow();
    ClusterRun.Order order = ClusterRun.Order.of(seed).withFaults(allowed);
    assertThat(ClusterRun.run(order).violation()).isEmpty();
  }
}
