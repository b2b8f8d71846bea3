// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Which problems a mute covers. */
class MutesTest {
  private static final Instant NOW = Instant.parse("2027-01-02T10:00:00Z");
  private static final Problem OFFLINE = of(ProblemKind.HOST_OFFLINE);

  private final Mutes mutes = new Mutes();

  private static Problem of(ProblemKind kind) {
    return kind.problem()
        .withSeverity(Severity.WARNING)
        .with(Field.HOST, "kvm3")
        .with(Field.SINCE, NOW);
  }

  private boolean isMuted(Problem problem) {
    return mutes.apply(List.of(problem)).getFirst().isMuted();
  }

  @Test
  void aMuteCoversOneProblemAndNotItsReturn() {
    mutes.follow(() -> List.of(Mute.of(OFFLINE, NOW)));
    assertThat(isMuted(OFFLINE)).isTrue();
    assertThat(isMuted(OFFLINE.with(Field.SINCE, NOW.plusSeconds(20))))
        .as("on a slower host")
        .isTrue();
    assertThat(isMuted(OFFLINE.with(Field.SINCE, NOW.plusSeconds(90)))).isFalse();
    assertThat(isMuted(OFFLINE.with(Field.HOST, "kvm2"))).isFalse();
    assertThat(isMuted(OFFLINE.with(Field.HOLDER, "a further guest"))).isFalse();
    assertThat(isMuted(of(ProblemKind.HOST_DRAINED))).isFalse();
  }

  @Test
  void aMuteEndsWhenItsProblemGetsWorse() {
    mutes.follow(() -> List.of(Mute.of(OFFLINE, NOW)));
    assertThat(isMuted(OFFLINE.withSeverity(Severity.CRITICAL))).isFalse();
    assertThat(isMuted(OFFLINE)).isFalse();
    mutes.follow(() -> List.of(Mute.of(OFFLINE, NOW.plusSeconds(1))));
    assertThat(isMuted(OFFLINE)).isTrue();
  }

  @Test
  void evenASealedMuteCoversNoPossibleSecondWriter() {
    for (ProblemKind kind :
        List.of(
            ProblemKind.SPLIT_BRAIN,
            ProblemKind.STORAGE_SPLIT,
            ProblemKind.LATE_WRITES,
            ProblemKind.GUEST_WITHOUT_LEASES,
            ProblemKind.GUEST_LEASES_LIMITED,
            ProblemKind.NO_WATCHDOG,
            ProblemKind.OTHER)) {
      mutes.follow(() -> List.of(Mute.of(of(kind), NOW)));
      assertThat(isMuted(of(kind))).as("%s", kind).isFalse();
    }
  }
}
