// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.TestScripts;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * In a cluster without HA, the file server forges the settings, and points links and the headers of
 * images at a file of root's. No start that Leasehold makes may let libvirt give that file to
 * QEMU's user.
 */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
@Slow
class ShareWriterTest {
  private static final String LOCKSPACE = "/mnt/share/leases/__LIBVIRT__DISKS__";
  private static final String COMMANDS = "/etc/leasehold/leasehold.conf.private";
  private static final String IMAGES = "/mnt/share/images/";

  @Test
  void neitherTheStartAfterAnOutageNorTheOneAtBootOpensThatFile() throws Exception {
    Path directory = DebianHost.directory("share-writer", "");
    try (DebianHost host = DebianHost.boot(directory, "kvm1", "trixie")) {
      host.ok(TestScripts.command(ShareWriterTest.class, "forge-images.sh"));
      host.until("leasehold setup --yes --accept shared --accept watchdog /mnt/share/leases");
      host.ok("leasehold ha off");
      new PatternGuest("stopped", IMAGES + "stopped.qcow2").define(host, "");
      new PatternGuest("booted", IMAGES + "booted.qcow2").define(host, "");
      new PatternGuest("spoilt", IMAGES + "spoilt.qcow2").define(host, "");
      new PatternGuest("split", IMAGES + "split.qcow2").define(host, "");
      host.until("virsh start stopped");
      new PatternGuest("linked", IMAGES + "linked.qcow2").define(host, "");
      host.ok("virsh start split && virsh start linked");
      assertThat(host.ok("stat -L -c %a " + COMMANDS).strip()).isEqualTo("600");
      host.ok("echo 'notify_command = \"touch /root/notified\"' >" + COMMANDS);
      forgeSettings(host, directory);

      host.ok("dd if=/root/forged.qcow2 of=" + IMAGES + "stopped.qcow2 conv=notrunc");
      host.ok("cp %1$s /root/lockspace && truncate -s 0 %1$s".formatted(LOCKSPACE));
      host.until("virsh domstate stopped | grep 'shut off'");
      host.until("virsh domstate split | grep 'shut off'");
      host.until("virsh domstate linked | grep 'shut off'");
      host.ok("ln -sf /etc/secret.qcow2 " + IMAGES + "linked.qcow2");
      host.ok("dd if=/root/lockspace of=" + LOCKSPACE + " conv=notrunc");
      host.until("virsh domstate stopped | grep running");
      host.until("virsh domstate split | grep running"); // An honest data file is no obstacle.

      assertThat(host.ok("stat -c %U /etc/secret").strip()).isEqualTo("root");
      assertThat(host.ok("virsh dumpxml stopped")).contains("base.qcow2").doesNotContain("secret");

      host.until("journalctl -u leasehold | grep 'linked.qcow2 leads through a link'");

      host.ok("virsh destroy stopped && virsh destroy split");
      host.ok("virsh autostart booted && virsh autostart spoilt && virsh autostart linked");
      // A confined QEMU can leave this link behind, and libvirt would write through it.
      host.ok(
          "cd /var/lib/libvirt/qemu; for id in 1 2 3; do mkdir domain-$id-booted; ln -s /etc/secret"
              + " domain-$id-booted/master-key.aes; done");
      host.reboot();

      host.until("leasehold events --json | grep 'autostart_skipped.*spoilt.*cannot be read'");
      host.until("leasehold events --json | grep 'autostart_skipped.*/etc/secret'");
      host.until("leasehold events | grep 'autostart_skipped.*linked.qcow2 leads through a link'");
      host.until("test -e /root/notified");
      assertThat(host.ok("stat -c %U /etc/secret.qcow2").strip()).isEqualTo("root");
      assertThat(host.ok("stat -c %U /etc/secret").strip()).isEqualTo("root");

      checkThatLibvirtRefusesOurSecrets(host);
      checkThatABugReportHasNoSecret(host);
      checkThatAlarmsNeedNoRoomInTmp(host);
    }
  }

  /** The key is first put in the place of its link, as a playbook for version 0.6.0 does. */
  private static void checkThatLibvirtRefusesOurSecrets(DebianHost host) throws Exception {
    String key = "/etc/leasehold/cluster.key";
    host.ok("cp -p %1$s /root/key && mv /root/key %1$s".formatted(key));
    assertThat(host.type("leasehold check").out()).contains(key + " is a file");
    host.ok("systemctl restart leasehold");

    new PatternGuest("thief", IMAGES + "thief.qcow2").define(host, "");
    for (String secret : List.of(key, "/etc/leasehold/private/cluster.key", COMMANDS)) {
      host.ok(
          "qemu-img create -q -f qcow2 -F raw -b %s %sthief.qcow2 1M".formatted(secret, IMAGES));
      assertThat(host.type("virsh start thief").out())
          .contains("Cannot access backing file '" + secret);
      assertThat(host.ok("stat -L -c %U " + secret).strip()).isEqualTo("root");
    }
  }

  /** The command needs a temporary file, as {@code mail} does. */
  private static void checkThatAlarmsNeedNoRoomInTmp(DebianHost host) throws Exception {
    host.ok("echo 'notify_command = \"f=$(mktemp) && echo mail >$f\"' >" + COMMANDS);
    host.ok("mount -t tmpfs -o size=1m tmpfs /tmp && systemctl restart leasehold");
    host.until("leasehold test-notify");
    host.ok("rm -rf /tmp/* && leasehold test-notify");
    host.ok("! cat /dev/zero >/tmp/big && leasehold test-notify");
  }

  private static void checkThatABugReportHasNoSecret(DebianHost host) throws Exception {
    // The secret is put where all users can read it, and the start of the daemon moves it.
    host.ok(": >" + COMMANDS);
    host.ok("echo 'notify_command = \"echo hunter2; false\"' >>/etc/leasehold/leasehold.conf");
    host.ok("systemctl restart leasehold");
    assertThat(host.ok("cat /etc/leasehold/leasehold.conf")).doesNotContain("hunter2");
    host.until("leasehold test-notify || journalctl -u leasehold | grep hunter2");

    assertThat(host.ok("leasehold bug-report"))
        .contains("disk_lease_dir = ", "reboot_wait", "a notification has failed: (omitted)")
        .doesNotContain("hunter2");
  }

  private static void forgeSettings(DebianHost host, Path directory) throws Exception {
    host.ok("leasehold settings reboot_wait 77");
    host.until("leasehold events | grep 'reboot_wait is 77'");
    String forged = "leasehold settings 1\nreboot_wait=1\n";
    CRC32C sum = new CRC32C();
    sum.update(forged.getBytes(StandardCharsets.UTF_8));
    Files.writeString(
        directory.resolve("share/leases/.leasehold/settings"),
        forged + "crc32c=%08x\n".formatted(sum.getValue()));
    host.until("leasehold events --json | grep settings_refused");
    host.until("leasehold status | grep 'not sealed'");
    host.ok("grep reboot_wait=77 /var/lib/leasehold/cluster/settings");
  }
}
