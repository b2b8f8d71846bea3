// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

class PublishedAlarmsTest {
  @Test
  void problemsAndMessagesAreReadAsTheyWerePublished() {
    Problem problem =
        ProblemKind.IMAGE_DENIED.problem().with(Problem.Field.GUEST, "web").because("a\nb = c");
    Message open = new Message("host kvm1", 1, Instant.EPOCH, Instant.EPOCH, false, "");
    PublishedAlarms alarms =
        new PublishedAlarms(List.of(problem), true, List.of(open, open.delivered()));
    Fields offer = new Fields();
    alarms.putInto(offer);

    assertThat(PublishedAlarms.in(offer)).isEqualTo(alarms);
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
