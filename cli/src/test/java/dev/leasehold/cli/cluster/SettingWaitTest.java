// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.HostSetup;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.HostPorts;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.hostdaemon.DaemonSighting;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SettingWaitTest {
  private static SettingWait haOn() throws ConfException {
    ConfigFiles files = ConfigFiles.of(ConfFile.empty("l.conf"), ConfFile.empty("q.conf"));
    return new SettingWait(files.config(), Key.RESTART_GUESTS, "all");
  }

  private static Optional<HostRecord> host(String restartGuests, boolean restartsItself) {
    Optional<HostSetup> setup = Optional.of(new HostSetup(List.of(), restartsItself));
    HostFacts facts =
        new HostFacts("test", true, 0, List.of(), false, true, setup, List.of(), Optional.empty());
    ClusterSettings settings = new ClusterSettings(Map.of(Key.RESTART_GUESTS, restartGuests));
    return Optional.of(
        new HostRecord(
            new Member(1, 1), Optional.empty(), "", facts, 60, settings, List.of(), false));
  }

  private static boolean isOver(Optional<HostRecord> host, int seconds) throws ConfException {
    return haOn().isOver(Map.of("kvm1", host), Duration.ofSeconds(seconds));
  }

  @Test
  void onlyAHostThatTakesTheValueByItselfIsWaitedFor() throws Exception {
    assertThat(isOver(host("all", true), 0)).isTrue();
    assertThat(isOver(host("none", true), 30)).isFalse();
    assertThat(isOver(host("chosen", false), 30)).isFalse();
    assertThat(isOver(host("none", true), 45)).isTrue();
    assertThat(isOver(host("none", false), 5)).as("until it has read the setting").isFalse();
    assertThat(isOver(host("none", false), 6)).isTrue();
    assertThat(isOver(Optional.empty(), 6)).isTrue();
  }

  @Test
  void anUnresponsiveHostIsNamedButNotWaitedFor(@TempDir Path directory) throws Exception {
    LeaseStore store =
        LeaseStore.at(
            HostPorts.system(directory.resolve("state")),
            new StoreAddress(directory.resolve("leases").toString()));
    Files.createDirectories(Path.of(store.path()));
    store.createLockspace(UUID.randomUUID(), haOn().config());
    Path file = Path.of(store.address().lockspacePath());
    byte[] bytes = Files.readAllBytes(file);
    MemorySegment area = MemorySegment.ofArray(bytes);
    LeaderRecord lease = LeaderRecord.decode(area, 0).deltaAcquired(1, Name.of("kvm2"), 77, 10);
    lease.encodeSector(area, 0, 512);
    Files.write(file, bytes);
    Fields record =
        new Fields()
            .put("generation", lease.ownerGeneration())
            .put("name", "kvm2")
            .put("version", "1")
            .put("watchdog", true)
            .put("room", 0)
            .put("fire_timeout", 60)
            .put("restart_guests", "chosen");
    store.records().replace("host-1", new RecordKind("host", 1).encode(record));

    Duration waited = Duration.ofSeconds(6);
    assertThat(haOn().isOver(members(store, 77, 15), waited)).isFalse();
    assertThat(haOn().isOver(members(store, 77, 300), waited)).isTrue();
    assertThat(haOn().laggards(members(store, 77, 300))).contains("not in effect yet on kvm2");
    assertThat(haOn().isOver(members(store, 76, 300), waited)).as("it has renewed").isFalse();
  }

  /** The members for a daemon that has seen this timestamp of host id 1 for so many seconds. */
  private static Map<String, Optional<HostRecord>> members(
      LeaseStore store, long timestamp, int seconds) throws IOException {
    Duration none = Duration.ZERO;
    DaemonSighting seen =
        new DaemonSighting(1, timestamp, true, none, Duration.ofSeconds(seconds), none, none, 60);
    return SettingsCommand.members(store, _ -> true, new LiveMembers(Map.of(1L, seen)));
  }

  @Test
  void theHostsThatLackTheValueAreNamed() throws Exception {
    assertThat(haOn().outcome(Map.of("kvm1", host("all", true), "kvm2", host("none", true))))
        .contains("in effect on kvm1.", "not in effect yet on kvm2;");
  }
}
