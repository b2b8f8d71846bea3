// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Drains, reboots and the retirement of a host, with two libvirt hosts and the real script of
 * libvirt-guests (docs/guide/maintenance.md). The hosts have no systemd, so a script stands in for
 * {@code systemctl}. The status page during a drain and a reboot is left in {@code target/pages}.
 * Run by name only.
 */
@NeedsRoot
class DrainRuns {
  private static final Duration LONG = Duration.ofMinutes(2);
  private static final String CONF = "/etc/leasehold/leasehold.conf";
  private static final String VARIABLES = "/var/lib/libvirt/qemu/nvram/uefi_VARS.fd";

  private interface Story {
    void tell(LibvirtLab lab) throws Exception;
  }

  private static void play(Story story) throws Exception {
    LibvirtLab.require();
    String lines =
        "restart_guests = 'all'\nrestart_reserve = 0\nreboot_wait = 3600\nio_timeout = 5\n"
            + LibvirtLab.STATUS_PAGE;
    try (LibvirtLab lab = LibvirtLab.up(Map.of("CONF_LINES", lines))) {
      lab.explained(
          () -> {
            lab.shareNewKey();
            lab.allowDrains();
            await(
                "both hosts make offers",
                () -> lab.leasehold("a", "key").output().matches("(?s).*laba.*labb.*"));
            story.tell(lab);
          });
    }
  }

  @Test
  void aDrainEmptiesAHostWhichThenTakesNoGuests() throws Exception {
    play(
        lab -> {
          interruptedDrain(lab);
          guest(lab, "web");
          virsh(lab, "a", "start web; autostart web; desc web --config pending-change");
          lab.leasehold("a", "ha", "web", "off").succeeded();
          guest(lab, "brief");
          virsh(lab, "a", "start brief; undefine brief");
          lab.define("a", "diskless");
          virsh(lab, "a", "start diskless");
          withSnapshot(lab, "snap", false);
          withSnapshot(lab, "uefi", true);
          lab.leasehold("a", "ha", "uefi", "off").succeeded();

          assertThat(drain(lab, "a", "--dry-run").succeeded().output())
              .contains("guest web would migrate to labb", "guest diskless would migrate to labb");
          assertThat(running(lab, "b")).isEmpty();
          assertThat(drain(lab, "a").failed().output())
              .contains(
                  "guest web migrated to labb", "guest snap stays: the migration to labb failed")
              .contains("Host laba is NOT empty: it still has snap, uefi.");
          assertThat(running(lab, "b")).containsExactly("brief", "diskless", "web");
          lab.keepPage("a", "drain");
          assertThat(virsh(lab, "b", "desc web --config")).contains("pending-change");
          assertThat(virsh(lab, "b", "list --autostart --name")).contains("web");
          assertThat(virsh(lab, "a", "list --all --autostart --name")).doesNotContain("web");
          assertThat(virsh(lab, "b", "list --transient --name").strip()).isEqualTo("brief");

          assertThat(drain(lab, "a", "--cold").succeeded().output())
              .contains(
                  "guest snap moved cold to labb", "guest uefi moved cold", "Host laba is empty");
          assertThat(running(lab, "b")).containsExactly("brief", "diskless", "snap", "uefi", "web");
          lab.on("b", "grep", "-q", "boot order", VARIABLES).succeeded();

          reboot(lab, "shutdown");
          for (String host : List.of("a", "b")) {
            await(
                "status names the drain", () -> status(lab, host).contains("host laba is drained"));
          }
          lab.keepPage("b", "drained");
          assertThat(drain(lab, "b", "--dry-run").failed().output())
              .contains("guest web would stay: no other host is available");
          drain(lab, "a", "--end").succeeded();
          await("laba takes guests", () -> drain(lab, "b", "--dry-run").code() == 0);
          await("the drain has ended", () -> !status(lab, "b").contains("is drained"));
          assertThat(running(lab, "a")).isEmpty();
        });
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
        (%s drain >/run/drain.out 2>&1 & echo $! >/run/drain.pid) </dev/null
        """
            .formatted(lab.leasehold()));
    await(
        "the migration has begun",
        () -> lab.virsh("a", "domjobinfo slow").output().contains("Data processed"));
    lab.keepPage("b", "migration");
    assertThat(drain(lab, "a").failed().output()).contains("another \"leasehold drain\" runs");
    lab.sh("a", "kill $(cat /run/drain.pid)"); // A shell makes its background jobs ignore SIGINT.
    await("the drain has ended", () -> lab.sh("a", "cat /run/drain.out").contains("NOT empty"));
    assertThat(lab.sh("a", "cat /run/drain.out"))
        .contains("guest slow stays: the drain was interrupted");
    assertThat(running(lab, "a")).containsExactly("slow");
    lab.destroy("a", "slow");
  }

  /** Starts a guest that libvirt does not migrate, because it has the metadata of a snapshot. */
  private static void withSnapshot(LibvirtLab lab, String name, boolean hasVariables) {
    guest(lab, name);
    if (hasVariables) {
      lab.sh(
          "a",
          """
          echo boot order >%1$s; truncate -s 128K %1$s
          cp /usr/share/seabios/bios-256k.bin %2$s
          virsh dumpxml %3$s | sed "s|</os>|<loader readonly='yes' type='pflash'>%2$s</loader><nvram>%1$s</nvram>&|" |
            virsh define /dev/stdin
          """
              .formatted(VARIABLES, "/var/lib/libvirt/images/firmware.fd", name));
    }
    virsh(lab, "a", "start %1$s; snapshot-create-as %1$s one --disk-only".formatted(name));
    lab.run("wait-boot", "a", name).succeeded();
  }

  @Test
  void guestsWaitForTheRebootOfTheirHostAndStartElsewhereIfItStaysAway() throws Exception {
    play(
        lab -> {
          guest(lab, "web");
          guest(lab, "off");
          virsh(lab, "a", "start web; start off");
          await("off is recorded", () -> lab.leasehold("b", "guests", "off").code() == 0);
          lab.destroy("a", "off");
          await(
              "its end is recorded",
              () -> lab.leasehold("b", "guests", "off").output().contains("stopped"));

          reboot(lab, "suspend");
          awaitState(lab, "a", "running (restored)");
          assertThat(running(lab, "a")).containsExactly("web");

          shutDown(lab, "suspend");
          await(
              "status names the offline host",
              () -> status(lab, "b").contains("host laba is offline"));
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
          lab.destroy("b", "web");
          await(
              "the restore is refused",
              () ->
                  lab.start("a", "web").failed().output().contains("virsh start --force-boot web"));
          lab.startSoon("b", "web");
          await("laba takes web", () -> drain(lab, "b", "--dry-run").code() == 0);
          drain(lab, "b").succeeded();
          drain(lab, "b", "--end").succeeded();
          assertThat(virsh(lab, "a", "dominfo web")).containsPattern("Managed save: +yes");
          virsh(lab, "a", "desc web --config pending-change");
          reboot(lab, "shutdown");
          awaitState(lab, "a", "running (booted)");
          assertThat(virsh(lab, "a", "desc web --live")).contains("pending-change");
        });
  }

  @Test
  void aDrainedHostIsRetiredAndThenNamedNowhere() throws Exception {
    play(DrainRuns::retire);
  }

  /** A command that finds no restart_guests acts as it does in a cluster without HA. */
  private static void drainWithoutHa(LibvirtLab lab) {
    lab.sh("b", "sed -i 's/^restart_guests/#&/' " + CONF);
    assertThat(drain(lab, "b").failed().output()).contains("--to HOST");
    assertThat(lab.leasehold("b", "guests").succeeded().output())
        .contains("HA is off on this host");
    drain(lab, "b", "--to", "laba").succeeded();
    assertThat(running(lab, "a")).containsExactly("web");
    lab.sh("b", "sed -i 's/^#restart_guests/restart_guests/' " + CONF);
  }

  private static void retire(LibvirtLab lab) {
    guest(lab, "web");
    guest(lab, "off");
    virsh(lab, "a", "start web; start off; destroy off");
    assertThat(drain(lab, "a", "--to", "mistyped").failed().output())
        .contains("libvirt on host mistyped cannot be reached")
        .doesNotContain("is drained");
    drain(lab, "a").succeeded();
    drain(lab, "a", "--end").succeeded();
    drainWithoutHa(lab);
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
    await("status names no laba", () -> !status(lab, "b").contains("laba"));
    for (String command : List.of("hosts --all", "key", "settings", "check")) {
      assertThat(lab.leasehold("b", command.split(" ", -1)).output()).doesNotContain("laba");
    }
    assertThat(running(lab, "b")).containsExactly("web");
  }

  private static void setRebootWait(LibvirtLab lab, int seconds) {
    lab.sh("b", "sed -i 's/^reboot_wait.*/reboot_wait = %d/' %s".formatted(seconds, CONF));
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
    lab.sh(
        "a",
        """
        printf '#!/bin/sh\\necho stopping\\n' >/run/systemctl; chmod +x /run/systemctl
        mount --bind /run/systemctl "$(command -v systemctl)"
        mount -t tmpfs tmpfs /etc/default
        echo ON_SHUTDOWN=%s >/etc/default/libvirt-guests
        rm -f /var/lib/libvirt/libvirt-guests
        /usr/lib/libvirt/libvirt-guests.sh stop
        kill $(cat /run/lab-libvirtd.pid /run/lab-virtlockd.pid)
        """
            .formatted(onShutdown));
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
