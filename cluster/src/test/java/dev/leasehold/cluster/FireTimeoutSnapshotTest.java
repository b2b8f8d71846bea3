// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Member;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FireTimeoutSnapshotTest {
  @Test
  void aCommandWaitsByTheLongestTimeoutThatAnyHostMayObey(@TempDir Path store) throws Exception {
    Records records = RecordDirectory.readableByAll(store);
    assertThat(FireTimeoutSnapshot.read(records).seconds()).isZero();

    new ClusterSettings(Map.of(Key.WATCHDOG_FIRE_TIMEOUT, "30")).write(records);
    assertThat(FireTimeoutSnapshot.read(records).seconds()).as("a host with sanlock").isEqualTo(60);

    HostFacts facts = new HostFacts("1", true, 0);
    new HostRecord(new Member(7, 1), "kvm7", facts, 150, ClusterSettings.NONE).write(records);
    assertThat(FireTimeoutSnapshot.read(records).seconds()).isEqualTo(150);
  }
}
