// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Slow;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Plays each fault at each step of a drain, with live and with cold moves. kvm1 is drained of the
 * guests a and b, and a is planned for kvm2. The command is dead from the moment at which it has
 * written its request, or its cancellation.
 */
@Slow
class DrainFaultsTest {
  /** The step before the daemon has taken the request. */
  private static final String WRITTEN = "written";

  /** The steps of the first guest's move, and the step between the two guests. */
  private static final List<String> LIVE =
      List.of(
          WRITTEN, "plan", "preparation", "copy", "switch-over", "arrival", "cleanup", "plan/b");

  private static final List<String> COLD =
      List.of(
          WRITTEN,
          "plan",
          "preparation",
          "record",
          "shutdown",
          "exit",
          "claim",
          "cleanup",
          "plan/b");

  private static final String SCENARIO =
      """
      host kvm1
      host kvm2 memory 200
      host kvm3
      guest a on kvm1 uefi checkpoint %1$s
      guest b on kvm1 %1$s
      %2$s
      wait %3$d
      check a b
      defined a b
      """;

  static Stream<Arguments> steps() {
    return Stream.concat(
        LIVE.stream().map(it -> Arguments.of(false, it)),
        COLD.stream().map(it -> Arguments.of(true, it)));
  }

  /** Returns the log, once the invariants of {@link Vm} have held. */
  private static String play(boolean isCold, String step, String fault, int wait, String then) {
    String drain = "kvm1: leasehold drain" + (isCold ? " --cold" : "");
    String commands =
        step.equals(WRITTEN) ? drain + "; " + fault : "at %s %s\n%s".formatted(step, fault, drain);
    Scenario.Result result =
        Scenario.play(SCENARIO.formatted(isCold ? "unmigratable" : "", commands, wait) + then);
    result.knownFailures().forEach((it, details) -> System.out.println(it.mark() + ": " + details));
    assertThat(result.violation()).as(result.text()).isEmpty();
    assertThat(result.text()).doesNotContain("never reached", "does not run");
    return result.text();
  }

  private static void assertDrainSucceeds(boolean isCold, String step, String fault) {
    String log = play(isCold, step, fault, 45, "exit-code");
    assertThat(log)
        .contains("exit-code\n    0", "a is defined on [kvm2]", "b is defined on [kvm2]")
        .contains("a runs on kvm2", "b runs on kvm2", "kvm2: libvirt lists the checkpoint")
        .containsOnlyOnce("QEMU runs a")
        .containsOnlyOnce("QEMU runs b");
  }

  @ParameterizedTest(name = "cold: {0}, at {1}")
  @MethodSource("steps")
  void theDrainOutlivesTheDaemonOfTheSource(boolean isCold, String step) {
    assertDrainSucceeds(isCold, step, "kvm1: daemon restarts");
  }

  @ParameterizedTest(name = "cold: {0}, at {1}")
  @MethodSource("steps")
  void theDrainOutlivesTheDaemonOfTheDestination(boolean isCold, String step) {
    assertDrainSucceeds(isCold, step, "kvm2: daemon restarts");
  }

  @ParameterizedTest(name = "cold: {0}, at {1}")
  @MethodSource("steps")
  void bothGuestsRunElsewhereAfterTheSourceHasDied(boolean isCold, String step) {
    assertThat(play(isCold, step, "kvm1: power off", 190, ""))
        .doesNotContain("guest a: migrating -> failing over")
        .containsOnlyOnce("QEMU runs a")
        .containsOnlyOnce("QEMU runs b");
  }

  @ParameterizedTest(name = "cold: {0}, at {1}")
  @MethodSource("steps")
  void theDrainSaysTheTruthAfterTheDestinationHasDied(boolean isCold, String step) {
    String log = play(isCold, step, "kvm2: power off", 230, "exit-code");
    assertThat(log).containsPattern("exit-code\n    [01]");
    if (log.contains("exit-code\n    0")) {
      assertThat(log).doesNotContain(" runs on kvm1");
    }
  }

  @ParameterizedTest(name = "cold: {0}, at {1}")
  @MethodSource("steps")
  void aCancelledDrainEndsWithoutItsCommand(boolean isCold, String step) {
    String log = play(isCold, step, "kvm1: Ctrl-C", 30, "exit-code\nrequest-files");
    assertThat(log).contains("b runs on kvm1").containsPattern("exit-code\n    (1|no reply)");
    assertThat(log).containsPattern("request-files\n    \\[replies(, job)+]");
  }
}
