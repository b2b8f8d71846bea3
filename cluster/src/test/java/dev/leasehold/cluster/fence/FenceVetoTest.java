// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fence;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Whom nobody may switch off because one record is silent. */
class FenceVetoTest {
  private static final long NOW = 1000;

  private static HostView host(long id, String name, long heartbeatAge, HostState state) {
    return new HostView(
        id,
        id,
        1,
        Name.of(name),
        99,
        10,
        1,
        NOW,
        NOW - heartbeatAge,
        0,
        state,
        false,
        false,
        60,
        Respite.NONE);
  }

  private static Optional<String> doubt(String name, HostView... others) {
    HostView unresponsive = host(5, name, 40, HostState.LIVE);
    return FenceVeto.about(
        Name.of(name), unresponsive, List.of(others), "kvm1", Duration.ofSeconds(NOW).toNanos());
  }

  @Test
  void aHostThatIsUnresponsiveAloneIsFenced() {
    assertThat(
            doubt(
                "0123456789abcdef.kvm2",
                host(1, "0123456789abcde0.kvm1", 10, HostState.LIVE),
                host(3, "0123456789abcde3.kvm3", 20, HostState.LIVE),
                host(4, "0123456789abcde4.kvm4", 5000, HostState.DEAD),
                host(6, "0123456789abcde5.kvm2", 5000, HostState.FREE),
                host(7, "kvm2.0123456789ab", 40, HostState.LIVE)))
        .isEmpty();
  }

  /** It has joined with another host id after a crash, or a run of it renews. */
  @Test
  void notOneThatShowsLifeElsewhere() {
    assertThat(doubt("0123456789abcdef.kvm2", host(6, "fedcba9876543210.kvm2", 3, HostState.LIVE)))
        .contains("host id 6 has the same name, apart from a domain");
    assertThat(doubt("0123456789abcdef.kvm2", host(7, "kvm2.0123456789ab", 3, HostState.LIVE)))
        .contains("host id 7 has the same name, apart from a domain");
  }

  /** A host was installed anew with its long name, or somebody signs with that of another one. */
  @Test
  void notOneThatLivesWithAnotherDomain() {
    assertThat(doubt("kvm2.lan", host(6, "fedcba9876543210.kvm2", 3, HostState.LIVE))).isPresent();
    assertThat(doubt("kvm2", host(6, "kvm2.lan", 3, HostState.LIVE))).isPresent();
    assertThat(doubt("kvm2.lan", host(6, "kvm2.example.org", 3, HostState.LIVE))).isPresent();
    assertThat(doubt("kvm2.lan", host(6, "kvm20", 3, HostState.LIVE))).isEmpty();
    assertThat(doubt("10.0.0.2", host(6, "10.0.0.3", 3, HostState.LIVE))).isEmpty();
  }

  @Test
  void notThisHost() {
    assertThat(doubt("0123456789abcdef.kvm1")).contains("its name may refer to this host");
    assertThat(doubt("kvm1.lan")).contains("its name may refer to this host");
  }

  /** It may have left the cluster long ago without a word, and work elsewhere. */
  @Test
  void notOneThatWasUnresponsiveFromTheFirstScan() {
    long first = NOW - 40;
    HostView old =
        new HostView(
            5,
            5,
            1,
            Name.of("kvm7"),
            99,
            10,
            first,
            NOW,
            first,
            0,
            HostState.FAIL,
            false,
            false,
            60,
            Respite.NONE);
    assertThat(FenceVeto.about(Name.of("kvm7"), old, List.of(), "kvm1", 0))
        .contains("this host has never seen its heartbeat");
  }

  /** A command that was stopped from the keyboard says nothing of its host. */
  @Test
  void notTheHostOfARun() {
    assertThat(doubt("kvm2.0123456789ab")).isPresent();
  }

  @Test
  void nobodyWhenSeveralBecomeUnresponsiveAtOnce() {
    assertThat(doubt("0123456789abcdef.kvm2", host(3, "fedcba9876543210.kvm3", 50, HostState.LIVE)))
        .contains("host kvm3 is unresponsive too, so the storage may be at fault");
  }

  /** In a lockspace that was made anew a host id and a generation may be those of another host. */
  @Test
  void notWhoeverHadTheHostIdBefore() {
    Name kvm2 = Name.of("0123456789abcdef.kvm2");
    LeaderRecord record =
        LeaderRecord.freshDelta(Name.of("LS"), Geometry.SECTOR_512, 1)
            .deltaAcquired(5, kvm2, 99, 1);
    assertThat(FenceVeto.isSignedBy(record, kvm2)).isTrue();
    assertThat(FenceVeto.isSignedBy(record, Name.of("fedcba9876543210.kvm3"))).isFalse();
    LeaderRecord marked = record.toBuilder().resourceName(HostNames.fencedBy("kvm1")).build();
    assertThat(FenceVeto.isSignedBy(marked, kvm2)).isTrue();
  }
}
