// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.StoreList;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.HostPorts;
import dev.leasehold.guests.record.GuestArchive;
import dev.leasehold.guests.record.GuestRecord;
import dev.leasehold.guests.record.GuestRecord.End;
import dev.leasehold.guests.record.GuestRecord.RecordedLease;
import dev.leasehold.guests.record.GuestStore;
import dev.leasehold.lease.Member;
import dev.leasehold.testkit.NeedsRoot;
import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The commands that read and remove the records of guests. The test itself writes the records. */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
class GuestRecordCommandsTest {
  private static final Instant THEN = Instant.now().minus(Duration.ofDays(31));
  private static final UUID OLD = new UUID(0, 1);
  private static final UUID NEW = new UUID(0, 2);
  private static final String XML = "<domain><name>web</name></domain>";

  private Sandbox box;
  private Sandbox machine;

  /** An empty directory on a storage of its own. */
  private String fast;

  private Path configuration;
  private LeaseStore primary;
  private GuestStore store;

  @BeforeEach
  void aHostWithTheKeyJoins() throws Exception {
    box = Sandbox.create();
    fast = Files.createDirectory(box.directory().resolve("fast")).toString();
    machine = box.mounting("mount -t tmpfs -o mode=755 none " + fast);
    Path own = Files.createDirectory(box.directory().resolve("host"));
    configuration = Files.copy(GuestHost.of(box).configuration(), own.resolve("leasehold.conf"));
    ClusterKey.generate().write(own.resolve("cluster.key"));
    leasehold("daemon").awaitErr("event=lockspace_joined");
    primary = LeaseStore.at(HostPorts.system(), StoreAddress.primary(box.leases().toString()));
    UUID cluster = primary.lockspace().orElseThrow().identity().orElseThrow().id();
    store =
        new GuestStore(
            primary.guestRecords(Claim.Source.NONE),
            own.resolve("cluster.key"),
            own,
            () -> Optional.of(cluster));
  }

  @AfterEach
  void end() throws Exception {
    box.close();
  }

  private Cli leasehold(String... words) throws Exception {
    return machine.startWith(configuration, words);
  }

  /** A guest with HA whose QEMU has crashed. */
  private static GuestRecord crashedWeb(UUID uuid, RecordedLease... leases) {
    return GuestRecord.of(
        GuestRecord.Traits.of(uuid, "web", 1, List.of("/web")),
        new GuestRecord.Run(
            "m2", "kvm2", new Member(2, 1), true, 60, 42, THEN, THEN, false, End.CRASHED),
        List.of(leases));
  }

  @Test
  void aDeletedGuestIsNotListedButAddressableUntilTheCleanup() throws Exception {
    GuestRecord.Traits traits = crashedWeb(OLD).guest();
    store.keep(
        crashedWeb(OLD)
            .with(traits.defined("web", traits.definition().deletedSince(THEN)))
            .ended(End.ON_PURPOSE),
        GuestArchive.of(
            Map.of(
                GuestArchive.RUNNING,
                new ByteArrayInputStream(XML.getBytes(StandardCharsets.UTF_8)))));

    assertThat(leasehold("guests").expect(0).out()).startsWith("no guest is known");
    assertThat(leasehold("guests", "web", "--xml").expect(0).out()).isEqualTo(XML);
    assertThat(leasehold("guests", "web", "--firmware", "local").expect(0).out())
        .contains("DISCARDS");
    assertThat(Path.of(box.environment().get("LEASEHOLD_STATE_DIR"), "guests/firmware/" + OLD))
        .exists();

    store.keep(crashedWeb(NEW), GuestArchive.EMPTY);
    assertThat(leasehold("cleanup", "--dry-run").expect(0).out())
        .contains("Would remove the record of the deleted guest web (" + OLD + ").");
    assertThat(leasehold("cleanup").expect(0).out()).contains("Removed the record of");
    assertThat(store.records()).containsExactly(crashedWeb(NEW));
  }

  @Test
  void aStolenKeyEndsNoHaOff() throws Exception {
    store.keep(crashedWeb(NEW), GuestArchive.EMPTY);
    store.change(NEW.toString(), it -> it.withHa(Optional.of(false)));

    assertThat(leasehold("key", "new", "--stolen").expect(0).out()).contains("guest web: HA off");
    assertThat(store.records()).isEmpty();
    assertThat(store.policy(NEW.toString()).isHaOff()).isTrue();
  }

  @Test
  void aStoreWithTheLeaseOfACrashedGuestIsRemovedOnlyAfterAYes() throws Exception {
    leasehold("stores", "add", "--accept", "shared", fast).expect(0);
    String lockspace = StoreList.read(primary).used().getFirst().lockspace();
    GuestRecord.InStore inFast =
        new GuestRecord.InStore(lockspace, new Member(2, 1), Optional.empty());
    store.keep(
        crashedWeb(NEW, new RecordedLease("a", "/web", 5, Optional.of(inFast))),
        GuestArchive.EMPTY);

    assertThat(leasehold("stores", "remove", fast).expect(ExitCode.USAGE.number()).err())
        .contains("cancels the failover", ": web\n", "add --yes");
    assertThat(StoreList.read(primary).used()).hasSize(1);
    leasehold("stores", "remove", "--yes", fast).expect(0);
    assertThat(StoreList.read(primary).used()).isEmpty();
  }
}
