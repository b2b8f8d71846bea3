// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class OutageRecoveryTest {
  /** The guest had the lease in version 7, as host id 3 in generation 5. */
  @ParameterizedTest
  @CsvSource({
    "7, 100, 3, 5, UNKNOWN, true",
    "7, 100, 3, 5, FAIL, true",
    "7, 100, 3, 5, DEAD, false",
    "7, 100, 3, 5, LIVE, false",
    "7, 100, 3, 6, FAIL, false", // the host id was joined anew
    "7, 100, 4, 5, FAIL, false", // another host is unresponsive
    "7, 0, 3, 5, FAIL, false", // the lease was released
    "8, 100, 3, 5, FAIL, false", // somebody has had the lease since
  })
  void aFailedStartDoesNotCountWhileTheFormerMemberIsWaitedFor(
      long lver, long timestamp, long hostId, long generation, HostState state, boolean isHeld) {
    LeaderRecord leader =
        LeaderRecord.freshPaxos(Name.of("LS"), Name.of("disk"), Geometry.SECTOR_512, 8).toBuilder()
            .ownerId(3)
            .ownerGeneration(5)
            .lver(lver)
            .timestamp(timestamp)
            .build();
    HostView host =
        new HostView(
            hostId,
            hostId,
            generation,
            Name.of("kvm1"),
            1,
            10,
            0,
            0,
            0,
            0,
            state,
            false,
            false,
            60,
            Respite.NONE);
    assertThat(OutageRecovery.isStillHeld(7, leader, List.of(host))).isEqualTo(isHeld);
  }
}
