// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static dev.leasehold.e2e.Cli.CLOCK;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** One situation after the other, and what all {@link StatusOutputs} say about it. */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class StatusOutputsTest {
  private static final String ALONE = "watchdog = \"none\"";

  /** On a busy machine a dead host is found late, and a living one must not be taken for dead. */
  private static final String PATIENT = "watchdog_fire_timeout = 45";

  /** It was started before libvirt asked for leases. */
  @Test
  void aGuestRunsWithoutALease() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, ALONE);
      Path disk = box.disk("a.img");
      Path notes = Files.createDirectories(box.libvirt().resolve("running"));
      Files.writeString(
          notes.resolve("old.xml"),
          "<domstatus state='running' reason='booted' pid='%d'>\n<domain>"
                  .formatted(host.process().pid())
              + "<uuid>00000000-0000-4000-8000-000000000001</uuid><devices>"
              + "<disk type='file'><source file='%s'/></disk></devices></domain></domstatus>"
                  .formatted(disk));
      StatusOutputs all = StatusOutputs.of(box, host);
      String message = "guest old runs here without leases";
      assertThat(all.assertAllShow(message, 2, false, "why old", "check"))
          .startsWith("NOT PROTECTED: " + message);
      all.ask("why --in-use " + disk, message).expect(75);
    }
  }

  /** The commands see an empty directory in place of the store, so all they say is the daemon's. */
  @Test
  @NeedsRoot
  void commandsBesideTheDaemonReadNoStorage() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, ALONE, "host_name = \"kvm1\"");
      host.daemon();
      Path disk = box.disk("a.img");
      assertThat(host.start("web1", host.process(), disk)).isEmpty();
      Sandbox blind = box.mounting("mount -t tmpfs none " + box.leases());
      String status =
          blind.pollUntil(
              it -> it.contains(" alive ") && !it.contains("NOT "),
              "status",
              "--lease-dir",
              host.leases());
      assertThat(status)
          .contains("kvm1 (here)", "a.img")
          .doesNotContain("__LIBVIRT__DISKS__", "GEN", "host id", "sectors", "PID");
      String link =
          Files.createSymbolicLink(box.directory().resolve("link"), box.leases()).toString();
      blind.pollUntil(
          it -> it.contains(InUse.byGuest("web1")), "why", "" + disk, "--lease-dir", link);
      blind.pollUntil(
          it -> it.startsWith("guest web1 runs"), "why", "web1", "--lease-dir", host.leases());

      // The report has the name that the records of this host's guests have.
      blind.pollUntil(
          it -> it.matches("(?s).*\"host\": \\{\\s*\"name\": \"kvm1\".*"),
          "status",
          "--json",
          "--lease-dir",
          link);
    }
  }

  /** Each host has leases of its own then. */
  @Test
  @NeedsRoot
  void theLeaseDirectoryIsForgotten() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String usual = LeaseholdConfig.DEFAULT_DIRECTORY;
      Sandbox machine = box.mounting("mount -t tmpfs none /var/lib && mkdir -p " + usual);
      StatusOutputs all =
          StatusOutputs.of(
              machine, GuestHost.of(machine, ALONE, "disk_lease_dir = \"" + usual + "\""));
      String message = usual + " is on tmpfs, which no other host sees";
      assertThat(all.assertAllShow(message, 2, false, "why " + box.disk("a.img"), "check"))
          .startsWith("NOT PROTECTED: " + message)
          .contains("; set disk_lease_dir in leasehold.conf to a directory that all hosts share");
    }
  }

  /** The mount only has the type of a shared file system; no server is behind it. */
  @Test
  @NeedsRoot
  void checkNamesAShareThatFollowsSymbolicLinks() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String options = "fd=9,rootmode=40000,user_id=0,group_id=0";
      Sandbox machine =
          box.mounting(
              "mount -i -t fuse.glusterfs -o %s none %s 9<>/dev/fuse"
                  .formatted(options, box.leases()));
      Path configuration = GuestHost.of(box, ALONE, "restart_guests = \"all\"").configuration();
      machine.pollUntilResult(
          it -> it.contains(box.leases() + " is mounted without nosymfollow"),
          "check",
          "--config",
          configuration.toString());
    }
  }

  /** It has room for the lockspace and one lease. */
  @Test
  @NeedsRoot
  void theLeaseDirectoryIsFull() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Sandbox machine = box.mounting("mount -t tmpfs -o size=2560k none " + box.leases());
      GuestHost host = GuestHost.of(machine, ALONE);
      StatusOutputs all = StatusOutputs.of(machine, host);
      Path disk = box.disk("a.img");
      assertThat(host.start("web1", host.process(), disk)).isEmpty();
      String message =
          box.leases() + " is full: no guest can be started whose disk has no lease yet";
      Path other = box.disk("b.img");
      assertThat(all.assertAllShow(message, 1, true, "why " + other, "check"))
          .startsWith("protected, but ");
      assertThat(host.start("db2", host.process(), other)).contains("no space left");
      all.ask("why " + disk, InUse.byGuest("web1")).expect(1);
    }
  }

  /**
   * Its last write may come later than that of the next host, and nothing resets this one. What can
   * neither be flushed nor read looks like a file server that does not answer.
   */
  @Test
  @NeedsRoot
  void leasesAreLostWithoutAWatchdog() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, ALONE, "host_id = 1");
      StatusOutputs all = StatusOutputs.of(box, host);
      Path place = Files.createDirectory(box.directory().resolve("server"));
      Path ready = box.newFile("ready");
      String write = "mount -t binfmt_misc none %s && exec 5>%s/register && touch %s && sleep 300";
      Process guest =
          host.process("unshare", "-m", "sh", "-c", write.formatted(place, place, ready));
      Waiting.until("its open file", Cli.TIMEOUT, () -> Files.exists(ready));
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();
      loseLeases(box, guest);
      String message =
          "(guest web1) was stopped, but what it wrote may still reach none (binfmt_misc)";
      assertThat(all.assertAllShow(message, 2, false, "why web1", "check", "events"))
          .startsWith("NOT PROTECTED: process " + guest.pid())
          .endsWith("Power it off before its guests are started elsewhere");
    }
  }

  /** Another host is silent, then dead, and then back under another host id. */
  @Test
  void guestsAreDownWithTheirHost() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      GuestHost one = GuestHost.of(box, ALONE, PATIENT, "host_name = \"kvm1\"", "host_id = 1");
      Cli daemon = one.daemon();
      Process guest = one.process();
      assertThat(one.start("web1", guest, disk)).isEmpty();
      Sandbox machine = box.otherMachine("two");
      GuestHost two = GuestHost.of(machine, ALONE, PATIENT, "host_id = 2");
      StatusOutputs all = StatusOutputs.of(machine, two);
      all.awaitPage(() -> state(all.status()).equals("alive"));
      assertThat(two.start("web1", two.process(), disk))
          .contains("disk " + disk + " " + InUse.byGuest("web1"))
          .contains(" on host kvm1 (host id 1) since ");

      Processes.killWithGuard(daemon.pid());
      guest.destroyForcibly();
      all.awaitPage(() -> !state(all.status()).equals("alive"));
      assertThat(all.ask("status --no-wait --json", "\"unresponsive\"").out()).contains("kvm1");
      assertThat(all.ask("why web1 --no-wait", "unresponsive").expect(1).out())
          .containsPattern("is unresponsive since " + CLOCK + "; its disks are free at " + CLOCK)
          .endsWith("; if you know that it is off: leasehold fenced kvm1\n");

      String dead = "host kvm1 is down; the disks of guest web1 are free since ";
      assertThat(all.assertAllShow(dead, 2, true))
          .startsWith("GUESTS DOWN: " + dead)
          .endsWith(
              "; make sure that host kvm1 is off, then start it on another host. If it has no"
                  + " watchdog, its disks stay taken until: leasehold fenced kvm1");
      assertThat(all.ask("why web1", "down").expect(1).out())
          .containsPattern("the host is down; its disks are free since " + CLOCK)
          .contains(" is off, then start it on a host where it is defined. If it has no watchdog")
          .endsWith(" leasehold fenced kvm1\n");
      assertThat(all.served("metrics")).contains("leasehold_host_missing{host=\"kvm1\",");

      Sandbox rebooted = box.otherMachine("three");
      StatusOutputs returned =
          StatusOutputs.of(
              rebooted, GuestHost.of(rebooted, ALONE, "host_name = \"kvm1\"", "host_id = 3"));
      String back = "; a host of that name has joined since, as host id 3";
      assertThat(all.assertAllShow(back, 2, true, "why web1"))
          .startsWith("GUESTS DOWN: ")
          .contains(
              back + "; if that is the same host, start it; else make sure that host kvm1 is");
      assertThat(all.served("metrics")).doesNotContain("leasehold_host_missing{");
      assertThat(all.ask("status --no-wait", back).out().lines())
          .filteredOn(line -> line.matches("kvm1 +[a-z]+ .*"))
          .singleElement()
          .satisfies(row -> assertThat(row).doesNotContain("down"));
      all.ask("events", "host kvm1 is back");
      // The host that has returned has one row on its own page, too, and the same verdict.
      assertThat(returned.assertAllShow(back, 2, true)).startsWith("GUESTS DOWN: ");
      assertThat(hosts(returned.status()).filter(host -> host.get("name").equals("kvm1")))
          .filteredOn(host -> host.get("listed").equals(true))
          .singleElement()
          .satisfies(host -> assertThat(host.get("own")).isEqualTo(true));

      // The former host id had no watchdog, so it must be fenced first.
      assertThat(two.start("web1", two.process(), disk)).endsWith("leasehold fenced 1");
      machine.start("fenced", "1", "--yes", "--lease-dir", box.leases().toString()).expect(0);
      assertThat(two.start("web1", two.process(), disk)).isEmpty();
      assertThat(all.assertAllShow("protected: guest web1", 0, true))
          .isEqualTo("protected: guest web1");
    }
  }

  /**
   * Of the first host, as the page has it. It is called silent after the time that a living host
   * may need for a renewal, and no earlier.
   */
  private static String state(Map<?, ?> status) {
    return hosts(status)
        .filter(host -> host.get("host_id").equals(1L))
        .peek(StatusOutputsTest::isUnresponsiveInTime)
        .map(host -> (String) host.get("state"))
        .findFirst()
        .orElse("");
  }

  private static Stream<Map<?, ?>> hosts(Map<?, ?> status) {
    return ((List<?>) status.get("hosts")).stream().map(host -> (Map<?, ?>) host);
  }

  private static void isUnresponsiveInTime(Map<?, ?> host) {
    long longest = Timing.maxPause(Sandbox.IO_TIMEOUT).toSeconds();
    if (host.get("state").equals("unresponsive")) {
      assertThat((Long) host.get("silent_seconds")).isGreaterThan(longest);
    }
  }

  /** This host has lost its leases and is back; its guest was started on another one meanwhile. */
  @Test
  void aGuestRunsElsewhereAfterALoss() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      GuestHost one = GuestHost.of(box, ALONE, PATIENT, "host_name = \"kvm1\"", "host_id = 1");
      StatusOutputs all = StatusOutputs.of(box, one);
      Process guest = one.process();
      assertThat(one.start("web1", guest, disk)).isEmpty();
      Sandbox machine = box.otherMachine("two");
      GuestHost two = GuestHost.of(machine, ALONE, PATIENT, "host_name = \"kvm2\"", "host_id = 2");
      two.daemon().awaitErr("event=lockspace_joined");

      loseLeases(box, guest);
      Process again = two.process();
      Waiting.until("its start elsewhere", Cli.TIMEOUT, () -> starts(two, again, disk));
      all.ask("status --no-wait", "protected").expect(0);
      // It looks at the leases only when somebody asks, and advises no start before.
      assertThat(all.served("status.json")).doesNotContain("\"kind\":\"guests_stopped\"");
      assertThat(all.assertAllShow("protected", 0, true)).isEqualTo("protected");
      all.ask("why web1", "guest web1 runs on host kvm2 (host id 2) since ").expect(0);

      // Given back by its owner; then a third host writes the lease for it.
      Path lease1 = box.leases().resolve(Disk.leaseName(disk.toString()));
      LeaderRecord held = read(lease1, 0);
      again.destroyForcibly();
      Waiting.until("its release", Cli.TIMEOUT, () -> read(lease1, 0).isFree());
      change(lease1, 0, _ -> held.toBuilder().writeId(3).build());
      assertThat(read(lease1, 0).isFree()).isFalse();
      all.ask("why --in-use " + disk, "disk " + disk + " is free").expect(1);
      all.ask("why --in-use web1", "guest web1 can start").expect(1);
      all.ask("status --all --no-wait", "of these free: 1").expect(0);
      assertThat(one.start("web1", one.process(), disk)).isEmpty();
    }
  }

  /**
   * Writes into the record of host id 1 that it has left, until its guest is ended for that. Other
   * hosts need not wait for its death then.
   */
  private static void loseLeases(Sandbox box, Process guest) {
    Waiting.until(
        "the loss",
        Cli.TIMEOUT,
        () -> {
          boolean isOver = !guest.isAlive();
          if (!isOver) {
            change(
                box.lockspace(), Geometry.SECTOR_512.deltaOffset(1), LeaderRecord::deltaReleased);
          }
          return isOver;
        });
  }

  private static boolean starts(GuestHost host, Process guest, Path disk) {
    try {
      return host.start("web1", guest, disk).isEmpty();
    } catch (Exception e) {
      throw new AssertionError(e);
    }
  }

  private static LeaderRecord read(Path file, long at) throws IOException {
    ByteBuffer sector = ByteBuffer.allocate(Geometry.SECTOR_512.sectorSize());
    try (FileChannel channel = FileChannel.open(file)) {
      channel.read(sector, at);
    }
    return LeaderRecord.decode(MemorySegment.ofArray(sector.array()), 0);
  }

  private static void change(Path file, long at, UnaryOperator<LeaderRecord> change)
      throws IOException {
    byte[] sector = new byte[Geometry.SECTOR_512.sectorSize()];
    change.apply(read(file, at)).encode(MemorySegment.ofArray(sector), 0);
    try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
      channel.write(ByteBuffer.wrap(sector), at);
    }
  }
}
