// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Fuzzer;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The readers of the cluster's records, with what the daemon does next with an accepted value. */
class RecordsFuzzTest {
  private static final int ROUNDS = 400;
  private static final UUID ID = new UUID(1, 2);
  private static final ClusterSettings SETTINGS =
      new ClusterSettings(Map.of(Key.WATCHDOG_FIRE_TIMEOUT, "60", Key.RESTART_GUESTS, "all"));

  @TempDir private Path leases;
  @TempDir private Path state;
  private HostSystem host;
  private LeaseStore store;

  @BeforeEach
  void makeTheLockspace() throws IOException {
    Files.createFile(leases.resolve(LeaseholdConfig.LOCKSPACE));
    host = new LinuxHost(new LinuxStorage(), new LinuxClock(), state);
    store = LeaseStore.at(host, new StoreAddress(leases.toString()));
  }

  /** Fuzzes the only record that there is. */
  private static void fuzz(String name, Records records, Fuzzer.Target target) throws IOException {
    Path file = Path.of(records.describe(records.names("").getFirst()));
    Fuzzer.record(
        name,
        ROUNDS,
        Files.readAllBytes(file),
        input -> {
          Files.delete(file); // a file system may flush a file that is truncated and written again
          Files.write(file, input);
          target.read(input);
        });
  }

  @Test
  void settings() throws IOException {
    SETTINGS.write(store.records());
    fuzz(
        "settings",
        store.records(),
        _ ->
            assertThat(ClusterSettings.read(store.records()).fireTimeout().orElse(1))
                .isBetween(1, 3600));
  }

  @Test
  void hostRecord() throws IOException {
    new HostRecord(
            new Member(1, 1),
            Optional.empty(),
            "kvm1",
            new HostFacts("1", true, 0),
            60,
            SETTINGS,
            List.of(),
            false)
        .write(store.records());
    fuzz(
        "host",
        store.records(),
        _ -> {
          HostRecord record = HostRecord.read(store.records(), 1).orElseThrow(IOException::new);
          assertThat(record.fireTimeout()).isBetween(0, 3600);
        });
  }

  @Test
  void aRecordUnderHostIdZeroIsIgnored() throws IOException {
    new HostRecord(
            new Member(1, 1),
            Optional.empty(),
            "kvm1",
            new HostFacts("1", true, 0),
            60,
            SETTINGS,
            List.of(),
            false)
        .write(store.records());
    store.records().replace("host-0", store.records().read("host-1").orElseThrow());
    assertThat(HostRecord.readAll(store.records())).hasSize(1);
  }

  @Test
  void knownStore() throws IOException {
    KnownStore known = new KnownStore(host, store);
    assertThat(known.rememberIdentity(new LockspaceIdentity(ID, 1), List.of("kvm1"))).isEmpty();
    assertThat(known.rememberMember(1, 1, Name.of("kvm1"), "boot")).isEmpty();
    fuzz(
        "known store",
        host.memory("lease-directories"),
        _ -> {
          var _ = known.predecessor("another boot");
          assertThat(known.hostId().orElse(1)).isPositive();
        });
  }

  @Test
  void successor() throws IOException {
    store
        .records()
        .replace(
            "successor", new RecordKind("successor", 1).encode(new Fields().put("path", "/mnt/b")));
    StoreSwitch change =
        new StoreSwitch(host, new KnownStore(host, store), Timing.DEFAULT, _ -> false);
    fuzz(
        "successor",
        store.records(),
        _ -> {
          try {
            change.requireNotLeft();
          } catch (LeaseFailure e) {
            assertThat(e.message()).contains("leasehold setup --recover");
          }
        });
  }

  @Test
  void clusterKey() throws IOException {
    ClusterKey key = ClusterKey.generate().withNewKey();
    byte[] secret = {1, 2, 3};
    Fuzzer.bytes(
        "key",
        ROUNDS,
        key.text().getBytes(StandardCharsets.UTF_8),
        input ->
            assertThat(
                    ClusterKey.parse(new String(input, StandardCharsets.UTF_8))
                        .orElseThrow(IOException::new)
                        .ids())
                .isSubsetOf(key.ids()));
    Fuzzer.bytes(
        "sealed",
        ROUNDS,
        key.seal(secret, secret),
        input -> assertThat(key.open(secret, input)).isEqualTo(secret));
  }
}
