// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class ClusterOverviewTest {
  private static final FailoverObstacle OUTDATED =
      new FailoverObstacle("libvirtd was started without a lock_manager", "restart it");

  @Test
  void aHostWhoseLibvirtWasRestartedDoesNotRepeatTheAdviceOfItsOldOffer() {
    List<Offer> offers = List.of(unfitOffer(1), unfitOffer(2));

    assertThat(ClusterOverview.unfitHosts(offers, "machine1", Optional.of(OUTDATED))).hasSize(2);
    assertThat(ClusterOverview.unfitHosts(offers, "machine1", Optional.empty()))
        .containsExactly(ProblemKind.HOST_UNFIT.ofHost("kvm2").because(OUTDATED.message()));
  }

  @Test
  void onlyAHostThatWasShutDownInOrderGetsTheTimeOfAReboot() {
    Duration wait = Duration.ofMinutes(5);
    Duration minute = Duration.ofMinutes(1);
    Duration day = Duration.ofDays(1);

    assertThat(ClusterOverview.isRebooting(Liveness.LEFT, minute, day, wait)).isTrue();
    assertThat(ClusterOverview.isRebooting(Liveness.LEFT, day, minute, wait))
        .as("this host is the first of its site to boot")
        .isTrue();
    assertThat(ClusterOverview.isRebooting(Liveness.LEFT, wait, day, wait)).isFalse();
    assertThat(ClusterOverview.isRebooting(Liveness.DEAD, minute, minute, wait)).isFalse();
  }

  private static Offer unfitOffer(int id) {
    return new Offer(
        "machine" + id,
        "kvm" + id,
        new Member(id, 1),
        Instant.EPOCH,
        new MemoryCapacity(1024, List.of()),
        false,
        Verdicts.NONE,
        List.of(),
        Optional.of(OUTDATED),
        List.of(),
        Bulletin.EMPTY);
  }
}
