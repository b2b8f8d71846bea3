// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.RetiredHosts;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** When {@code key retire} refuses. GuestFailoverTest changes the key of real hosts. */
class KeyCommandTest {
  private static final Instant NOW = Instant.parse("2026-05-03T10:00:00Z");

  private static Offer offer(String host, long ageSeconds, String... keys) {
    Instant at = NOW.minusSeconds(ageSeconds);
    return new Offer(
        host + at,
        host,
        new Member(1, 1),
        at,
        new MemoryCapacity(0, List.of()),
        false,
        Verdicts.NONE,
        List.of(keys),
        Optional.empty(),
        List.of(),
        Bulletin.EMPTY);
  }

  private static HostRecord member(long hostId, String host, String... keys) {
    HostFacts facts =
        new HostFacts(
            "1",
            true,
            0,
            List.of(),
            false,
            true,
            Optional.empty(),
            List.of(keys),
            Optional.empty());
    return new HostRecord(
        new Member(hostId, 1),
        Optional.empty(),
        host,
        facts,
        60,
        ClusterSettings.NONE,
        List.of(),
        false);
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
        .hasMessageContainingAll("kvm2, kvm3 (off or unresponsive)", "retire --force");
    KeyCommand.requireOnAllHosts("new", hosts, NOW, true);
  }

  /** Without HA such a host has no offer, and its delta lease is free. */
  @Test
  void aHostThatWasShutDownCountsUntilItIsRetired(@TempDir Path directory) throws Exception {
    Path empty = Files.writeString(directory.resolve("leasehold.conf"), "");
    LeaseholdConfig config = ConfigFiles.read(empty, directory.resolve("none.conf")).config();
    LeaseStore store =
        LeaseStore.at(
            HostPorts.system(directory.resolve("state")),
            new StoreAddress(directory.resolve("leases").toString()));
    Files.createDirectories(Path.of(store.path()));
    store.createLockspace(UUID.randomUUID(), config);
    Fields record =
        new Fields()
            .put("generation", 1)
            .put("name", "kvm2")
            .put("version", "1")
            .put("watchdog", true)
            .put("room", 0)
            .put("fire_timeout", 60)
            .put("key", "old");
    store.records().replace("host-2", new RecordKind("host", 1).encode(record));
    assertThat(KeyCommand.isPublished(store, "kvm2", List.of("old"))).isTrue();
    assertThat(KeyCommand.isPublished(store, "kvm2", List.of("new", "old"))).isFalse();
    assertThat(KeyCommand.isPublished(store, "kvm3", List.of("new"))).as("no record").isTrue();

    assertThatThrownBy(() -> retire(store, false))
        .hasMessageContainingAll("lack the new one: kvm2 (off", "retire --force");
    retire(store, true);
    RetiredHosts.mark(store.records(), new Member(2, 1));
    retire(store, false);
  }

  private static void retire(LeaseStore store, boolean force) throws Failure, IOException {
    List<HostKeys> hosts =
        KeyCommand.hosts(store, Optional.empty(), List.of("new", "old"), List.of(), NOW);
    KeyCommand.requireOnAllHosts("new", hosts, NOW, force);
  }

  /** kvm1 was reset, kvm2 has HA, and kvm3 has switched HA off. */
  @Test
  void theNewestWordOfEachHostCounts() throws Failure {
    List<HostKeys> hosts =
        hosts(
            List.of(offer("kvm2", 5, "new", "old"), offer("kvm3", 600, "old")),
            member(11, "kvm1", "old"),
            member(1, "kvm1", "new", "old"),
            member(12, "kvm1", "old"),
            member(2, "kvm2", "new", "old"),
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
