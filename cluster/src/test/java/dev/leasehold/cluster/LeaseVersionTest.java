// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import org.junit.jupiter.api.Test;

class LeaseVersionTest {
  @Test
  void aLeaseThatWasNeverTakenOrHasAnInvalidOwnerHasNoVersion() {
    LeaderRecord fresh =
        LeaderRecord.freshPaxos(Name.of("LS"), Name.of("a"), Geometry.SECTOR_512, 1);
    assertThat(LeaseVersion.of(fresh)).isEmpty();
    assertThat(LeaseVersion.of(fresh.toBuilder().ownerId(-1).build())).isEmpty();
    assertThat(LeaseVersion.of(fresh.toBuilder().ownerId(2).build())).isPresent();
  }

  @Test
  void theCleanupAfterAFailedStartDoesNotCountAsAReleaseByAnEarlierGeneration() {
    LeaderRecord released =
        LeaderRecord.freshPaxos(Name.of("LS"), Name.of("a"), Geometry.SECTOR_512, 1).toBuilder()
            .ownerId(1)
            .ownerGeneration(3)
            .writeId(1)
            .writeGeneration(3)
            .build();
    LeaderRecord cleanedUp = released.toBuilder().writeGeneration(4).build();

    assertThat(LeaseVersion.of(released).map(LeaseVersion::free)).contains(true);
    assertThat(LeaseVersion.of(cleanedUp).map(LeaseVersion::free)).contains(false);
  }
}
