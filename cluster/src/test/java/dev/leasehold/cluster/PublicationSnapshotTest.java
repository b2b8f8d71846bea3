// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PublicationSnapshotTest {
  @Test
  void aCommandWaitsByTheLongestTimeoutThatAnyHostMayObey(@TempDir Path store) throws Exception {
    Records records = RecordDirectory.readableByAll(store);
    assertThat(PublicationSnapshot.read(records).seconds()).isZero();

    new ClusterSettings(Map.of(Key.WATCHDOG_FIRE_TIMEOUT, "30")).write(records);
    assertThat(PublicationSnapshot.read(records).seconds()).as("a host with sanlock").isEqualTo(60);

    HostFacts facts = new HostFacts("1", true, 0);
    new HostRecord(new Member(7, 1), "kvm7", facts, 150, ClusterSettings.NONE).write(records);
    assertThat(PublicationSnapshot.read(records).seconds()).isEqualTo(150);

    LeaderRecord last =
        LeaderRecord.ofHost(2, 5, Name.ofOwner("kvm2")).deltaRenewed(900, 10, HostEvent.NONE);
    assertThat(PublicationSnapshot.read(records).isFoundDead(2, last)).isFalse();
    List<ExpiredRenewal> dead = List.of(ExpiredRenewal.of(2, last));
    new HostRecord(new Member(7, 1), "kvm7", facts, 150, ClusterSettings.NONE, dead).write(records);
    PublicationSnapshot published = PublicationSnapshot.read(records);
    assertThat(published.isFoundDead(2, last)).isTrue();
    assertThat(published.isFoundDead(2, last.deltaRenewed(920, 10, HostEvent.NONE))).isFalse();
  }
}
