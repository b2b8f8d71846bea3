// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.simulator.cluster.ClusterRun;
import dev.leasehold.simulator.cluster.Fault;
import dev.leasehold.simulator.kernel.Dice;
import dev.leasehold.testkit.Slow;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/**
 * Simulated clusters whose hosts keep their leases through outages of the storage. {@code
 * -Dleasehold.simulate.outages=20000} runs so many seeds of each kind, from {@code
 * -Dleasehold.simulate.seed}.
 */
@Slow
class OutageSeedsTest {
  private static final long FIRST = Long.getLong("leasehold.simulate.seed", 1);
  private static final long SEEDS = Long.getLong("leasehold.simulate.outages", 12);

  /** The faults that the cluster needs more than leases for, or that are not about outages. */
  private static final Set<Fault> LEFT_OUT = EnumSet.of(Fault.VM_SAVE, Fault.C_HOSTS);

  /**
   * Mostly the default and its neighbours. With 1 or 2 s a run costs several times as much, and a
   * fast failover changes nothing. 0 leaves the choice to the plan, which prefers those.
   */
  private static final List<Integer> IO_TIMEOUTS = List.of(0, 5, 10, 10, 10, 20);

  @Test
  void noFaultGivesALeaseTwoHolders() {
    Map<String, Long> counts =
        run(EnumSet.complementOf(EnumSet.copyOf(LEFT_OUT)), Fault.OUTAGE_TERMS);
    assertThat(counts).containsKeys("PROLONGED", "REFUSED", "FAREWELL");
  }

  /** The checker fails a run with only these faults as soon as a guest is stopped. */
  @Test
  void anOutageForAllStopsNoGuest() {
    Map<String, Long> counts = run(Fault.HARMLESS, Fault.COMMON_OUTAGE);
    assertThat(counts)
        .containsKeys("PROLONGED", "FAREWELL", "RESUME")
        .doesNotContainKey("watchdog");
  }

  @Test
  void isolationWithinTheToleranceStopsNoGuest() {
    assertThat(run(Fault.HARMLESS, Fault.COMMON_OUTAGE, Fault.LONG_ISOLATION))
        .containsKey("SWITCH_OFF")
        .doesNotContainKey("watchdog");
  }

  @Test
  void isolationTolerancesThatChangeGiveNoLeaseTwoHolders() {
    Set<Fault> allowed = EnumSet.complementOf(EnumSet.copyOf(LEFT_OUT));
    assertThat(run(allowed, Fault.OUTAGE_TERMS, Fault.LONG_ISOLATION, Fault.TOLERANCE_CHANGE))
        .containsKey("TOLERANCE_CHANGE");
  }

  /** The run fails as soon as a host says that the storage has split. */
  @Test
  void noFaultIsTakenForASplit() {
    Set<Fault> allowed = EnumSet.complementOf(EnumSet.of(Fault.VM_SAVE, Fault.STALE_SECTOR));
    assertThat(run(allowed, Fault.SPLIT_WATCH)).containsKey("CONFIRMED");
  }

  private static Map<String, Long> run(Set<Fault> allowed, Fault... always) {
    System.out.println("simulator: " + SEEDS + " seeds with " + List.of(always) + " from " + FIRST);
    Map<String, Long> counts = new TreeMap<>();
    List<String> violations = new ArrayList<>();
    for (long seed = FIRST; seed < FIRST + SEEDS; seed++) {
      ClusterRun.Order order = orderOf(seed, allowed, always);
      ClusterRun.Result result = ClusterRun.run(order);
      result.violation().ifPresent(found -> violations.add(found + " in " + order));
      result.counts().forEach((what, count) -> counts.merge(what, count, Long::sum));
    }
    System.out.println("simulator: " + counts);
    assertThat(violations).isEmpty();
    return counts;
  }

  /** The faults that a seed picks, and some more. */
  static ClusterRun.Order orderOf(long seed, Set<Fault> allowed, Fault... always) {
    Set<Fault> faults = EnumSet.copyOf(List.of(always));
    faults.addAll(ClusterRun.Order.of(seed).withFaults(allowed).picked());
    int ioTimeout = Dice.named(seed, "outage timeout").pick(IO_TIMEOUTS);
    return ClusterRun.Order.of(seed).withFaults(faults).withEveryFault().withIoTimeout(ioTimeout);
  }
}
