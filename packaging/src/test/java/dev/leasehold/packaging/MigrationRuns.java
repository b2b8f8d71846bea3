// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Two hosts with Debian's sanlock: one changes to Leasehold, as docs/guide/migration.md says, and
 * the other one goes on with the original.
 */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
class MigrationRuns {
  private static final String GUEST =
      """
      <domain type='qemu'><name>web1</name><memory unit='MiB'>64</memory>
      <os><type>hvm</type></os><devices><disk type='file' device='disk'>
      <driver name='qemu' type='raw'/><source file='/mnt/share/a.img'/><target dev='sda'/>
      </disk></devices></domain>
      """;

  private static final String LOCKSPACE = "/mnt/share/leases/__LIBVIRT__DISKS__";

  /** Its default user, without the limits that not every machine lets it set. */
  private static final String ORIGINAL_DAEMON =
      "install -d -o sanlock -g sanlock /run/sanlock && systemd-run --quiet --uid=sanlock"
          + " --gid=sanlock -E SANLOCK_PRIVILEGED=0 -E SANLOCK_RUN_DIR=/run/sanlock"
          + " /usr/sbin/sanlock daemon -D -w 0 -h 0 -l 0";

  @Test
  void oneHostChangesAndTheOtherOneStays() throws Exception {
    Path test = DebianHost.directory("migration", GUEST);
    try (DebianHost changes = DebianHost.boot(test, "kvm1", "trixie");
        DebianHost stays = DebianHost.boot(test, "kvm2", "bookworm")) {
      for (DebianHost host : List.of(changes, stays)) {
        host.ok("groupadd --system --gid 900 sanlock");
        host.ok("apt-get install -qq -y sanlock libvirt-sanlock");
      }
      changes.ok("truncate -s 10M /mnt/share/a.img");
      changes.ok("echo 'sanlock_opts=\"-w 0\"' >/etc/default/sanlock"); // as Debian 12 has it
      change(changes);
      changes.ok("virsh create /mnt/share/web1.xml");
      changes.until("leasehold status --all | grep -q 'guest web1'");
      assertThat(changes.until("leasehold status --all"))
          .contains("/mnt/share/a.img", "guest web1");
      theOldNameMeansTheDaemon(changes);
      changes.until("journalctl -u leasehold | grep 'sanlock daemon started'");
      changes.until("journalctl -u leasehold | grep 'sanlock_opts: -w does not count'");
      theOriginalJoins(stays);
      changes.ok("virsh destroy web1");
      // As RPM packages of sanlock have it.
      changes.ok("echo 'd /run/sanlock 0775 sanlock sanlock -' >/usr/lib/tmpfiles.d/sanlock.conf");
      changes.reboot();
      changes.until("systemctl is-active leasehold.service && systemctl is-active sanlock.service");
      nobodyElseCanPutASocketThere(changes);
      assertThat(changes.ok("runuser -u sanlock -- sanlock client status")).contains("daemon ");
    }
  }

  private static void change(DebianHost host) throws Exception {
    host.ok("systemctl stop sanlock.service");
    host.ok("wdmd"); // has no device, ends, and leaves its socket
    host.until("test -S /run/wdmd/wdmd.sock && ! pgrep -x wdmd");
    host.ok("apt-get install -qq -y /mnt/share/leasehold*.deb");
    host.ok("mkdir /mnt/share/leases; cd /mnt/share; chgrp sanlock leases; chmod 770 leases");
    host.ok(
        "printf '%s\\n' 'group = \"sanlock\"' 'disk_lease_dir = \"/mnt/share/leases\"'"
            + " 'io_timeout = 5' >>/etc/leasehold/leasehold.conf");
    host.ok("systemctl enable --now leasehold.service && sanlock client status");
    host.ok("echo 'lock_manager = \"lockd\"' >>/etc/libvirt/qemu.conf");
    host.ok("systemctl restart libvirtd");
  }

  private static void nobodyElseCanPutASocketThere(DebianHost host) throws Exception {
    String stat = "stat -c '%A %U' /run/sanlock";
    assertThat(host.ok(stat)).isEqualTo("drwxr-xr-x root\n");
    // Whoever installs a package may have this run.
    host.ok("systemd-tmpfiles --create --prefix=/run/sanlock || :");
    assertThat(host.ok(stat)).isEqualTo("drwxr-xr-x root\n");
  }

  /** VDSM, KubeSAN's guide and lvm2's tests do this; the guest runs on. */
  private static void theOldNameMeansTheDaemon(DebianHost host) throws Exception {
    String guest = host.ok("pidof qemu-system-x86_64");
    assertThat(host.ok("pgrep sanlock")).isEqualTo(host.ok("cat /run/sanlock/sanlock.pid"));
    host.ok("mkdir -p /etc/sanlock && echo 'use_watchdog = 0' >/etc/sanlock/sanlock.conf");
    host.ok("systemctl restart sanlock && sanlock client status -D | grep use_watchdog=0");
    host.ok("systemctl stop sanlock && rm /etc/sanlock/sanlock.conf");
    host.ok("groupadd --gid 901 vdsm && usermod -a -G vdsm sanlock");
    host.ok("systemctl start sanlock && sanlock client status -D | grep use_watchdog=1");
    host.ok("grep -w 'Groups:.* 901' /proc/$(cat /run/sanlock/sanlock.pid)/status");
    host.ok("systemctl enable sanlock virtlogd");
    // The original's unit, however it came to be in force again, starts our command.
    host.ok("rm /etc/systemd/system/sanlock.service && systemctl daemon-reload");
    host.type("systemctl restart sanlock");
    host.until("test -e /etc/systemd/system/sanlock.service && systemctl is-active sanlock");
    host.ok("systemctl disable sanlock"); // the next boot starts it all the same
    assertThat(host.ok("pidof qemu-system-x86_64")).isEqualTo(guest);
    host.until("leasehold status --all | grep 'exclusive.*guest web1'");
  }

  private static void theOriginalJoins(DebianHost host) throws Exception {
    host.ok(ORIGINAL_DAEMON);
    host.until("sanlock client status"); // its socket is there before it listens
    String space = "__LIBVIRT__DISKS__:2:" + LOCKSPACE + ":0";
    host.ok("sanlock client add_lockspace -o 5 -s " + space);
    assertThat(host.ok("sanlock client status")).contains("s " + space);
    Tool.Result refused =
        host.type(
            "name=$(printf %s /mnt/share/a.img | md5sum | cut -c-32); sanlock client command"
                + " -r __LIBVIRT__DISKS__:$name:/mnt/share/leases/$name:0 -c /bin/echo got it");
    assertThat(refused.out()).contains("acquire done -").doesNotContain("got it");
    assertThat(refused.code()).isNotZero();
  }
}
