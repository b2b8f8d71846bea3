// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import org.junit.jupiter.api.Test;

/**
 * The file server writes a file of root's as the backing file into the header of an image. No start
 * that Leasehold makes may let libvirt give that file to QEMU's user.
 */
@NeedsRoot
class ForgedHeaderRuns {
  private static final String LOCKSPACE = "/mnt/share/leases/__LIBVIRT__DISKS__";
  private static final String IMAGES = "/mnt/share/images/";

  @Test
  void neitherTheStartAfterAnOutageNorTheOneAtBootFollowsTheHeader() throws Exception {
    try (DebianHost host =
        DebianHost.boot(DebianHost.directory("forged-header", ""), "kvm1", "trixie")) {
      host.ok(
          """
          set -e; dpkg -i /mnt/share/leasehold*.deb; install -d -m 777 /mnt/share/images
          printf '%s\\n' 'io_timeout = 3' 'watchdog_fire_timeout = 10' 'outage_tolerance = 1' \\
            'host_id = 1' 'restart_guests = "chosen"' >>/etc/leasehold/leasehold.conf
          (umask 077; truncate -s 1M /etc/secret)
          qemu-img create -q -f qcow2 -b /etc/secret -F raw /root/forged.qcow2
          cd /mnt/share/images; qemu-img create -q -f qcow2 base.qcow2 1M
          qemu-img create -q -f qcow2 -b base.qcow2 -F qcow2 stopped.qcow2
          qemu-img create -q -f qcow2 -o data_file=$PWD/split.raw split.qcow2 1M
          cp /root/forged.qcow2 booted.qcow2
          # XML does not allow this character, so libvirt writes a status file that cannot be parsed.
          spoiler=$(printf '\\357\\277\\277'); mkdir $spoiler
          qemu-img create -q -f qcow2 -b $PWD/$spoiler/../../../../etc/secret -F raw spoilt.qcow2
          """);
      host.until("leasehold setup --yes --accept shared --accept watchdog /mnt/share/leases");
      new PatternGuest("stopped", IMAGES + "stopped.qcow2").define(host, "");
      new PatternGuest("booted", IMAGES + "booted.qcow2").define(host, "");
      new PatternGuest("spoilt", IMAGES + "spoilt.qcow2").define(host, "");
      new PatternGuest("split", IMAGES + "split.qcow2").define(host, "");
      host.until("virsh start stopped");
      host.ok("virsh start split");

      host.ok("dd if=/root/forged.qcow2 of=" + IMAGES + "stopped.qcow2 conv=notrunc");
      host.ok("cp %1$s /root/lockspace && truncate -s 0 %1$s".formatted(LOCKSPACE));
      host.until("virsh domstate stopped | grep 'shut off'");
      host.until("virsh domstate split | grep 'shut off'");
      host.ok("dd if=/root/lockspace of=" + LOCKSPACE + " conv=notrunc");
      host.until("virsh domstate stopped | grep running");
      host.until("virsh domstate split | grep running"); // An honest data file is no obstacle.

      assertThat(host.ok("stat -c %U /etc/secret").strip()).isEqualTo("root");
      assertThat(host.ok("virsh dumpxml stopped")).contains("base.qcow2").doesNotContain("secret");

      host.ok("virsh destroy stopped && virsh destroy split");
      host.ok("virsh autostart booted && virsh autostart spoilt");
      host.reboot();

      assertThat(host.until("leasehold events --json | grep -z 'autostart_skipped.*spoilt'"))
          .contains("/etc/secret", "cannot be read");
      assertThat(host.ok("stat -c %U /etc/secret").strip()).isEqualTo("root");
    }
  }
}
