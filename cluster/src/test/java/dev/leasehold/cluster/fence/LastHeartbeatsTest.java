// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fence;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import org.junit.jupiter.api.Test;

class LastHeartbeatsTest {
  private final LastHeartbeats heartbeats = new LastHeartbeats();

  private static LeaderRecord record(long owner, long timestamp) {
    return LeaderRecord.freshDelta(Name.of("LS"), Geometry.SECTOR_512, 1)
        .deltaAcquired(owner, Name.of("kvm" + owner), timestamp, 1);
  }

  @Test
  void aHostIsUnresponsiveSinceItsRecordStaysTheSame() {
    assertThat(heartbeats.last(3, 100)).isEqualTo(100);
    heartbeats.observe(3, record(3, 7), 100);
    heartbeats.observe(3, record(3, 7), 200);
    assertThat(heartbeats.last(3, 300)).isEqualTo(100);
    heartbeats.observe(3, record(3, 8), 300);
    assertThat(heartbeats.last(3, 400)).isEqualTo(300);
  }

  /** The engine reads the lockspace, too, and can see a renewal before the next poll does. */
  @Test
  void aRenewalThatWasNotObservedYetDoesNotGetTheAgeOfTheOneBefore() {
    heartbeats.observe(3, record(3, 7), 100);
    assertThat(heartbeats.firstSeenWith(3, 7, 300)).isEqualTo(100);
    assertThat(heartbeats.firstSeenWith(3, 8, 300)).isEqualTo(300);
  }

  /** Whoever writes to the lockspace can write any owner there, another one each time. */
  @Test
  void aRecordThatNamesAnotherHostSaysNothingOfEither() {
    heartbeats.observe(3, record(3, 7), 100);
    heartbeats.observe(9, record(9, 7), 100);
    heartbeats.observe(9, record(3, 8), 200);
    assertThat(heartbeats.last(3, 300)).isEqualTo(100);
    assertThat(heartbeats.last(9, 300)).isEqualTo(300);
  }
}
