// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class WhyCommandTest {
  private static Problem of(ProblemKind kind, String guest) {
    return kind.problem().with(Field.GUEST, guest).because("its disk is full");
  }

  @Test
  void aGuestGetsALineForEachOfItsOwnProblemsThatIsNotToldElsewhere() {
    List<Problem> all =
        List.of(
            of(ProblemKind.GUEST_DOWN, "web1"),
            of(ProblemKind.GUEST_HALTED, "db"),
            of(ProblemKind.GUEST_HALTED, "web1"));
    assertThat(WhyCommand.hostProblem("web1", all)).isEmpty();
    assertThat(WhyCommand.problemsOf("web1", all))
        .extracting(WhyAnswer::line)
        .containsExactly("guest web1 is halted, because its disk is full");
  }

  @Test
  void theFirstDangerIsToldOnceEvenIfMutedAndADiskGetsItsProblems() {
    Problem split = of(ProblemKind.SPLIT_BRAIN, "web1").with(Field.MUTED, Instant.EPOCH);
    List<Problem> all = List.of(split, of(ProblemKind.IMAGE_REMOVED, "db").with(Field.FILE, "/a"));
    assertThat(WhyCommand.hostProblem("web1", all).orElseThrow().problem()).isEqualTo(split);
    assertThat(WhyCommand.problemsOf("web1", all)).isEmpty();
    assertThat(WhyCommand.problemsOf("/a", all).getFirst().line())
        .startsWith("NOT PROTECTED: the image /a of guest db was removed");
  }

  @Test
  void aGuestThatHasNeverRunHasNoLastHost() {
    GuestRecord unrun = GuestRecord.unrun(new UUID(0, 1), "m1", "kvm1", new Member(1, 1));
    assertThat(unrun.isListed()).isTrue();
    assertThat(WhySubject.lastHost(Optional.of(unrun), Instant.EPOCH)).isEmpty();
  }

  @Test
  void aGuestThatIsNotDefinedHereIsToBeFetchedBeforeItsStart() {
    assertThat(WhyCommand.start("web1", true, true)).isEqualTo("start it: virsh start web1");
    assertThat(WhyCommand.start("web1", false, false))
        .isEqualTo("start it on a host where it is defined");
    assertThat(WhyCommand.start("web1", false, true)).isEqualTo("start it: leasehold start web1");
  }
}
