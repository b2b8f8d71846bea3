// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class HistoryPublisherTest {
  private final HistoryPublisher.Failures failures = new HistoryPublisher.Failures();

  private void failAt(int minute) {
    failures.add(Duration.ofMinutes(minute).toNanos(), "/leases: permission denied");
  }

  @Test
  void fiveMinutesOfFailuresOutsideAnOutageAreAProblemUntilASuccess() {
    failAt(0);
    failures.suspend();
    failAt(10);
    failAt(14);
    assertThat(failures.problem()).isEmpty();
    failAt(15);
    Problem problem = failures.problem().orElseThrow();
    assertThat(problem.kind()).isEqualTo(ProblemKind.RECORD_FAILS);
    assertThat(new HistoryPublisher.Failures().mayPersist(problem)).isTrue();
    assertThat(failures.mayPersist(ProblemKind.RECORD_FAILS.problem())).isFalse();

    failures.end();
    assertThat(failures.problem()).isEmpty();
    assertThat(failures.mayPersist(problem)).isFalse();
  }
}
