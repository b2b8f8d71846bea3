// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.libvirt.FirmwareGuest.Numbers;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import tools.jackson.databind.JsonNode;

/**
 * A guest is its UUID: its record survives copies, new names and older definitions, and has an end.
 * Also shows the refusal of a start without the newest firmware state, and its two overrides. The
 * tests share one lab, and those with power cuts come last. Run by name only.
 */
@NeedsRoot
@Order(2) // This class takes long, so it begins early.
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class GuestIdentityRuns {
  private static final String KEY = "/etc/leasehold/cluster.key";

  private static HaCluster cluster;
  private static LibvirtLab lab;

  @BeforeAll
  static void up() throws IOException {
    FirmwareGuest.require();
    cluster = HaCluster.up("a", "b");
    lab = cluster.lab();
  }

  @AfterAll
  static void down() {
    if (cluster != null) {
      cluster.close();
    }
  }

  @Test
  @Order(1)
  void aDeletedGuestLeavesTheReportAndANewGuestTakesItsName() throws Exception {
    lab.explained(() -> {
      define("a", "temp", UUID.randomUUID(), lab.disk("temp-old.raw"));
      virsh("a", "start temp");
      cluster.awaitState("temp", "running");
      virsh("a", "destroy temp; undefine temp");
      for (String host : cluster.hosts()) {
        cluster.awaitReport(
            host, "no guest temp", report -> HaCluster.guest(report, "temp").isMissingNode());
      }

      UUID successor = UUID.randomUUID();
      define("b", "temp", successor, lab.disk("temp-new.raw"));
      virsh("b", "start temp");
      cluster.awaitState("temp", "running");
      assertThat(reported("a", "temp").path("uuid").asString()).isEqualTo(successor.toString());
      assertThat(cluster.report("a").path("guests").findValuesAsString("name"))
          .containsOnlyOnce("temp");
      virsh("b", "destroy temp");
    });
  }

  @Test
  @Order(2)
  void anOlderDefinitionIsRefusedOnAHostThatHasNeverRunTheGuest() throws Exception {
    lab.explained(() -> {
      UUID uuid = UUID.randomUUID();
      String disk = lab.disk("grown.raw");
      define("a", "grown", uuid, disk);
      define("b", "grown", uuid, disk);
      virsh("b", "setmaxmem grown 96M --config; start grown; destroy grown");
      cluster.awaitState("grown", "stopped");

      assertThat(lab.start("a", "grown").failed().output())
          .contains("is OLDER than the cluster's", "labb", "96 MiB of memory");
      assertThat(lab.leasehold("a", "guests", "grown", "--xml").output()).contains(">98304<");
    });
  }

  @Test
  @Order(3)
  void stateThatItsHostCannotRecordRefusesTheStartUntilThatIsOverridden() throws Exception {
    lab.explained(() -> {
      FirmwareGuest first = new FirmwareGuest(cluster, "first");
      FirmwareGuest second = new FirmwareGuest(cluster, "second");
      List<FirmwareGuest> guests = List.of(first, second);
      // Host b's own files get the number 1, the record gets 2, and only host a has 3.
      for (FirmwareGuest guest : guests) {
        for (String host : List.of("b", "a")) {
          guest.defineOn(host);
          guest.startOn(host);
          guest.writeOn(host);
          guest.stopOn(host);
        }
      }
      moveKeyOfHostA(KEY, KEY + ".away");
      try {
        for (FirmwareGuest guest : guests) {
          runsUnrecordedOnAAndIsRefusedOnB(guest);
        }
        assertThat(startOnB(first, "recorded")).isEqualTo(new Numbers(2, 2));
        assertThat(startOnB(second, "local")).isEqualTo(new Numbers(1, 1));
      } finally {
        moveKeyOfHostA(KEY + ".away", KEY);
      }

      // The override has made the newer state on host a obsolete.
      first.stopOn("b");
      second.stopOn("b");
      second.startOn("a");
      assertThat(second.readOn("a")).isEqualTo(new Numbers(1, 1));
      second.stopOn("a");
    });
  }

  private static void moveKeyOfHostA(String from, String to) {
    lab.run("stop-svc", "a", "virtlockd").succeeded();
    lab.on("a", "mv", from, to).succeeded();
    long joins = lab.timesOfEvent("a", "lockspace_joined");
    lab.run("start-svc", "a", "virtlockd").succeeded();
    cluster.awaitAnother("a", "lockspace_joined", joins);
  }

  private static void runsUnrecordedOnAAndIsRefusedOnB(FirmwareGuest guest) throws IOException {
    String name = guest.name();
    guest.startOn("a");
    assertThat(lab.log("a")).contains("guest %s starts although".formatted(name));
    guest.assertNewestOn("a");
    guest.writeOn("a");
    lab.destroy("a", name);

    assertThat(guest.tryStartOn("b").failed().output())
        .contains(
            "host laba",
            "leasehold guests %s --firmware recorded".formatted(name),
            "leasehold guests %s --firmware local".formatted(name));
  }

  private static Numbers startOnB(FirmwareGuest guest, String choice) throws IOException {
    lab.leasehold("b", "guests", guest.name(), "--firmware", choice).succeeded();
    guest.startOn("b");
    return guest.readOn("b");
  }

  /** QEMU writes the migrated variables into its host's file only when the CPUs start. */
  @Test
  @Order(4)
  void aGuestThatArrivesSuspendedAndIsDestroyedKeepsItsState() throws Exception {
    lab.explained(() -> {
      FirmwareGuest guest = new FirmwareGuest(cluster, "asleep");
      guest.defineOn("a");
      guest.startOn("a");
      guest.writeOn("a");
      virsh("a", "suspend asleep");
      lab.run("migrate", "a", "asleep", "--persistent").succeeded();
      // A start before the end is recorded may be refused with "try again". The simulator plays
      // that in a-start-overtakes-the-end-of-a-suspended-arrival.txt.
      guest.stopOn("b");

      guest.startOn("b");
      guest.assertNewestOn("b");
      guest.stopOn("b");
    });
  }

  /** The two guests share one power cut, because a failover takes a minute. */
  @Test
  @Order(5)
  void aRenamedGuestAndTheOriginalOfACopyFailOver() throws Exception {
    lab.explained(() -> {
      drainAndRename();
      runACopy();
      for (String guest : List.of("renamed", "original")) {
        cluster.awaitReport(
            "b",
            "that guest %s would fail over".formatted(guest),
            report -> HaCluster.guest(report, guest).path("ha").asString().equals("on"));
      }

      lab.run("cut", "b").succeeded();
      try {
        for (String guest : List.of("renamed", "original")) {
          cluster.awaitEvent("a", "guest_restarted", guest);
          assertThat(cluster.processes(guest)).containsExactly("a");
        }
        assertThat(virsh("a", "domblklist original")).contains("original.raw");
        assertThat(virsh("a", "list --all --name")).doesNotContain("drained");
        virsh("a", "destroy renamed; destroy original");
      } finally {
        lab.run("boot", "b").succeeded();
      }
    });
  }

  /** The drain leaves no definition on host a, whose old name would prevent the failover. */
  private static void drainAndRename() {
    cluster.startOnA("drained");
    cluster.awaitState("drained", "running");
    lab.leasehold("a", "drain").succeeded();
    lab.leasehold("a", "drain", "--end").succeeded();
    assertThat(virsh("a", "list --all --name")).doesNotContain("drained");
    virsh("b", "destroy drained; domrename drained renamed");
    lab.startSoon("b", "renamed");
    cluster.awaitState("renamed", "running");
  }

  /**
   * A restore test on host a, which is removed because libvirt allows a UUID only once per host.
   */
  private static void runACopy() {
    UUID uuid = UUID.randomUUID();
    define("b", "original", uuid, lab.disk("original.raw"));
    virsh("b", "start original");
    cluster.awaitState("original", "running");

    define("a", "copy", uuid, lab.disk("copy.raw"));
    virsh("a", "start copy");
    assertThat(cluster.awaitEvent("a", "duplicate_uuid", "copy")).contains("original");
    assertThat(lab.leasehold("a", "guests", "original", "--xml").succeeded().output())
        .contains("original.raw");
    virsh("a", "destroy copy; undefine copy");
    cluster.awaitState("original", "running");
  }

  @Test
  @Order(6)
  void anAutostartGuestThatHasEndedAsATransientOneStartsOnceAfterAReboot() throws Exception {
    lab.explained(() -> {
      cluster.startOnA("auto");
      virsh("a", "autostart auto");
      lab.run("migrate", "a", "auto").succeeded();
      cluster.awaitReport(
          "a",
          "guest auto on host b",
          report -> HaCluster.guest(report, "auto").path("host").asString().equals("labb"));
      virsh("b", "shutdown auto");
      cluster.await("b", "the guest's end", () -> cluster.processes("auto").isEmpty());
      cluster.awaitReport(
          "a",
          "the end of guest auto",
          report ->
              !List.of("running", "paused")
                  .contains(HaCluster.guest(report, "auto").path("state").asString()));

      lab.run("cut", "a", "b").succeeded();
      for (String host : List.of("b", "a")) {
        lab.run("boot", host).succeeded();
      }

      cluster.awaitState("auto", "running");
      assertThat(cluster.processes("auto")).containsExactly("a");
    });
  }

  private static void define(String host, String guest, UUID uuid, String disk) {
    lab.define(Map.of("DOMUUID", uuid.toString()), host, guest, disk);
  }

  private static JsonNode reported(String host, String guest) {
    return HaCluster.guest(cluster.report(host), guest);
  }

  /** Runs commands of virsh, whose exit code tells only whether the last one has succeeded. */
  private static String virsh(String host, String commands) {
    String said = lab.virsh(host, commands).succeeded().output();
    assertThat(said).doesNotContain("error:");
    return said;
  }
}
