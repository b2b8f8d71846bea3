// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.TestScripts;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Drains, reboots and the retirement of a host, with two libvirt hosts and the real script of
 * libvirt-guests (docs/guide/maintenance.md). The hosts have no systemd, so a script stands in for
 * {@code systemctl}. The status during a drain and a reboot is left in {@code target/pages}. Run by
 * name only.
 */
@NeedsRoot
@Order(1) // This class takes long, so it begins first.
@Execution(ExecutionMode.CONCURRENT) // Each test has a lab of its own.
class DrainRuns {
  private static final Duration LONG = Duration.ofMinutes(2);
  private static final String CONF = "/etc/leasehold/leasehold.conf";
  private static final String VARIABLES = "/var/lib/libvirt/qemu/nvram/uefi_VARS.fd";
  private static final String LOCAL_ISO = "/var/lib/libvirt/local.iso";
  private static final String SHARED_MEMORY = "leasehold-drain-runs";

  @AfterAll
  static void removeSharedMemory() throws IOException {
    Files.deleteIfExists(Path.of("/dev/shm", SHARED_MEMORY));
  }

  private interface Story {
    void run(LibvirtLab lab) throws Exception;
  }

  private static void play(Story story) throws Exception {
    play(false, story);
  }

  private static void play(boolean hasWatchdogs, Story story) throws Exception {
    LibvirtLab.require();
    String lines =
        "restart_guests = 'all'\nrestart_reserve = 0\nreboot_wait = 3600\nio_timeout = 5\n"
            + (hasWatchdogs ? "watchdog_fire_timeout = 10\ngrace_period = 2\n" : "")
            + LibvirtLab.STATUS_PAGE;
    try (LibvirtLab lab =
        LibvirtLab.up(Map.of("CONF_LINES", lines, "WDMD_FIRE", hasWatchdogs ? "10" : ""))) {
      lab.explained(() -> {
        lab.shareNewKey();
        lab.allowDrains();
        await(
            "both hosts make offers",
            () ->
                lab.leasehold("a", "key", "--json")
                    .output()
                    .matches("(?s)(.*\"last_seen\": *\"){2}.*"));
        story.run(lab);
      });
    }
  }

  @Test
  void aDrainEmptiesAHostWhichThenTakesNoGuests() throws Exception {
    play(lab -> {
      interruptedDrain(lab);
      guest(lab, "web");
      virsh(lab, "a", "start web; autostart web; desc web --config pending-change");
      lab.leasehold("a", "ha", "web", "off").succeeded();
      guest(lab, "brief");
      virsh(lab, "a", "start brief; undefine brief");
      lab.define("a", "diskless");
      virsh(lab, "a", "start diskless");
      startUnmigratable(lab, "snap", false);
      startUnmigratable(lab, "uefi", true);
      lab.leasehold("a", "ha", "uefi", "off").succeeded();

      assertThat(foretold(lab, "a").failed().output())
          .contains("guest web migrated to labb", "guest diskless migrated to labb")
          .contains("run on labb: leasehold migrate diskless laba")
          .contains("guest snap stays: QEMU does not migrate a guest whose <shmem>")
          .contains("Host laba is NOT empty: it still has snap, uefi.");
      lab.awaitEvent("a", "host_drained");
      awaitMoved(lab, "b", "web", "live");
      assertThat(running(lab, "b")).containsExactly("brief", "diskless", "web");
      lab.keepPage("a", "drain");
      assertThat(virsh(lab, "b", "desc web --config")).contains("pending-change");
      assertThat(virsh(lab, "b", "list --autostart --name")).contains("web");
      assertThat(virsh(lab, "a", "list --all --name")).doesNotContain("web");
      assertThat(virsh(lab, "b", "list --transient --name").strip()).isEqualTo("brief");

      assertThat(foretold(lab, "a", "--cold", "--to", "labb").succeeded().output())
          .contains("guest snap moved cold to labb", "guest uefi moved cold", "Host laba is empty");
      assertThat(running(lab, "b")).containsExactly("brief", "diskless", "snap", "uefi", "web");
      lab.on("b", "grep", "-q", "boot order", VARIABLES).succeeded();
      assertThat(virsh(lab, "b", "snapshot-list snap --name").strip()).isEqualTo("one");
      awaitMoved(lab, "b", "snap", "cold");
      assertThat(virsh(lab, "a", "list --all --name").strip()).isEqualTo("slow");
      lab.on("a", "grep", "-q", "boot order", VARIABLES).succeeded();

      reboot(lab, "shutdown");
      for (String host : List.of("a", "b")) {
        await("status names the drain", () -> status(lab, host).contains("host laba is drained"));
      }
      lab.keepPage("b", "drained");
      assertThat(drain(lab, "b", "--dry-run").failed().output())
          .contains("guest web would stay: no other host is available");
      assertThat(lab.leasehold("b", "home", "web").failed().output())
          .contains("guest web stays on labb: its home laba is ");
      assertThat(drain(lab, "a", "--end").succeeded().output())
          .contains("Away from laba: brief, snap, uefi, web.", "leasehold home --host laba");
      lab.awaitEnd("a", "host_drained");
      await("laba takes guests", () -> drain(lab, "b", "--dry-run", "--cold").code() == 0);
      await("the drain has ended", () -> !status(lab, "b").contains("is drained"));
      assertThat(running(lab, "a")).isEmpty();

      lab.leasehold("b", "home", "snap", "uefi", "--set", "labb").succeeded();
      await("two are away", () -> status(lab, "b").contains("away from laba: brief, web"));
      lab.leasehold("b", "home").succeeded();
      assertThat(running(lab, "a")).containsExactly("brief", "web");
      await("all are at home", () -> !status(lab, "b").contains("away from"));
    });
  }

  @Test
  void theDryRunKnowsWhatLibvirtRefusesAndNoGuestIsShutDownForNothing() throws Exception {
    play(lab -> {
      renameAfterAStayOnB(lab);
      lab.sh("a", "truncate -s 1M " + LOCAL_ISO);
      start(lab, "iso", cd(""));
      start(lab, "optional", cd("startupPolicy='optional'"));
      start(lab, "backup", "");
      start(lab, "copy", "");
      start(
          lab,
          "scratch",
          "<disk type='file'><source file='%s'/><target dev='vdb'/><transient/></disk>"
              .formatted(lab.disk("base.raw")));
      lab.sh(
          "a",
          """
          echo "<domainbackup mode='pull'><server transport='unix' socket='/var/lib/libvirt/qemu/nbd'/></domainbackup>" |
            virsh backup-begin backup /dev/stdin
          virsh blockcopy copy vda %s/mirror.raw --transient-job
          """
              .formatted(LibvirtLab.IMAGES));
      startWithoutRecord(lab, "bare");
      List<String> staying = List.of("backup", "bare", "copy", "renamed", "scratch");
      List<String> pids = pids(lab, staying);

      assertThat(foretold(lab, "a").failed().output())
          .containsPattern("guest renamed stays: .* has its name or its UUID")
          .contains("guest optional migrated to labb")
          .contains("guest iso stays: host labb lacks a CD")
          .contains("guest backup stays: a backup of it is under way")
          .contains("guest copy stays: a block job")
          .contains("guest scratch stays: libvirt does not migrate a guest with a transient");
      assertThat(foretold(lab, "a", "--cold").failed().output())
          .contains("guest iso moved cold to labb with an empty CD drive")
          .containsPattern("guest bare stays: .* it has no record");
      assertThat(running(lab, "a")).isEqualTo(staying);
      assertThat(pids(lab, staying)).isEqualTo(pids);
      assertThat(running(lab, "b")).containsExactly("iso", "optional");

      virsh(lab, "a", "domjobabort backup; blockjob copy vda --abort");
      assertThat(foretold(lab, "a").failed().output())
          .contains("guest backup migrated to labb", "guest copy migrated to labb");
    });
  }

  /** Starts a guest on host a of which host b has a copy with its UUID and an earlier name. */
  private static void renameAfterAStayOnB(LibvirtLab lab) {
    guest(lab, "named");
    lab.sh(
        "b",
        "virsh define /dev/stdin <<'END'\n%s\nEND"
            .formatted(virsh(lab, "a", "dumpxml named").replace("named.raw", "restored.raw")));
    virsh(lab, "a", "domrename named renamed; start renamed");
  }

  private static String cd(String attributes) {
    return "<disk type='file' device='cdrom'><source file='%s' %s/><target dev='hdc'/><readonly/></disk>"
        .formatted(LOCAL_ISO, attributes);
  }

  /** Starts a guest on host a that has a disk, and these further devices. */
  private static void start(LibvirtLab lab, String name, String devices) {
    lab.define(Map.of("LEASE_XML", devices), "a", name, lab.disk(name + ".raw"));
    virsh(lab, "a", "start " + name);
    lab.run("wait-boot", "a", name).succeeded();
  }

  /** Starts a guest that has a snapshot, and no record because its disk is read-only. */
  private static void startWithoutRecord(LibvirtLab lab, String name) {
    lab.define("a", name, lab.disk(name + ".raw") + ":ro");
    virsh(lab, "a", "start " + name);
    lab.run("wait-boot", "a", name).succeeded();
    virsh(
        lab, "a", "snapshot-create-as %1$s one --live --memspec /run/%1$s.memory".formatted(name));
  }

  private static List<String> pids(LibvirtLab lab, List<String> guests) {
    return guests.stream().map(it -> lab.sh("a", "cat /run/libvirt/qemu/" + it + ".pid")).toList();
  }

  /** Makes a dry run and then the drain, which must do to each guest what the dry run has said. */
  private static LibvirtLab.Result foretold(LibvirtLab lab, String host, String... options) {
    List<String> before = running(lab, host);
    LibvirtLab.Result dryRun =
        drain(
            lab,
            host,
            Stream.concat(Stream.of("--dry-run"), Stream.of(options)).toArray(String[]::new));
    assertThat(running(lab, host)).isEqualTo(before);
    LibvirtLab.Result drain = drain(lab, host, options);
    String plan =
        dryRun
            .output()
            .replace("would migrate", "migrated")
            .replace("would move", "moved")
            .replace("would stay", "stays");
    assertThat(linesOfGuests(drain.output())).hasSameSizeAs(before).isEqualTo(linesOfGuests(plan));
    assertThat(drain.code()).isEqualTo(dryRun.code());
    return drain;
  }

  private static List<String> linesOfGuests(String output) {
    return output.lines().filter(line -> line.startsWith("guest ")).toList();
  }

  private static void awaitMoved(LibvirtLab lab, String host, String guest, String how) {
    await(
        "the event guest_moved of " + guest,
        () ->
            lab.log(host)
                .lines()
                .anyMatch(line ->
                    Stream.of("event=guest_moved ", "guest " + guest + " ", "how=\"" + how)
                        .allMatch(line::contains)));
  }

  /** The guest's own HA is off, so only the destination in its record can have it started. */
  @Test
  void aColdMoveIsCompletedIfTheDrainedHostLosesItsPower() throws Exception {
    play(
        true,
        lab -> {
          startUnmigratable(lab, "web", false);
          lab.leasehold("a", "ha", "web", "off").succeeded();

          // The power fails at the moment at which the guest has shut down.
          lab.sh(
              "a",
              TestScripts.command(
                  DrainRuns.class, "kill-during-drain.sh", lab.leasehold().toString()));
          runsOnceAfterPowerCut(lab, "a", "b");
          drain(lab, "a", "--end").succeeded();

          // The power fails while the guest, which now ignores its power button, still runs.
          lab.run("wait-boot", "b", "web").succeeded();
          String _ = lab.monitor("b", "web", "o /h 0x602 0");
          lab.sh(
              "b",
              "(virsh qemu-monitor-event web --event POWERDOWN >/run/button 2>&1 &) </dev/null");
          await("laba takes web", () -> drain(lab, "b", "--dry-run", "--cold").code() == 0);
          lab.sh(
              "b",
              "(%s drain --cold >/run/drain.out 2>&1 &) </dev/null".formatted(lab.leasehold()));
          await(
              "the power button was pressed",
              () -> lab.on("b", "grep", "-q", "POWERDOWN", "/run/button").code() == 0);
          runsOnceAfterPowerCut(lab, "b", "a");
        });
  }

  @Test
  void theListOfSnapshotsSurvivesEachInterruptionOfAMigration() throws Exception {
    // These hosts have no systemd to keep the connection of a killed daemon to wdmd open, so a
    // watchdog would reset them.
    play(DrainRuns::interruptMigrations);
  }

  private static void interruptMigrations(LibvirtLab lab) {
    String disk = LibvirtLab.IMAGES + "/web.qcow2";
    lab.sh(
        "a",
        "cp -p %1$s %2$s; qemu-img convert -O qcow2 %1$s %2$s"
            .formatted(lab.disk("web.raw"), disk));
    lab.define("a", "web", disk);
    virsh(lab, "a", "start web; snapshot-create-as web root; snapshot-create-as web left");
    virsh(lab, "a", "snapshot-revert web root; snapshot-create-as web right");

    // libvirt fails when the move has removed a part of the list.
    lab.interruptMigration("a", "web", "labb", "--snapshotname=root", "echo error: no >&2; exit 1");
    awaitSnapshots(lab, "a", "left<root right<root root< *right");

    // libvirt refuses the migration, because somebody has taken a snapshot meanwhile.
    String meanwhile = "virsh snapshot-create-as web late; exec virsh \"$@\"";
    assertThat(lab.interruptMigration("a", "web", "labb", "migrate", meanwhile))
        .contains("web stays");
    String all = "late<right left<root right<root root< *late";
    awaitSnapshots(lab, "a", all);

    // The daemon dies together with the command, and the guest is stopped before the daemon is
    // back.
    String killBoth = "kill -KILL $(cat /run/lab-virtlockd.pid) $command";
    lab.interruptMigration("a", "web", "labb", "migrate", killBoth);
    lab.destroy("a", "web");
    lab.run("start-svc", "a", "virtlockd").succeeded();
    awaitSnapshots(lab, "a", all);

    // The record of the stopped guest follows a new snapshot, so a move would leave none behind.
    virsh(lab, "a", "snapshot-create-as web offline");
    await(
        "the move is allowed", () -> lab.leasehold("b", "migrate", "--dry-run", "web").code() == 0);
    virsh(lab, "a", "snapshot-delete web offline");
    lab.startSoon("a", "web");

    // The command dies after the switch-over, and the destination has a stale list.
    lab.sh(
        "b",
        "virsh define /dev/stdin <<'END'\n%s\nEND"
            .formatted(virsh(lab, "a", "dumpxml web --inactive")));
    String stale =
        virsh(lab, "a", "snapshot-dumpxml web root").replace("<name>root<", "<name>stale<");
    lab.sh(
        "b",
        "virsh snapshot-create web /dev/stdin --redefine --current <<'END'\n%s\nEND"
            .formatted(stale));
    lab.interruptMigration("a", "web", "labb", "migrate", "virsh \"$@\"; kill -KILL $command");
    awaitSnapshots(lab, "b", all);

    // The source loses its power while no libvirt has the list.
    lab.interruptMigration("b", "web", "laba", "migrate", killBoth);
    lab.run("cut", "b").succeeded();
    lab.await("a", "the fencing", () -> lab.leasehold("a", "fenced", "--yes", "labb").code() == 0);
    awaitState(lab, "a", "running (booted)");
    awaitSnapshots(lab, "a", all);
    virsh(lab, "a", "snapshot-revert web left");
  }

  /**
   * Waits until a host lists these snapshots of web with their parents, and then the current one.
   */
  private static void awaitSnapshots(LibvirtLab lab, String host, String expected) {
    String list =
        """
        for name in $(virsh snapshot-list web --name | sort); do
          printf '%s<%s ' $name "$(virsh snapshot-parent web $name 2>/dev/null)"
        done
        echo "*$(virsh snapshot-current web --name)"
        """;
    await(
        "host " + host + " lists " + expected,
        () -> lab.on(host, "sh", "-c", list).output().strip().equals(expected));
  }

  private static void runsOnceAfterPowerCut(LibvirtLab lab, String drained, String other) {
    lab.run("cut", drained).succeeded();
    awaitMoved(lab, other, "web", "cold");
    long joins = lab.timesOfEvent(drained, "lockspace_joined");
    lab.run("boot", drained).succeeded();
    await("the host has joined", () -> lab.timesOfEvent(drained, "lockspace_joined") > joins);
    await(
        "the host knows where web runs",
        () ->
            lab.leasehold(drained, "guests")
                .output()
                .matches("(?s).*web +running +lab" + other + ".*"));
    assertThat(running(lab, other)).containsExactly("web");
    assertThat(running(lab, drained)).isEmpty();
    assertThat(lab.timesOfEvent(other, "guest_moved")).isOne();
  }

  /** The guest has so much random memory that its slow migration would take most of a minute. */
  private static void interruptedDrain(LibvirtLab lab) {
    guest(lab, "slow");
    lab.sh(
        "a",
        """
        head -c 44M /dev/urandom >/var/lib/libvirt/images/noise
        arguments='<arg value="-device"/><arg value="loader,file=/var/lib/libvirt/images/noise,addr=0x1000000,force-raw=on"/>'
        virsh dumpxml slow |
          sed "s|</domain>|<commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'>$arguments</commandline>&|" |
          virsh define /dev/stdin
        virsh start slow
        virsh migrate-setspeed slow 1
        """);
    beginSlowDrain(lab);
    lab.keepPage("b", "migration");
    await(
        "the move is shown",
        () -> lab.leasehold("a", "guests", "--json").output().contains("moved to host labb"));
    lab.sh("a", "kill -INT $(cat /run/drain.pid)");
    await("the drain has ended", () -> lab.sh("a", "cat /run/drain.out").contains("NOT empty"));
    assertThat(lab.sh("a", "cat /run/drain.out"))
        .contains("guest slow stays: its move was cancelled");
    assertThat(running(lab, "a")).containsExactly("slow");

    // The migration outlives the terminal of its command, and another host can cancel it.
    beginSlowDrain(lab);
    lab.sh("a", "kill -HUP $(cat /run/drain.pid)");
    await(
        "the command has ended",
        () -> lab.on("a", "sh", "-c", "test -e /proc/$(cat /run/drain.pid)/exe").code() != 0);
    assertThat(migratesSlowly(lab)).isTrue();
    lab.leasehold("b", "migrate", "--cancel", "slow").succeeded();
    await("the migration has ended", () -> !migratesSlowly(lab));
    assertThat(running(lab, "a")).containsExactly("slow");
    lab.destroy("a", "slow");
  }

  /** A shell makes its background jobs ignore SIGINT, so this resets that signal. */
  private static void beginSlowDrain(LibvirtLab lab) {
    lab.sh(
        "a",
        "(env --default-signal=INT,HUP %s drain >/run/drain.out 2>&1 & echo $! >/run/drain.pid) </dev/null"
            .formatted(lab.leasehold()));
    await("the migration has begun", () -> migratesSlowly(lab));
  }

  private static boolean migratesSlowly(LibvirtLab lab) {
    return lab.virsh("a", "domjobinfo slow").output().contains("Data processed");
  }

  /** Starts a guest with a snapshot that QEMU does not migrate, because it has shared memory. */
  private static void startUnmigratable(LibvirtLab lab, String name, boolean hasVariables) {
    String device =
        "<shmem name='%s'><model type='ivshmem-plain'/><size unit='M'>1</size></shmem>"
            .formatted(SHARED_MEMORY);
    lab.define(Map.of("LEASE_XML", device), "a", name, lab.disk(name + ".raw"));
    if (hasVariables) {
      lab.sh(
          "a",
          TestScripts.command(
              DrainRuns.class,
              "add-firmware.sh",
              VARIABLES,
              "/var/lib/libvirt/images/firmware.fd",
              name));
    }
    virsh(lab, "a", "start %1$s; snapshot-create-as %1$s one --disk-only".formatted(name));
    lab.run("wait-boot", "a", name).succeeded();
  }

  @Test
  void guestsWaitForTheRebootOfTheirHostAndStartElsewhereIfItStaysAway() throws Exception {
    play(lab -> {
      lab.sh("a", "truncate -s 1M " + LOCAL_ISO);
      start(lab, "web", cd(""));
      guest(lab, "off");
      virsh(lab, "a", "start off");
      await("off is recorded", () -> lab.leasehold("b", "guests", "off").code() == 0);
      lab.destroy("a", "off");
      await(
          "its end is recorded",
          () -> lab.leasehold("b", "guests", "off").output().contains("stopped"));

      // From here on, each start of web is made without the CD that its definition names.
      lab.sh("a", "rm " + LOCAL_ISO);
      reboot(lab, "suspend");
      awaitState(lab, "a", "running (restored)");
      await("the event names the CD", () -> lab.log("a").contains(LOCAL_ISO + " is missing"));
      assertThat(running(lab, "a")).containsExactly("web");

      shutDown(lab, "suspend");
      await(
          "status names the offline host", () -> status(lab, "b").contains("host laba is offline"));
      await(
          "web waits",
          () ->
              lab.leasehold("b", "retire", "laba")
                  .failed()
                  .output()
                  .contains("web  waits for its failover"));
      assertThat(running(lab, "b")).isEmpty();
      lab.keepPage("b", "reboot");
      setRebootWait(lab, 5);
      awaitState(lab, "b", "running (booted)");
      lab.keepPage("b", "stayed-away");
      setRebootWait(lab, 3600);

      // The memory that laba has saved is stale now.
      lab.run("boot", "a").succeeded();
      await("laba undefines web", () -> !virsh(lab, "a", "list --all --name").contains("web"));
      await("laba takes web", () -> drain(lab, "b", "--dry-run").code() == 0);
      drain(lab, "b").succeeded();
      drain(lab, "b", "--end").succeeded();
      // That memory was put aside, and is not restored even if somebody puts it back.
      lab.sh("a", "cd /var/lib/libvirt/qemu/save; mv web.save.left-* web.save");
      virsh(lab, "a", "desc web --config pending-change");
      reboot(lab, "shutdown");
      awaitState(lab, "a", "running (booted)");
      assertThat(virsh(lab, "a", "desc web --live")).contains("pending-change");
      assertThat(virsh(lab, "a", "domblklist web")).doesNotContain(LOCAL_ISO);
      assertThat(virsh(lab, "a", "domblklist web --inactive")).contains(LOCAL_ISO);
    });
  }

  @Test
  void aDrainedHostIsRetiredAndThenNamedNowhere() throws Exception {
    play(DrainRuns::retire);
  }

  private static void retire(LibvirtLab lab) {
    guest(lab, "web");
    guest(lab, "off");
    virsh(lab, "a", "start web; start off; destroy off");
    assertThat(drain(lab, "a", "--to", "mistyped").failed().output())
        .contains("the cluster has no host mistyped")
        .doesNotContain("is drained");
    drain(lab, "a").succeeded();
    assertThat(drain(lab, "b", "laba", "--end").succeeded().output())
        .contains("Host laba takes guests again");

    assertThat(lab.leasehold("b", "retire", "laba").failed().output())
        .contains("host laba is alive");
    drain(lab, "a").succeeded();
    shutDown(lab, "shutdown");
    await("web lives on labb", () -> lab.leasehold("b", "guests", "web").output().contains("labb"));
    assertThat(lab.leasehold("b", "retire", "laba").failed().output())
        .contains("off  is stopped")
        .doesNotContain("web");
    assertThat(lab.leasehold("b", "retire", "laba", "--force").succeeded().output())
        .contains("Host laba is retired", "leasehold key new --stolen");
    lab.leasehold("b", "guests", "off", "--forget").succeeded();
    await(
        "status names laba only in incidents that are over",
        () -> !status(lab, "b").replaceAll("(?m)^over .*\\n.*\\n", "").contains("laba"));
    assertThat(lab.leasehold("b", "status", "--all").output())
        .doesNotContainPattern("(?m)^([0-9]+ .*)?laba");
    for (String command : List.of("key", "settings", "check")) {
      assertThat(lab.leasehold("b", command.split(" ", -1)).output()).doesNotContain("laba");
    }
    assertThat(running(lab, "b")).containsExactly("web");
  }

  private static void setRebootWait(LibvirtLab lab, int seconds) {
    reconfigure(lab, "s/^reboot_wait.*/reboot_wait = %d/".formatted(seconds));
  }

  /** Edits the settings of host b with sed, and restarts its daemon. */
  private static void reconfigure(LibvirtLab lab, String edit) {
    lab.sh("b", "sed -i '%s' %s".formatted(edit, CONF));
    lab.run("stop-svc", "b", "virtlockd", "KILL").succeeded();
    lab.run("start-svc", "b", "virtlockd").succeeded();
  }

  private static void reboot(LibvirtLab lab, String onShutdown) {
    shutDown(lab, onShutdown);
    lab.run("boot", "a").succeeded();
    lab.sh("a", "/usr/lib/libvirt/libvirt-guests.sh start");
  }

  /** Stops the services of host a in the order of systemd, and switches the host off. */
  private static void shutDown(LibvirtLab lab, String onShutdown) {
    running(lab, "a").forEach(guest -> lab.run("wait-boot", "a", guest).succeeded());
    lab.sh("a", TestScripts.command(DrainRuns.class, "shut-down-host.sh", onShutdown));
    await(
        "the daemon has ended",
        () -> lab.on("a", "sh", "-c", "test -d /proc/$(cat /run/lab-virtlockd.pid)").code() != 0);
    lab.run("cut", "a").succeeded();
  }

  private static void guest(LibvirtLab lab, String name) {
    String uuid = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8)).toString();
    lab.define(Map.of("DOMUUID", uuid), "a", name, lab.disk(name + ".raw"));
  }

  private static LibvirtLab.Result drain(LibvirtLab lab, String host, String... options) {
    return lab.leasehold(
        host, Stream.concat(Stream.of("drain"), Stream.of(options)).toArray(String[]::new));
  }

  private static String status(LibvirtLab lab, String host) {
    return lab.leasehold(host, "status", "--no-wait").output();
  }

  private static String virsh(LibvirtLab lab, String host, String commands) {
    String said = lab.virsh(host, commands).succeeded().output();
    assertThat(said).doesNotContain("error:");
    return said;
  }

  private static List<String> running(LibvirtLab lab, String host) {
    return virsh(lab, host, "list --name --state-running").strip().lines().sorted().toList();
  }

  private static void awaitState(LibvirtLab lab, String host, String state) {
    await(
        "web is " + state + " on host " + host,
        () -> lab.virsh(host, "domstate web --reason").output().contains(state));
  }

  private static void await(String what, BooleanSupplier condition) {
    eventually(
        what,
        LONG,
        () -> {
          LibvirtLab.pause(1000);
          return condition.getAsBoolean();
        });
  }
}
