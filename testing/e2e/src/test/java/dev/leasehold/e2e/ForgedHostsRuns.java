// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.InUse;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/**
 * The largest cluster that a writer of the lease directory can forge; see
 * docs/internals/testing.md.
 */
class ForgedHostsRuns {
  private static final Geometry GEOMETRY = Geometry.SECTOR_512;
  private static final int FIRST_FORGED = 10;
  private static final int LAST_FORGED = 2000;

  /** One character that is not Latin-1 doubles the size of a string. */
  private static final String LONGEST = "\u0100" + "\"".repeat(254);

  @Test
  void theDaemonOutlivesAStoreFullOfForgedHosts() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path page = box.newFile("page");
      GuestHost host =
          GuestHost.of(
              box,
              "watchdog = \"none\"",
              "io_timeout = 10",
              "metrics_listen = \"unix:" + page + "\"");
      Cli daemon = host.daemon();
      Process guest = host.process("sleep", "3000");
      Path disk = box.disk("a.img");
      assertThat(host.start("web1", guest, disk)).isEmpty();
      StatusOutputs outlets = new StatusOutputs(box, host.leases(), host.configuration(), page);

      forgeDeltaLeases(box, false);
      forgeHostRecords(box);
      awaitHosts(daemon, outlets, "unknown|silent|dead");
      // A daemon keeps the last sound record of a host beside a damaged one.
      forgeDeltaLeases(box, true);
      awaitHosts(daemon, outlets, "silent|dead");
      forgeDeltaLeases(box, false);
      daemon.signal("KILL");
      daemon.code();
      daemon = host.daemon();
      awaitHosts(daemon, outlets, "silent|dead");

      assertThat(guest.isAlive()).isTrue();
      assertThat(host.start("web2", host.process(), disk)).contains(InUse.byGuest("web1"));
    }
  }

  private static void assertUnharmed(Cli daemon) throws IOException {
    assertThat(daemon.isAlive()).as(daemon.out()).isTrue();
    assertThat(daemon.err()).doesNotContain("java.lang.OutOfMemoryError", "event=lease_lost");
  }

  /**
   * Waits for the page, and then until the metrics show over 1,000 hosts in these states.
   *
   * <p>On a busy machine the daemon may need longer for an answer than the ten seconds for which it
   * keeps a connection. The request that follows gets that answer, but only if it asks for the same
   * document. So the page and the metrics each have a wait of their own.
   */
  private static void awaitHosts(Cli daemon, StatusOutputs outlets, String states)
      throws Exception {
    Pattern many = Pattern.compile("leasehold_hosts\\{.*state=\"(" + states + ")\"} \\d{4}");
    daemon.await("the page", () -> outlets.served("status.json").contains("lease_count"));
    daemon.await(
        "the forged hosts in the metrics", () -> many.matcher(outlets.served("metrics")).find());
    assertUnharmed(daemon);
  }

  private static void forgeDeltaLeases(Sandbox box, boolean damaged) throws IOException {
    long first = GEOMETRY.deltaOffset(FIRST_FORGED);
    byte[] bytes = new byte[(LAST_FORGED - FIRST_FORGED + 1) * GEOMETRY.sectorSize()];
    for (int id = FIRST_FORGED; id <= LAST_FORGED; id++) {
      LeaderRecord record =
          LeaderRecord.freshDelta(Name.of(LeaseholdConfig.LOCKSPACE), GEOMETRY, 1)
              .deltaAcquired(id, Name.ofOwner(id + LONGEST), 100, 1);
      (damaged ? record.toBuilder().withChecksum(0) : record)
          .encode(MemorySegment.ofArray(bytes), GEOMETRY.deltaOffset(id) - first);
    }
    try (FileChannel file = FileChannel.open(box.lockspace(), StandardOpenOption.WRITE)) {
      assertThat(file.write(ByteBuffer.wrap(bytes), first)).isEqualTo(bytes.length);
    }
  }

  private static void forgeHostRecords(Sandbox box) throws IOException {
    Fields fields =
        new Fields()
            .put("generation", 1)
            .put("owner", LONGEST)
            .put("name", LONGEST)
            .put("version", LONGEST)
            .put("watchdog", true)
            .put("room", 1)
            .put("fire_timeout", 60);
    ClusterSettings.KEYS.forEach(key -> fields.put(key.text(), LONGEST));
    Path records = Files.createDirectories(box.leases().resolve(".leasehold"));
    Path record = Files.write(records.resolve("forged"), new RecordKind("host", 1).encode(fields));
    for (int id = FIRST_FORGED; id <= LAST_FORGED; id++) {
      Files.createLink(records.resolve("host-" + id), record);
    }
  }
}
