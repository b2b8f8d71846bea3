// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.ha.record.PublishedAlarms.Restart;
import dev.leasehold.lease.Member;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class PublishedAlarmsTest {
  @Test
  void problemsAndMessagesAreReadAsTheyWerePublished() {
    Problem problem =
        ProblemKind.IMAGE_DENIED.problem().with(Problem.Field.GUEST, "web").because("a\nb = c");
    Message open =
        new Message(
            "host kvm1",
            1,
            false,
            Instant.EPOCH,
            Instant.EPOCH,
            problem,
            List.of("kvm2"),
            List.of("1f", "2e"),
            "it is down");
    Message end =
        new Message(
            "storage", 2, true, Instant.EPOCH, Instant.EPOCH, problem, List.of(), List.of(), "");
    Restart restart =
        new Restart(
            "host kvm1",
            "web",
            "kvm2",
            Instant.EPOCH,
            GuestRecord.End.NONE,
            new Member(1, 2),
            Optional.of(Duration.ofSeconds(52)),
            "");
    PublishedAlarms alarms =
        new PublishedAlarms(
            List.of(problem), List.of("host kvm1"), true, List.of(open, end), List.of(restart));
    Fields offer = new Fields();
    alarms.putInto(offer);

    assertThat(PublishedAlarms.in(offer)).isEqualTo(alarms);
  }

  @Test
  void anAlarmThatWasSentBesideAnEndStillNeedsItsOwnEnd() {
    Message alarm = firstMessage(/* isEnd= */ false);
    Message end = firstMessage(/* isEnd= */ true);

    assertThat(alarm.merge(end)).isEqualTo(alarm);
    assertThat(end.merge(alarm)).isEqualTo(alarm);
  }

  private static Message firstMessage(boolean isEnd) {
    Problem cause = ProblemKind.GUEST_DOWN.ofGuest("web");
    return new Message(
        "guest web", 1, isEnd, Instant.EPOCH, Instant.EPOCH, cause, List.of(), List.of(), "");
  }

  @Test
  void theAlarmsOfALaterVersionAreStillAlarms() {
    Fields newKind =
        new Fields().put("problem.0.kind", "new").put("problem.0.severity", "CRITICAL");
    Fields newSeverity = new Fields().put("problem.0.kind", "new").put("problem.0.severity", "NEW");

    assertThat(PublishedAlarms.in(newKind).problems()).singleElement().matches(Problem::isAlarming);
    assertThat(PublishedAlarms.in(newSeverity).problems())
        .singleElement()
        .matches(Problem::needsAttention);
  }
}
