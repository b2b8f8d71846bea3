// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.console.Failure;
import dev.leasehold.guests.record.GuestStore.Offer;
import dev.leasehold.guests.record.Room;
import dev.leasehold.guests.record.Verdicts;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** When {@code key retire} refuses. GuestFailoverTest changes the key of real hosts. */
class KeyCommandTest {
  private static final Instant NOW = Instant.parse("2026-05-03T10:00:00Z");

  private static Offer offer(String host, long ageSeconds, String... keys) {
    Instant at = NOW.minusSeconds(ageSeconds);
    return new Offer(
        host + at, host, new Member(1, 1), at, Room.of(0), false, Verdicts.NONE, List.of(keys));
  }

  private static HostRecord member(long hostId, String host, String... keys) {
    HostFacts facts =
        new HostFacts("1", true, 0, List.of(), false, true, Optional.empty(), List.of(keys));
    return new HostRecord(new Member(hostId, 1), host, facts, 60, ClusterSettings.NONE);
  }

  /** Members with a host id above 10 are dead. */
  private static List<HostKeys> hosts(List<Offer> offers, HostRecord... members) {
    return HostKeys.of(List.of(members), it -> it.member().hostId() <= 10, offers, NOW);
  }

  @Test
  void aLiveHostWithoutHaCounts() {
    List<HostKeys> hosts =
        hosts(List.of(), member(1, "kvm1", "new", "old"), member(2, "kvm2", "old"));

    assertThatThrownBy(() -> KeyCommand.requireOnAllHosts("new", hosts, NOW, true))
        .hasMessageContaining("lack the new one: kvm2\n");
  }

  @Test
  void aMemberThatIsDeadOrPublishesNoKeyCountsUnlessTheChangeIsForced() throws Failure {
    List<HostKeys> hosts = hosts(List.of(), member(2, "kvm2"), member(13, "kvm3", "old"));

    assertThatThrownBy(() -> KeyCommand.requireOnAllHosts("new", hosts, NOW, false))
        .hasMessageContainingAll("kvm2, kvm3 (unresponsive)", "retire --force");
    KeyCommand.requireOnAllHosts("new", hosts, NOW, true);
  }

  /** kvm1 was reset, kvm2 runs 0.2.0 with HA, and kvm3 has switched HA off. */
  @Test
  void theNewestWordOfEachHostCounts() throws Failure {
    List<HostKeys> hosts =
        hosts(
            List.of(offer("kvm2", 5, "new", "old"), offer("kvm3", 600, "old")),
            member(11, "kvm1", "old"),
            member(1, "kvm1", "new", "old"),
            member(12, "kvm1", "old"),
            member(2, "kvm2"),
            member(3, "kvm3", "new", "old"));

    KeyCommand.requireOnAllHosts("new", hosts, NOW, false);
  }

  @Test
  void aHostThatIsOffCountsUnlessTheChangeIsForced() throws Failure {
    List<Offer> offers = List.of(offer("kvm1", 5, "new", "old"), offer("kvm2", 600, "old"));

    assertThatThrownBy(() -> KeyCommand.requireOnAllHosts("new", hosts(offers), NOW, false))
        .hasMessageContainingAll("lack the new one: kvm2 (last seen", "retire --force");
    KeyCommand.requireOnAllHosts("new", hosts(offers), NOW, true);
  }

  @Test
  void aRunningHostAlwaysCounts() {
    List<Offer> offers = List.of(offer("kvm2", 5, "old"));

    assertThatThrownBy(() -> KeyCommand.requireOnAllHosts("new", hosts(offers), NOW, true))
        .hasMessageContaining("lack the new one: kvm2\n");
  }

  @Test
  void theFormerInstallationOfAHostDoesNotCount() throws Failure {
    List<Offer> offers = List.of(offer("kvm2", 600, "old"), offer("kvm2", 5, "new", "old"));

    KeyCommand.requireOnAllHosts("new", hosts(offers), NOW, false);
  }
}
