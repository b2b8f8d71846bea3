// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Which other hosts could start a guest on a network disk without that disk's lease. */
class NetworkLeasesOfHostsTest {
  private static final String OURS = "0123456789abcdef.kvm2";
  private static final String SANLOCKS = "3f1c2b00-9a8d-4c5e-8f00-0123456789ab.kvm2";

  private static Optional<String> named(String owner, HostState state, HostRecord... records) {
    HostView host =
        new HostView(
            2, 2, 7, Name.of(owner), 99, 10, 1, 2, 1, 0, state, false, false, 60, Respite.NONE);
    return LibvirtService.hostWithoutNetworkLeases(List.of(host), List.of(records));
  }

  private static HostRecord record(boolean leasesNetworkDisks) {
    HostFacts facts =
        new HostFacts(
            "1",
            true,
            0,
            List.of(),
            false,
            leasesNetworkDisks,
            Optional.empty(),
            List.of(),
            Optional.empty());
    return new HostRecord(
        new Member(2, 7),
        Optional.empty(),
        "kvm2",
        facts,
        60,
        ClusterSettings.NONE,
        List.of(),
        false);
  }

  @Test
  void aLiveHostWithSanlocksDaemonIsNamed() {
    assertThat(named(SANLOCKS, HostState.LIVE)).contains("kvm2");
    assertThat(named("configured", HostState.LIVE)).contains("configured");
    assertThat(named(SANLOCKS, HostState.UNKNOWN)).isEmpty();
  }

  @Test
  void aDaemonOfOursIsJudgedByItsRecord() {
    assertThat(named(OURS, HostState.LIVE, record(false))).contains("kvm2");
    assertThat(named(OURS, HostState.LIVE, record(true))).isEmpty();
    assertThat(named("configured", HostState.LIVE, record(true))).isEmpty();
  }

  @Test
  void neitherARunNorADaemonWhoseRecordIsNotReadYetIsNamed() {
    assertThat(named("backup.0123456789ab", HostState.LIVE)).isEmpty();
    assertThat(named(OURS, HostState.LIVE)).isEmpty();
  }
}
