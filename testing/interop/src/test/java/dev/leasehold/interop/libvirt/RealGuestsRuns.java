// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;

/**
 * Guests as virt-install and other tools make them survive one power cut of their host, with real
 * libvirt, swtpm and OVMF (docs/guide/high-availability.md, "What a guest takes along").
 */
@NeedsRoot
class RealGuestsRuns {
  private static final Duration LONG = Duration.ofMinutes(3);
  private static final String IMAGES = "/var/lib/libvirt/images/";
  private static final String SHARE = "/var/lib/libvirt/share";
  private static final String LOCAL_ISO = "/var/lib/libvirt/setup.iso";
  private static final String PASSWORD = "/var/lib/libvirt/password";
  private static final String FIRST = "0x81000010";
  private static final String SECOND = "0x81000011";
  private static final Path TPM =
      Path.of(System.getProperty("leasehold.root"), "testing", "lab", "pair", "tpm.sh");
  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = 5
      watchdog_fire_timeout = 30
      grace_period = 20
      """;

  @Test
  void guestsAsTheyAreMadeSurviveAPowerCut() throws Exception {
    LibvirtLab.require("swtpm_setup", "virt-install", "tpm2_unseal", "xorrisofs");
    try (LibvirtLab lab = LibvirtLab.up(Map.of("WDMD_FIRE", "30", "CONF_LINES", CONF))) {
      lab.explained(() -> new Story(lab).run());
    }
  }

  private record Story(LibvirtLab lab) {
    void run() {
      lab.shareNewKey();
      for (String host : List.of("a", "b")) {
        lab.sh(host, "mkdir -p /var/lib/libvirt/boot");
        lab.sh(
            host,
            "virsh pool-define-as default dir --target %s; virsh pool-start default"
                .formatted(IMAGES));
      }
      uefiGuestMovesByHand();
      encryptedTpm();
      install("a", "cloud", "--cloud-init");
      otherGuests();
      awaitRecord("backup", "backup-begun");
      await("host b has checked all guests", () -> !check().contains("may not fail over"));
      String forecast = check();

      lab.run("cut", "a").succeeded();

      cloudInitOnItsOwnHost();
      for (String guest : List.of("backup", "cloud", "pooled", "setup")) {
        awaitRestart(guest);
      }
      assertThat(lab.log("b"))
          .contains("drive hda is empty, because " + LOCAL_ISO + " is missing on this host");
      assertThat(lab.sh("b", "virsh dumpxml cloud"))
          .contains("<on_reboot>restart")
          .doesNotContain("cloudinit.iso");
      assertThat(lab.sh("b", "virsh dumpxml setup")).doesNotContain(LOCAL_ISO);
      assertThat(lab.sh("b", "virsh dumpxml setup --inactive")).contains(LOCAL_ISO);
      secretsAreUnsealed();
      aCdIsEjectedByHand();
      theOldLocalFileIsNotBooted();
      // The helper is no guest of the cluster; only the table of other holders still names it.
      assertThat(lab.sh("b", "%1$s guests; %1$s status || true".formatted(lab.leasehold())).lines())
          .filteredOn(line -> !line.matches("laba +\\S+/inspected.raw .*"))
          .noneMatch(line -> line.contains("guestfs") || line.contains("DOWN"));
      assertThat(forecast)
          .contains(
              "6 of 8 HA guests would fail over",
              "guest old on laba would not",
              "guest ejected on laba would be tried");
    }

    /** The guest leaves an older TPM state on host b, which the failover must not use. */
    private void uefiGuestMovesByHand() {
      install(
          "b",
          "uefi",
          "--boot uefi --graphics vnc --channel unix,target.type=virtio,target.name=agent");
      String variables = "/var/lib/libvirt/qemu/nvram/uefi_VARS.fd";
      String template = "$(virsh dumpxml uefi | sed -n \"s/.*template='\\([^']*\\)'.*/\\1/p\")";
      await(
          "OVMF writes its variables",
          () -> lab.on("b", "sh", "-c", "cmp -s " + variables + " " + template).code() == 1);
      stopCpus("b", "uefi");
      seal("b", "uefi", FIRST, "before the move");
      String sealed = tpmDigest("b", "uefi");
      lab.sh("b", "virsh destroy uefi; virsh dumpxml uefi >" + IMAGES + "uefi.xml");
      await(
          "the end is recorded",
          () ->
              lab.leasehold("a", "guests", "uefi").output().matches("(?s).*(stopped|shut off).*"));

      lab.sh("a", "virsh define " + IMAGES + "uefi.xml");
      lab.startSoon("a", "uefi");
      assertThat(lab.log("a"))
          .contains(variables + " is replaced by that of the guest's last host");
      awaitTpmUse("a", "uefi", sealed);
      assertThat(unseal("a", "uefi", FIRST)).isEqualTo("before the move");
      seal("a", "uefi", SECOND, "before the cut");
    }

    /** Host b has the secret with which the state is encrypted, and has never had the guest. */
    private void encryptedTpm() {
      UUID secret = new UUID(7, 7);
      for (String host : List.of("a", "b")) {
        lab.sh(
            host,
            """
            printf %%s password >%2$s
            echo "<secret private='yes'><uuid>%1$s</uuid><usage type='vtpm'><name>vault</name></usage></secret>" | virsh secret-define /dev/stdin
            virsh secret-set-value %1$s --file %2$s --plain
            """
                .formatted(secret, PASSWORD));
      }
      start(
          "vault",
          "<tpm model='tpm-tis'><backend type='emulator' version='2.0'><encryption secret='%s'/></backend></tpm>"
              .formatted(secret),
          lab.disk("vault.raw"));
      lab.run("wait-boot", "a", "vault").succeeded();
      seal("a", "vault", FIRST, "encrypted");
    }

    private void otherGuests() {
      lab.sh("a", "truncate -s 1M " + LOCAL_ISO);
      start("setup", cd(LOCAL_ISO), lab.disk("setup.raw"));

      lab.disk("pooled.raw");
      lab.sh("a", "virsh pool-refresh default");
      start(
          "pooled",
          "<disk type='volume'><source pool='default' volume='pooled.raw'/><target"
              + " dev='vda'/></disk>");
      lab.virsh("b", "vol-path", "--pool", "default", "pooled.raw").failed();

      // Host b lacks the directory of this log, so its first try fails.
      lab.sh("a", "mkdir -m 777 /var/lib/libvirt/logs");
      String log = "<serial type='file'><source path='/var/lib/libvirt/logs/ejected'/></serial>";
      start("ejected", cd(lab.disk("tools.iso")) + log, lab.disk("ejected.raw"));
      lab.sh("a", "virsh dumpxml ejected --inactive >" + IMAGES + "ejected.xml");
      lab.sh("b", "virsh define " + IMAGES + "ejected.xml");

      String old = lab.disk("old.raw");
      lab.sh("b", "mkdir %1$s; cp %2$s %1$s".formatted(SHARE, old));
      lab.sh("a", "mkdir %1$s; mount --bind %2$s %1$s".formatted(SHARE, IMAGES));
      start("old", "", SHARE + "/old.raw");

      lab.sh(
          "a",
          """
          truncate -s 64K %1$skernel
          virsh create /dev/stdin <<X
          <domain type='qemu'><name>guestfs-0123456789abcdef</name><memory unit='MiB'>64</memory>
            <os><type>hvm</type><kernel>%1$skernel</kernel></os><on_reboot>destroy</on_reboot>
            <devices><disk type='file'><source file='%2$s'/><target dev='vda'/></disk></devices>
          </domain>
          X
          """
              .formatted(IMAGES, lab.disk("inspected.raw")));
      stopCpus("a", "guestfs-0123456789abcdef");

      // This is the backup that virtnbdbackup --startonly begins.
      start("backup", "", lab.disk("backup.raw"));
      lab.sh(
          "a",
          """
          virsh backup-begin backup /dev/stdin <<X
          <domainbackup mode='pull'><server transport='unix' socket='/var/lib/libvirt/qemu/backup'/>
            <disks><disk name='vda' type='file'><scratch file='/var/lib/libvirt/scratch'/></disk></disks>
          </domainbackup>
          X
          virsh desc backup --live backup-begun
          """);
      assertThat(lab.log("a")).contains("has disk /var/lib/libvirt/scratch");
    }

    private void cloudInitOnItsOwnHost() {
      install("b", "own", "--cloud-init");
      awaitRecord("own", "cloudinit.iso");
      lab.sh("b", "kill -KILL $(cat /run/libvirt/qemu/own.pid)");
      await(
          "the guest runs without its ISO",
          () ->
              lab.state("b", "own").equals("running")
                  && !lab.sh("b", "virsh dumpxml own").contains("cloudinit.iso"));
    }

    private void secretsAreUnsealed() {
      for (String guest : List.of("uefi", "vault")) {
        awaitRestart(guest);
        awaitTpmUse("b", guest, lab.sh("b", "cat " + IMAGES + guest + ".sealed"));
      }
      assertThat(unseal("b", "uefi", SECOND)).isEqualTo("before the cut");
      assertThat(unseal("b", "vault", FIRST)).isEqualTo("encrypted");
      lab.sh("b", "test -s " + tpmState("b", "uefi") + ".replaced-*");
      assertThat(
              lab.sh("b", "f=%s; stat -c '%%a %%U' $f ${f%%/*}".formatted(tpmState("b", "vault"))))
          .doesNotContain("root")
          .matches("600 \\S+\n7[01][01] \\S+");
    }

    private void aCdIsEjectedByHand() {
      await("the first try fails", () -> lab.log("b").contains("/var/lib/libvirt/logs"));
      // A try that has begun before the edit would start the guest with its CD.
      lab.leasehold("b", "guests", "ejected", "--pause", "1h").succeeded();
      await(
          "no try is under way",
          () -> lab.leasehold("b", "why", "ejected").output().contains("failover is paused until"));
      lab.sh(
          "b",
          "virsh change-media ejected hda --eject --config; mkdir -m 777 /var/lib/libvirt/logs");
      lab.leasehold("b", "guests", "ejected", "--pause", "0").succeeded();
      awaitRestart("ejected");
      assertThat(lab.sh("b", "virsh dumpxml ejected; virsh dumpxml ejected --inactive"))
          .doesNotContain("tools.iso");
    }

    private void theOldLocalFileIsNotBooted() {
      await(
          "the old file is refused",
          () -> lab.log("b").contains(SHARE + "/old.raw is not what the guest had"));
      assertThat(lab.state("b", "old")).isNotEqualTo("running");
      lab.sh("b", "mount --bind %s %s".formatted(IMAGES, SHARE));
      awaitRestart("old");
    }

    // ---- guests ----

    private void install(String host, String guest, String options) {
      lab.sh(
          host,
          ("virt-install --connect qemu:///system --virt-type qemu --name %s --memory 128 --osinfo"
                  + " generic --import --network none --noautoconsole --disk %s,bus=virtio %s %s")
              .formatted(
                  guest,
                  lab.disk(guest + ".raw"),
                  options.contains("--graphics") ? "--machine q35" : "--graphics none",
                  options));
    }

    private void start(String guest, String devices, String... disks) {
      lab.define(Map.of("LEASE_XML", devices), "a", guest, disks);
      lab.start("a", guest).succeeded();
    }

    private static String cd(String image) {
      return "<disk type='file' device='cdrom'><source file='%s'/><target dev='hda'/></disk>"
          .formatted(image);
    }

    /** Firmware that finds nothing to boot would keep a processor busy. */
    private void stopCpus(String host, String guest) {
      lab.sh(host, "virsh qemu-monitor-command " + guest + " --hmp stop");
    }

    // ---- the TPM ----

    private String tpmState(String host, String guest) {
      return "/var/lib/libvirt/swtpm/"
          + lab.sh(host, "virsh domuuid " + guest)
          + "/tpm2/tpm2-00.permall";
    }

    private String tpmDigest(String host, String guest) {
      return lab.sh(host, "cksum <" + tpmState(host, guest));
    }

    private void seal(String host, String guest, String handle, String secret) {
      tpm(host, guest, "seal", handle + " '" + secret + "'");
      lab.sh(host, "cksum <%s >%s%s.sealed".formatted(tpmState(host, guest), IMAGES, guest));
    }

    private String unseal(String host, String guest, String handle) {
      return tpm(host, guest, "unseal", handle);
    }

    private String tpm(String host, String guest, String verb, String arguments) {
      String password = guest.equals("vault") ? "PASSWORD_FILE=" + PASSWORD : "";
      return lab.sh(
          host, String.join(" ", password, TPM.toString(), verb, tpmState(host, guest), arguments));
    }

    /**
     * Waits until the guest's own swtpm has written the state, so the file shows what it loaded.
     */
    private void awaitTpmUse(String host, String guest, String digestBefore) {
      await("the firmware starts the TPM", () -> !tpmDigest(host, guest).equals(digestBefore));
      stopCpus(host, guest);
    }

    // ---- hosts ----

    private String check() {
      return lab.leasehold("a", "check").output();
    }

    private void awaitRecord(String guest, String message) {
      await(
          guest + " is recorded",
          () -> lab.leasehold("b", "guests", guest, "--xml").output().contains(message));
    }

    private void awaitRestart(String guest) {
      eventually(
          guest + " is restarted",
          LONG,
          () -> lab.log("b").contains("guest " + guest + " was restarted"));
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
}
