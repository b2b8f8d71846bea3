// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.outage;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.store.LeaseStore.RecordRoom;
import dev.leasehold.report.ProblemText;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class StorageSpaceTest {
  @Test
  void aDeviceWarnsWhileAQuarterOfItsRoomForRecordsIsLeftAndDoesNotFlap() {
    assertThat(warning(0.74, false)).isEmpty();
    assertThat(warning(0.76, false))
        .contains(
            "the storage of /dev/vg/leases is running out of space: its area is nearly full, and"
                + " each failover needs room for a new record; enlarge it");
    assertThat(warning(0.74, true)).isPresent();
    assertThat(warning(0.69, true)).isEmpty();
  }

  private static Optional<String> warning(double used, boolean isReported) {
    RecordRoom room = new RecordRoom(used, "its area", "enlarge it");
    return StorageSpace.shortageOf("/dev/vg/leases", room, isReported).map(ProblemText::sentence);
  }
}
