// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.SampleRecords;
import java.util.List;
import org.junit.jupiter.api.Test;

class RecordedLeasesTest {
  @Test
  void aRestartNeedsExactlyTheNextVersionOfEachLease() {
    GuestRecord web = SampleRecords.withDisks(List.of("/a", "/b"), List.of());
    GuestRecord lost = GuestRecord.of(web.guest(), web.run(), leases(5, 8));

    assertThat(RecordedLeases.follow(lost, leases(6, 9))).isTrue();
    assertThat(RecordedLeases.follow(lost, leases(6, 10))).as("a disk was used").isFalse();
    assertThat(RecordedLeases.follow(lost, leases(5, 9))).as("a lease was set back").isFalse();
    assertThat(RecordedLeases.follow(lost, leases(6, 1))).as("a lease file is new").isFalse();
  }

  private static List<RecordedLease> leases(long lverOfA, long lverOfB) {
    return List.of(new RecordedLease("a", "/a", lverOfA), new RecordedLease("b", "/b", lverOfB));
  }
}
