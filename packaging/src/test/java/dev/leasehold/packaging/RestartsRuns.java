// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * The daemon is killed, restarted and upgraded again and again ({@code -Dleasehold.restarts=N})
 * under a running guest and a registered client, while another host tries all the time to get the
 * guest's disk. In the end both hosts are rebooted under a running guest.
 */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
class RestartsRuns {
  /** One disk by its name, a file of its own on each host: else QEMU's lock would refuse it. */
  private static final String GUEST =
      """
      <domain type='qemu'><name>web1</name><memory unit='MiB'>64</memory>
      <os><type>hvm</type></os><devices><disk type='file' device='disk'>
      <driver name='qemu' type='raw'/><source file='/srv/a.img'/><target dev='sda'/>
      </disk></devices></domain>
      """;

  private static final int ROUNDS = Integer.getInteger("leasehold.restarts", 5);
  private static final String SPACE = "__LIBVIRT__DISKS__";

  /** What an operator, a crash and an upgrade do. */
  private static final List<String> ENDS =
      List.of(
          "systemctl kill --signal=KILL leasehold.service",
          "systemctl restart leasehold.service",
          "systemctl kill --signal=SEGV leasehold.service",
          "systemctl stop --no-block leasehold.service && systemctl start leasehold.service",
          "dpkg -i /mnt/share/leasehold*.deb");

  /** libvirt asks systemd-machined for this scope only where the host has cgroup controllers. */
  private static final String CREATE_SCOPE =
      """
      busctl call org.freedesktop.machine1 /org/freedesktop/machine1 \
        org.freedesktop.machine1.Manager CreateMachine 'sayssusa(sv)' \
        qemu-1-web1 0 libvirt-qemu vm $(cat /run/libvirt/qemu/web1.pid) '' \
        2 After as 1 libvirtd.service Before as 1 virt-guest-shutdown.target
      """;

  /** Restarts the service. Its next process, and only that one, never becomes ready. */
  private static final String BEGIN_SLOW_START =
      """
      set -e
      mkdir -p /run/systemd/system/leasehold.service.d
      cat >/run/systemd/system/leasehold.service.d/slow.conf <<END
      [Service]
      ExecStart=
      ExecStart=/bin/sh -c 'rm /run/slow && exec sleep 99; exec /usr/lib/leasehold/daemon'
      END
      touch /run/slow
      systemctl daemon-reload
      systemctl restart --no-block leasehold
      """;

  private static void setUp(DebianHost host) throws Exception {
    host.ok("truncate -s 10M /srv/a.img");
    host.ok("apt-get install -qq -y /mnt/share/leasehold*.deb");
    host.ok("echo 'lock_manager = \"lockd\"' >>/etc/libvirt/qemu.conf");
    host.ok(
        "printf '%s\\n' 'disk_lease_dir = \"/mnt/share/leases\"' 'io_timeout = 5'"
            + " >>/etc/leasehold/leasehold.conf");
    host.ok("systemctl restart libvirtd");
  }

  @Test
  void guestsAndClientsOutliveTheDaemon() throws Exception {
    Path test = DebianHost.directory("restarts", GUEST);
    try (DebianHost home = DebianHost.boot(test, "kvm1", "trixie");
        DebianHost away = DebianHost.boot(test, "kvm2", "trixie")) {
      home.ok("mkdir /mnt/share/leases");
      setUp(home);
      setUp(away);
      away.ok("timeout 900 apt-get install -qq -y sanlock"); // FreshDebianTest has the other order
      home.ok("virsh create /mnt/share/web1.xml");
      String lease = SPACE + ":client:/mnt/share/client:0";
      home.ok("truncate -s 1M /mnt/share/client && sanlock direct init -r " + lease);
      home.begin(
          "exec sanlock client command -r " + lease + " -c /bin/sleep 9999",
          test.resolve("client"));
      home.until("pgrep -x sleep"); // the client has been told that it has the lease
      home.until(
          "leasehold status --all | grep 'guest web1'"); // and who has the disk is noted down
      String guest = home.ok("pidof qemu-system-x86_64");
      Path tries = test.resolve("tries");
      Process thief =
          away.begin(
              "until [ -e /mnt/share/over ]; do virsh create /mnt/share/web1.xml; sleep 0.5; done",
              tries);
      for (int round = 0; round < ROUNDS; round++) {
        home.ok(ENDS.get(round % ENDS.size()));
        home.until(
            "sanlock client status | grep -c '^r ' | grep -x 2"); // the guest's, the client's
      }
      assertThat(home.ok("systemctl show -p ControlGroup -p CPUWeight leasehold"))
          .as("a sibling of machine.slice, whose weight is 100")
          .contains("ControlGroup=/leasehold.service", "CPUWeight=1000");
      stopsAreCancelled(home);
      String daemon = home.ok("systemctl show -p MainPID leasehold");
      away.ok("leasehold settings restart_first web1");
      home.until("leasehold settings | grep -E '^kvm1 .* web1( |$)'");
      assertThat(home.ok("systemctl show -p MainPID leasehold")).isNotEqualTo(daemon);
      home.until("leasehold status --all | grep 'exclusive.*guest web1'");
      Files.createFile(test.resolve("share").resolve("over"));
      int _ = thief.waitFor();
      assertThat(Files.readString(tries))
          .contains(InUse.byGuest("web1"))
          .doesNotContain("Domain 'web1' created");
      assertThat(home.ok("pidof qemu-system-x86_64")).isEqualTo(guest);
      assertThat(home.ok("journalctl --no-pager -u leasehold"))
          .contains("event=lockspace_resumed")
          .doesNotContain("event=lease_lost", "event=holder_killed", "internal error");
      // This removes the socket, and fails, since the daemon runs.
      assertThat(home.type("systemctl restart virtlockd.socket").code()).isNotZero();
      home.until("test -S /run/libvirt/virtlockd-sock");
      // What it holds is given back as ever.
      home.ok("pkill -x sleep && virsh destroy web1");
      home.until("! sanlock client status | grep '^r '");
      home.ok("timeout 120 systemctl stop leasehold"); // fails if the stop is cancelled
      assertThat(home.type("systemctl is-active leasehold").out())
          .containsAnyOf("inactive", "failed");
      home.ok("systemctl start leasehold"); // virtlockd.socket has been inactive since its restart
      home.ok("virsh create /mnt/share/web1.xml");
      away.until("virsh create /mnt/share/web1.xml 2>&1 | grep 'is in use by guest web1'");
      rebootsUnderRunningGuests(home, away);
    }
  }

  /** The daemon is killed while a stop waits, and then stopped while it starts. */
  private static void stopsAreCancelled(DebianHost host) throws Exception {
    for (String unit : List.of("leasehold", "sanlock")) {
      host.until("systemctl is-active leasehold && systemctl is-active sanlock");
      host.ok("systemctl stop --no-block " + unit);
      host.until("systemctl show -p StatusText leasehold | grep 'keeps running for'");
      assertCancelsStop(host, "systemctl kill --kill-whom=main --signal=KILL leasehold");
    }
    host.ok(BEGIN_SLOW_START);
    host.until("test ! -e /run/slow");
    assertCancelsStop(host, "! systemctl stop leasehold");
    host.ok("rm /run/systemd/system/leasehold.service.d/slow.conf && systemctl daemon-reload");
  }

  /** Connects only after the daemon is back, because a connection would start the daemon, too. */
  private static void assertCancelsStop(DebianHost host, String command) throws Exception {
    String count = "journalctl -t leasehold | grep -c 'the stop is cancelled'";
    int before = Integer.parseInt(host.type(count).out().strip());
    host.ok(command);
    host.until(count + " | grep -x " + (before + 1));
    host.until("systemctl is-active leasehold && systemctl is-active sanlock");
    host.until("sanlock client status | grep -c '^r ' | grep -x 2");
  }

  /** libvirt-guests is off. systemd ends the first guest by its scope; the second has no scope. */
  private static void rebootsUnderRunningGuests(DebianHost home, DebianHost away) throws Exception {
    String scopes = "systemctl list-units --no-legend 'machine-qemu*.scope'";
    if (home.ok(scopes).isEmpty()) {
      home.ok(CREATE_SCOPE);
    }
    assertThat(home.ok(scopes)).contains("web1");
    assertThat(logOfReboot(home)).doesNotContain("still runs");
    away.ok("systemctl mask --now systemd-machined && systemctl restart libvirtd");
    away.until("virsh create /mnt/share/web1.xml");
    assertThat(away.ok(scopes)).isEmpty();
    assertThat(logOfReboot(away))
        .containsSubsequence("guest web1 still runs: sending SIGTERM", "event=lockspace_left");
  }

  /**
   * Returns what the daemon has logged in a reboot, in which it must have given everything back.
   */
  private static String logOfReboot(DebianHost host) throws Exception {
    host.ok("mkdir -p /run/systemd/system/libvirt-guests.service.d");
    host.ok(
        "printf '[Service]\\nExecStop=\\n' >/run/systemd/system/libvirt-guests.service.d/off.conf");
    host.ok("systemctl daemon-reload && journalctl -u leasehold --cursor-file /root/cursor -n 1");
    host.shutDown();
    host.reboot();
    String log = host.ok("journalctl -u leasehold --cursor-file /root/cursor");
    assertThat(log).contains("and nobody has leases").doesNotContain("all leases are kept");
    return log;
  }
}
