// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.libvirt.CheckLine.Label;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** How the daemon's problems and the command's own probes become one list. */
class CheckLineTest {
  private static List<Label> labels(List<Problem> ofHost, CheckResult... probed) {
    return CheckLine.of(ofHost, List.of(probed), Set.of()).stream().map(CheckLine::level).toList();
  }

  private static Problem uncovered(String host) {
    return Topic.FAILOVER
        .warning(ProblemKind.HOST_LOSS_NOT_COVERED, "no room", "")
        .with(Field.HOST, host);
  }

  private static Problem muted(Problem problem) {
    return problem.with(Field.MUTED, Instant.EPOCH);
  }

  @Test
  void aConditionIsShownOnceWhateverItsWords() {
    assertThat(labels(List.of(uncovered("a").because("other words")), uncovered("a"))).hasSize(1);
    assertThat(labels(List.of(uncovered("b")), uncovered("a"))).hasSize(2);
  }

  @Test
  void anAcceptedLocalStoreIsOneWarningEvenIfItExposesAGuest() {
    Problem known =
        ProblemKind.LEASES_HIDDEN.problem().with(Field.GUEST, "web").with(Field.STORE, "/l");
    Problem probe =
        Topic.SHARED.unsafe(ProblemKind.STORE_NOT_SHARED, "local", "").with(Field.STORE, "/l");
    assertThat(CheckLine.of(List.of(known), List.of(probe), Set.of(Topic.SHARED)))
        .map(CheckLine::text)
        .containsExactly("warning  shared: local (accepted)\n");
  }

  @Test
  void aSummaryIsMutedOnlyWithAllItsParts() {
    List<Problem> known = List.of(muted(uncovered("a")));
    assertThat(labels(known, uncovered(""), uncovered("a")))
        .containsExactly(Label.NOTICE, Label.NOTICE);
    assertThat(labels(known, uncovered(""), uncovered("a"), uncovered("b")))
        .containsExactly(Label.WARNING, Label.NOTICE, Label.WARNING);
  }

  @Test
  void neitherAMuteNorAMilderProbeHidesADanger() {
    Problem unsafe = Topic.WATCHDOG.unsafe(ProblemKind.NO_WATCHDOG, "none", "");
    assertThat(labels(List.of(muted(unsafe)), unsafe)).containsExactly(Label.UNSAFE);
    assertThat(labels(List.of(unsafe), unsafe.withSeverity(Severity.WARNING)))
        .contains(Label.UNSAFE);
  }

  @Test
  void downtimeIsAWarningButAComingResetIsUnsafe() {
    List<Problem> known =
        Stream.of(
                ProblemKind.RESET_COMING,
                ProblemKind.GUEST_DOWN,
                ProblemKind.JOIN_FAILED,
                ProblemKind.NOT_READY)
            .map(ProblemKind::problem)
            .toList();
    assertThat(labels(known))
        .containsExactly(Label.UNSAFE, Label.WARNING, Label.WARNING, Label.NOTICE);
  }
}
