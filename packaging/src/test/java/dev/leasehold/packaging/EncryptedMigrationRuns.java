// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.TestScripts;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Somebody records the network between two hosts. The hosts have only the ssh keys that the setup
 * has arranged, and their sshd refuses root.
 */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
class EncryptedMigrationRuns {
  private static final String SECRET = "SECRET-IN-MEMORY";

  /** The BIOS loads this sector, which halts. The secret is there twice, as packets may cut one. */
  private static final String BOOT_SECTOR =
      "%-510sU\u00aa".formatted("\u00fa\u00f4\u00eb\u00fd" + SECRET.repeat(2));

  private static final String GUEST =
      """
      <domain type='qemu'><name>web1</name><memory unit='MiB'>32</memory>
      <os><type arch='x86_64' machine='pc'>hvm</type></os>
      <devices><controller type='usb' model='none'/><memballoon model='none'/>
      <disk type='file'><driver type='raw'/><source file='/mnt/share/images/web1.img'/>
      <target dev='vda' bus='virtio'/></disk></devices></domain>
      """;

  private static final String SETUP =
      "leasehold setup --yes --accept shared --accept watchdog /mnt/share/leases";

  @Test
  void theDefaultHidesTheMemoryOfAMigratingGuest() throws Exception {
    Path directory = DebianHost.directory("encrypted-migration", GUEST);
    Files.writeString(directory.resolve("share/sector"), BOOT_SECTOR, ISO_8859_1);
    try (DebianHost kvm1 = DebianHost.boot(directory, "kvm1", "trixie-ssh");
        DebianHost kvm2 = DebianHost.boot(directory, "kvm2", "trixie-ssh")) {
      kvm1.connectTo(kvm2);
      kvm1.ok(TestScripts.command(EncryptedMigrationRuns.class, "prepare-host.sh", "1"));
      kvm2.ok(TestScripts.command(EncryptedMigrationRuns.class, "prepare-host.sh", "2"));
      kvm1.until(SETUP);
      kvm1.ok("leasehold key export >/mnt/share/key");
      kvm2.until(SETUP + " --key-file /mnt/share/key");
      startGuest(kvm1);

      kvm1.until("leasehold migrate --dry-run web1 kvm2");
      assertThat(revealsSecret("leasehold migrate web1 kvm2", kvm1, kvm2)).isFalse();
      kvm1.until("leasehold migrate --dry-run web1 kvm1");
      assertThat(revealsSecret("leasehold migrate web1 kvm1", kvm1, kvm1)).isFalse();
      kvm1.until("leasehold drain --dry-run kvm1");
      assertThat(revealsSecret("leasehold drain kvm1", kvm1, kvm2)).isFalse();
      kvm1.ok("leasehold drain kvm1 --end");
      kvm1.until("leasehold home --dry-run web1");
      assertThat(revealsSecret("leasehold home web1", kvm1, kvm1)).isFalse();

      String tunnel = "journalctl -u leasehold | grep 'slower tunnel'";
      assertThat(kvm1.type(tunnel).out() + kvm2.type(tunnel).out()).isEmpty();

      kvm2.ok(
          "echo 'DisableForwarding yes' >>/etc/ssh/sshd_config.d/hard.conf; systemctl restart ssh");
      kvm1.until("leasehold migrate --dry-run web1 kvm2");
      assertThat(revealsSecret("leasehold migrate web1 kvm2", kvm1, kvm2)).isFalse();
      kvm1.until(tunnel);
      kvm1.until("leasehold migrate web1 kvm1");

      // The control shows that the recording would reveal the secret.
      kvm1.ok("leasehold settings migration_stream plain");
      kvm1.until("grep migration_stream=plain /var/lib/leasehold/cluster/settings");
      kvm1.until("leasehold migrate --dry-run web1 kvm2");
      assertThat(revealsSecret("leasehold migrate web1 kvm2", kvm1, kvm2)).isTrue();
      kvm1.ok("test ! -s /root/.ssh/authorized_keys");

      String login = "virsh -c 'qemu+ssh://kvm1/system?command=leasehold-ssh' hostname";
      kvm2.ok(login);
      kvm2.ok("ip address add 10.9.0.7/24 dev lan; ip route add 10.9.0.1 dev lan src 10.9.0.7");
      assertThat(kvm2.type(login).code()).as("a login from an unpublished address").isNotZero();
      kvm1.until("grep 10.9.0.7 /var/lib/leasehold-migration/.ssh/authorized_keys");
      kvm2.ok(login);

      kvm1.ok("leasehold key new --stolen --force");
      assertThat(kvm2.type(login).code()).as("a login under the stolen key").isNotZero();
    }
  }

  private static void startGuest(DebianHost host) throws Exception {
    host.ok("dd if=/mnt/share/sector of=/mnt/share/images/web1.img bs=1M conv=sync");
    host.ok("virsh define /mnt/share/web1.xml");
    host.until("virsh start web1");
    host.until("virsh qemu-monitor-command --hmp web1 'info registers' | grep 'IP=00007c02'");
  }

  /** Types a command that must move the guest to a host, and searches its packets. */
  private static boolean revealsSecret(String command, DebianHost typist, DebianHost destination)
      throws Exception {
    typist.ok(
        """
        rm -f /run/packets /run/counts; systemd-run --unit=record -p StandardError=file:/run/counts \
          tcpdump -Z root -i lan -B 65536 -U -w /run/packets
        """);
    typist.until("grep listening /run/counts");
    typist.ok(command);
    assertThat(destination.ok("virsh domstate web1")).contains("running");
    // Packets are written in their order, so the recording is complete when it has this one.
    typist.until("bash -c 'echo THE-END >/dev/udp/kvm2/9'; grep -q THE-END /run/packets");
    assertThat(typist.ok("systemctl stop record; cat /run/counts"))
        .contains("\n0 packets dropped by kernel");
    return typist.type("grep -q " + SECRET + " /run/packets").code() == 0;
  }
}
