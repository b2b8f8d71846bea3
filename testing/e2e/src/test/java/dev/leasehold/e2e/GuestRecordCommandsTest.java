// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.HostPorts;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.Member;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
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
@Slow
class GuestRecordCommandsTest {
  private static final Instant THEN = Instant.now().minus(Duration.ofDays(31));
  private static final UUID OLD = new UUID(0, 1);
  private static final UUID NEW = new UUID(0, 2);
  private static final String XML = "<domain><name>web</name></domain>";

  private Sandbox box;
  private Cli daemon;
  private Path configuration;
  private LeaseStore leaseStore;
  private GuestStore store;

  @BeforeEach
  void aHostWithTheKeyJoins() throws Exception {
    box = Sandbox.create();
    Path own = Files.createDirectory(box.directory().resolve("host"));
    GuestHost libvirt = GuestHost.of(box);
    configuration = Files.copy(libvirt.configuration(), own.resolve("leasehold.conf"));
    ClusterKey.generate().write(own.resolve("cluster.key"));
    daemon = leasehold("daemon").awaitErr("event=lockspace_joined");
    leaseStore = LeaseStore.at(HostPorts.system(), new StoreAddress(box.leases().toString()));
    UUID cluster = leaseStore.lockspace().orElseThrow().identity().orElseThrow().id();
    store =
        new GuestStore(
            leaseStore.guestRecords(Claim.Source.NONE),
            own.resolve("cluster.key"),
            own,
            () -> Optional.of(cluster));
  }

  @AfterEach
  void end() throws Exception {
    box.close();
  }

  private Cli leasehold(String... arguments) throws Exception {
    return box.startWith(configuration, arguments);
  }

  /** A guest with HA whose QEMU has crashed. */
  private static GuestRecord crashedWeb(UUID uuid) {
    return GuestRecord.of(
        GuestRecord.Traits.of(uuid, "web", 1, List.of("/web")),
        new GuestRecord.Run(
            "m2",
            "kvm2",
            new Member(2, 1),
            true,
            60,
            RunId.ofPid(42),
            THEN,
            THEN,
            false,
            End.CRASHED,
            Optional.empty(),
            false),
        List.of());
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

    assertThat(Sandbox.query(() -> leasehold("guests")).expect(0).out())
        .startsWith("no guest is known");
    assertThat(Sandbox.query(() -> leasehold("guests", "web", "--xml")).expect(0).out())
        .isEqualTo(XML);

    store.keep(crashedWeb(NEW), GuestArchive.EMPTY);
    assertThat(leasehold("cleanup", "--dry-run").expect(0).out())
        .contains("Would remove the record of the deleted guest web (" + OLD + ").");
    assertThat(leasehold("cleanup").expect(0).out()).contains("Removed the record of");
    assertThat(store.records()).containsExactly(crashedWeb(NEW));
  }

  /** The command sees an empty directory in place of the store, so its list is the daemon's. */
  @Test
  void theDaemonReadsTheRecordsForEachListOfGuests() throws Exception {
    daemon.signal("TERM");
    daemon.code();
    Files.writeString(configuration, "\nrestart_guests = \"all\"\n", StandardOpenOption.APPEND);
    leasehold("daemon").awaitErr("event=lockspace_joined");
    Sandbox blind = box.mounting("mount -t tmpfs none " + box.leases());
    Waiting.until(
        "the daemon's first read",
        Cli.TIMEOUT,
        () -> guestsJson(blind).contains("\"read_at\": \""));

    store.keep(crashedWeb(NEW).ended(End.ON_PURPOSE), GuestArchive.EMPTY);
    assertThat(guestsJson(blind)).contains(NEW.toString(), "\"stopped\"", "\"paused_until\": null");
    store.change(NEW.toString(), it -> it.withPause(Instant.now().plus(Duration.ofHours(1))));
    assertThat(guestsJson(blind)).contains("its failover is paused until");
  }

  /** Asks again if a busy machine has kept the daemon from reading in time. */
  private String guestsJson(Sandbox host) throws IOException {
    List<String> answers = new ArrayList<>();
    Waiting.until(
        "an answer",
        Cli.TIMEOUT,
        () -> {
          Cli guests = host.startWith(configuration, "guests", "--json");
          var _ = guests.code();
          answers.add(guests.out());
          return guests.out().contains("\"fault\": null");
        });
    DocumentedJson.check("guests", answers.getLast());
    return answers.getLast();
  }

  @Test
  void aStolenKeyEndsNoHaOff() throws Exception {
    store.keep(crashedWeb(NEW), GuestArchive.EMPTY);
    store.change(NEW.toString(), it -> it.withHa(Optional.of(false)));

    assertThat(leasehold("key", "new", "--stolen").expect(1).err())
        .contains("the definition of guest web, whose host kvm2 is not alive");
    assertThat(store.records()).as("the only copy of the definition").hasSize(1);

    assertThat(leasehold("key", "new", "--stolen", "--force").expect(0).out())
        .contains("guest web: HA off");
    assertThat(HostRecord.readAll(leaseStore.records()).getFirst().facts().keys())
        .as("the command returns when the other hosts can see the new key")
        .isEqualTo(store.keyIds());
    assertThat(store.records()).isEmpty();
    assertThat(store.policy(NEW.toString()).isHaOff()).isTrue();
  }
}
