// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.TestScripts;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Somebody records the network between two hosts, before and after the steps of SECURITY.md. The
 * hosts have only the ssh keys that the setup has arranged.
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
  void theDocumentedLineHidesTheMemoryOfAMigratingGuest() throws Exception {
    Path directory = DebianHost.directory("encrypted-migration", GUEST);
    Files.writeString(directory.resolve("share/sector"), BOOT_SECTOR, ISO_8859_1);
    Files.writeString(directory.resolve("share/line"), documentedLine() + "\n");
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
      assertThat(revealsSecret("leasehold migrate web1 kvm2", kvm1, kvm2)).isTrue();

      for (DebianHost host : List.of(kvm1, kvm2)) {
        host.ok("cat /mnt/share/line >>/etc/leasehold/leasehold.conf");
        host.ok("systemctl restart leasehold");
      }
      kvm1.until("leasehold migrate --dry-run web1 kvm1");
      assertThat(revealsSecret("leasehold migrate web1 kvm1", kvm1, kvm1)).isFalse();
      kvm1.until("leasehold drain --dry-run kvm1");
      assertThat(revealsSecret("leasehold drain kvm1", kvm1, kvm2)).isFalse();
      kvm1.ok("leasehold drain kvm1 --end");
      kvm1.until("leasehold home --dry-run web1");
      assertThat(revealsSecret("leasehold home web1", kvm1, kvm1)).isFalse();

      String login = "virsh -c 'qemu+ssh://kvm1/system?command=leasehold-ssh' hostname";
      kvm2.ok(login);
      kvm1.ok("leasehold key new --stolen --force");
      assertThat(kvm2.type(login).code()).as("a login under the stolen key").isNotZero();
    }
  }

  private static String documentedLine() throws Exception {
    return Files.readAllLines(Tool.SOURCES.resolve("SECURITY.md")).stream()
        .map(String::strip)
        .filter(line -> line.startsWith("migrate_options = "))
        .findFirst()
        .orElseThrow();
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
