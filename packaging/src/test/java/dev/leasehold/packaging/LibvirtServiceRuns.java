// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static dev.leasehold.packaging.LibvirtService.awaitEvent;
import static dev.leasehold.packaging.LibvirtService.awaitRunning;
import static dev.leasehold.packaging.LibvirtService.awaitState;
import static dev.leasehold.packaging.LibvirtService.processes;
import static dev.leasehold.packaging.LibvirtService.replaceLibvirtGuests;
import static dev.leasehold.packaging.PatternGuest.PLAIN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.TestScripts;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;

/**
 * Leasehold beside libvirt 11 under systemd: a libvirtd that root has stopped, and the guests that
 * libvirt itself stops at a shutdown and starts at a boot. All tests share one {@link HostPair}.
 */
@NeedsRoot
@Order(1) // This class takes long, so it begins first.
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class LibvirtServiceRuns {
  /** With this line in qemu.conf, only Leasehold starts the guests again after a reboot. */
  private static final String NO_RESTORE = "auto_shutdown_restore = 0";

  private HostPair hosts;
  private DebianHost kvm1;
  private DebianHost kvm2;

  @BeforeAll
  void bootHosts() throws Exception {
    hosts = HostPair.boot("libvirt-service-runs", "trixie");
    kvm1 = hosts.kvm1();
    kvm2 = hosts.kvm2();
  }

  @AfterEach
  void destroyGuests() throws Exception {
    for (DebianHost host : List.of(kvm1, kvm2)) {
      host.type("for guest in $(virsh list --name); do virsh destroy $guest; done");
    }
  }

  @AfterAll
  void endHosts() throws Exception {
    if (hosts != null) { // It is null if the hosts did not boot.
      hosts.close();
    }
  }

  @Test
  @Order(1) // The other tests switch high availability on.
  void aHostWithoutHighAvailabilityReportsAHaltedGuest() throws Exception {
    PatternGuest.onBothHosts(hosts, "hung", PLAIN);
    kvm1.ok(
        """
        set -e; echo "<watchdog model='ib700' action='pause'/>" | virsh attach-device hung /dev/stdin --config
        virsh start hung; virsh qemu-monitor-command hung --hmp 'o /b 0x443 14'
        """);

    assertThat(awaitEvent(kvm1, "guest_halted", "hung")).contains("halt=\"watchdog\"");
    kvm1.until("leasehold status --no-wait --json | grep '\"guest_halted\"'");
  }

  @Test
  @Order(2)
  void aLibvirtdThatRootHasStoppedStaysStopped() throws Exception {
    hosts.formCluster();

    LibvirtService.staysStoppedThroughACrash(hosts, "libvirtd");
  }

  @Test
  @Order(3)
  void aGuestWithAutostartOnceIsStartedAtTheNextBoot() throws Exception {
    hosts.formCluster();
    PatternGuest.onBothHosts(hosts, "once", PLAIN);
    kvm1.ok("virsh autostart --once once");

    kvm1.shutDown();
    kvm1.reboot();

    awaitRunning(kvm1, "once");
    kvm1.until("virsh dominfo once | grep -i 'autostart once: *disable'");
  }

  /** libvirt marks the guests that it stops for autostart-once, also one that then moves away. */
  @Test
  @Order(4)
  void guestsThatLibvirtStopsForARebootRunAgainUnlessTheyHaveMoved() throws Exception {
    hosts.formCluster();
    replaceLibvirtGuests(kvm1, "auto_shutdown_try_shutdown = \"all\"", "auto_shutdown_wait = 3");
    PatternGuest staying = PatternGuest.runningOnKvm1(hosts, "staying", PLAIN);
    PatternGuest moving = PatternGuest.onBothHosts(hosts, "moving", PLAIN);
    kvm1.ok("virsh start moving");
    // This guest delays the shutdown, so the other one ends while systemd still says "running".
    LibvirtService.disablePowerButton(kvm1, "moving");

    kvm1.shutDown();

    awaitState(kvm2, "staying", "waiting_for_host");
    awaitState(kvm2, "moving", "waiting_for_host");
    // The guest is stopped again, so that no lease keeps kvm1 from starting it.
    moving.define(kvm2, "");
    kvm2.ok("virsh start moving");
    awaitState(kvm2, "moving", "running");
    kvm2.ok("virsh destroy moving");
    awaitState(kvm2, "moving", "stopped");

    kvm1.reboot();

    awaitEvent(kvm1, "autostart_skipped", "moving");
    awaitRunning(kvm1, "staying");
    awaitState(kvm2, "staying", "running");
    assertThat(kvm1.ok("virsh list --name").strip())
        .as("the guests of kvm1, without the one that had autostart-once at the last boot")
        .isEqualTo("staying");
    assertThat(processes(hosts, "staying")).isEqualTo(1);
    assertThat(processes(hosts, "moving")).isZero();
    staying.destroyAndCheckImage(kvm1);
  }

  /**
   * logind waits five seconds for libvirtd, and then lets systemd stop it. libvirtd closes its
   * connections, and powers the guest off later, so no event tells of that.
   */
  @Test
  @Order(5)
  void aGuestThatOutlastsLogindsDelayRunsAgain() throws Exception {
    hosts.formCluster();
    replaceLibvirtGuests(
        kvm1, NO_RESTORE, "auto_shutdown_try_shutdown = \"all\"", "auto_shutdown_wait = 12");
    PatternGuest.runningOnKvm1(hosts, "deaf", PLAIN);
    LibvirtService.disablePowerButton(kvm1, "deaf");

    runsAgainAfterAReboot("deaf");
  }

  /** libvirt suspends a guest before it saves it, just as a person would. */
  @Test
  @Order(6)
  void aGuestThatLibvirtSavesIsRestored() throws Exception {
    hosts.formCluster();
    replaceLibvirtGuests(kvm1, NO_RESTORE, "auto_shutdown_try_save = \"persistent\"");
    PatternGuest.runningOnKvm1(hosts, "saved", PLAIN);
    // Another program delays the shutdown, so the guest ends while systemd still says "running".
    kvm1.ok("systemd-run systemd-inhibit --what=shutdown --mode=delay sleep infinity");

    runsAgainAfterAReboot("saved");

    assertThat(kvm1.ok("virsh domstate saved --reason")).doesNotContain("booted");
  }

  /** libvirt would not restore this guest, and a boot would lose what it has in its memory. */
  @Test
  @Order(7)
  void aSavedGuestIsRestoredWithoutItsDeletedCd() throws Exception {
    hosts.formCluster();
    PatternGuest guest = PatternGuest.onBothHosts(hosts, "installed", PLAIN);
    String cd = "/var/lib/libvirt/images/installer.iso";
    kvm1.ok(
        """
        set -e; truncate -s 1M %s
        virsh attach-disk installed %1$s hdc --type cdrom --mode readonly --config
        virsh autostart installed; virsh start installed
        """
            .formatted(cd));
    guest.write(kvm1);
    kvm1.ok("virsh managedsave installed && rm " + cd);

    kvm1.shutDown();
    kvm1.reboot();

    awaitRunning(kvm1, "installed");
    assertThat(kvm1.ok("virsh domstate installed --reason")).contains("restored");
    assertThat(kvm1.ok("virsh domblklist installed")).doesNotContain(cd);
    assertThat(kvm1.ok("virsh domblklist installed --inactive")).contains(cd);
    kvm1.until("virsh dominfo installed | grep 'Managed save: *no'");
    guest.write(kvm1);
    kvm1.ok("virsh autostart installed --disable");
    guest.destroyAndCheckImage(kvm1);
  }

  /** A busy machine can only lengthen the time between the starts. */
  @Test
  @Order(8)
  void autostartKeepsLibvirtsDelay() throws Exception {
    hosts.formCluster();
    replaceLibvirtGuests(kvm1, "auto_start_delay = 30000");
    PatternGuest.onBothHosts(hosts, "first", PLAIN);
    PatternGuest.onBothHosts(hosts, "second", PLAIN);
    kvm1.ok("virsh 'autostart first; autostart second'");

    kvm1.shutDown();
    kvm1.reboot();

    awaitRunning(kvm1, "first");
    awaitRunning(kvm1, "second");
    String started = "stat -c %%Y /run/libvirt/qemu/%s.pid";
    long first = Long.parseLong(kvm1.ok(started.formatted("first")).strip());
    long second = Long.parseLong(kvm1.ok(started.formatted("second")).strip());
    assertThat(Math.abs(second - first)).isGreaterThanOrEqualTo(29);
  }

  /**
   * Debian has no virtqemud, so libvirtd stands in for it, with its name, units, sockets and pid
   * file. This does not show how the two daemons differ otherwise.
   */
  @Test
  @Order(9) // This test removes libvirtd's units from kvm1.
  void aVirtqemudThatRootHasStoppedStaysStopped() throws Exception {
    hosts.formCluster();
    kvm1.ok(TestScripts.command(LibvirtServiceRuns.class, "become-virtqemud.sh"));

    LibvirtService.staysStoppedThroughACrash(hosts, "virtqemud");
  }

  private void runsAgainAfterAReboot(String guest) throws Exception {
    kvm1.shutDown();
    try {
      awaitState(kvm2, guest, "waiting_for_host");
    } finally {
      kvm1.reboot();
    }
    awaitRunning(kvm1, guest);
    assertThat(processes(hosts, guest)).isEqualTo(1);
  }
}
