// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static dev.leasehold.packaging.PatternGuest.PLAIN;
import static org.assertj.core.api.Assertions.assertThat;

/** Steps and waits for the tests of libvirt's daemon and its guests under systemd. */
final class LibvirtService {
  private LibvirtService() {}

  /**
   * Stops libvirt's daemon on kvm1 while its sockets listen. Neither a crash of a guest nor a
   * restart of Leasehold's daemon may start it. Afterwards the guest must run once.
   *
   * @param unit the name of the daemon's systemd units, without a suffix
   */
  static void staysStoppedThroughACrash(HostPair hosts, String unit) throws Exception {
    DebianHost kvm1 = hosts.kvm1();
    String guest = "orphan-of-" + unit;
    PatternGuest.runningOnKvm1(hosts, guest, PLAIN);
    String lastStart = "systemctl show -p InactiveExitTimestampMonotonic " + unit;
    kvm1.ok("systemctl stop %1$s && systemctl is-active %1$s.socket".formatted(unit));
    String startBeforeTheStop = kvm1.ok(lastStart);

    kvm1.ok("kill -KILL $(cat /run/libvirt/qemu/%s.pid)".formatted(guest));
    awaitEvent(kvm1, "guest_crashed", guest);
    // Each wait also ends if libvirt's daemon runs, so that the test fails at once.
    String unfit =
        "systemctl is-active %s || leasehold status --no-wait --json | grep '\"kind\": \"host_unfit\"'"
            .formatted(unit);
    kvm1.until(unfit);
    assertThat(kvm1.ok(lastStart)).as("after the crash").isEqualTo(startBeforeTheStop);
    kvm1.ok("systemctl restart leasehold");
    kvm1.until("sanlock client gets | grep -x 's [^ ]* *'");
    kvm1.until(unfit);
    assertThat(kvm1.ok(lastStart)).as("after the restart").isEqualTo(startBeforeTheStop);

    kvm1.ok("systemctl start " + unit);
    awaitState(hosts.kvm2(), guest, "running");
    kvm1.until(
        "leasehold status --no-wait --json | grep -z '\"guests\"' | grep -zv '\"kind\":"
            + " \"host_unfit\"'");
    assertThat(processes(hosts, guest)).isEqualTo(1);
  }

  /**
   * Lets libvirtd stop the guests at a shutdown, in place of libvirt-guests.
   *
   * @param settings lines for qemu.conf, which replace those of an earlier call
   */
  static void replaceLibvirtGuests(DebianHost host, String... settings) throws Exception {
    host.ok(
        """
        set -e; systemctl disable --now libvirt-guests; sed -i /^auto_/d /etc/libvirt/qemu.conf
        printf '%%s\\n' 'auto_shutdown_poweroff = "all"' '%s' >>/etc/libvirt/qemu.conf
        systemctl restart libvirtd
        """
            .formatted(String.join("' '", settings)));
  }

  /** Makes a {@link PatternGuest} ignore a shutdown, as soon as it has booted. */
  static void disablePowerButton(DebianHost host, String guest) throws Exception {
    String monitor = "virsh qemu-monitor-command %s --hmp ".formatted(guest);
    host.until(monitor + "'i /h 0x602' | grep '= 0x0100'");
    host.ok(monitor + "'o /h 0x602 0'");
  }

  /** Waits for an event of a guest on a host, and returns its line of the log. */
  static String awaitEvent(DebianHost host, String event, String guest) throws Exception {
    return host.until(
        "journalctl -u leasehold | grep 'event=%s .*guest=\"%s\"'".formatted(event, guest));
  }

  /** Waits until a host reports a guest in a state of docs/reference/report.md. */
  static void awaitState(DebianHost host, String guest, String state) throws Exception {
    host.until(
        "json=$(leasehold guests %s --json); echo \"$json\"; echo \"$json\" | grep -q '\"state\": *\"%s\"'"
            .formatted(guest, state));
  }

  static void awaitRunning(DebianHost host, String guest) throws Exception {
    host.until("virsh domstate %s | grep running".formatted(guest));
  }

  /** Counts the QEMU processes of a guest on both hosts. */
  static long processes(HostPair hosts, String guest) throws Exception {
    String find = "pgrep -f '^[^ ]*qemu-system.*guest=%s,'".formatted(guest);
    return hosts.kvm1().type(find).out().lines().count()
        + hosts.kvm2().type(find).out().lines().count();
  }
}
