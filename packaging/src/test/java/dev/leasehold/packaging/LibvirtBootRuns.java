// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static dev.leasehold.packaging.LibvirtService.awaitEvent;
import static dev.leasehold.packaging.LibvirtService.awaitRunning;
import static dev.leasehold.packaging.LibvirtService.awaitState;
import static dev.leasehold.packaging.LibvirtService.processes;
import static dev.leasehold.packaging.PatternGuest.PLAIN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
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
 * Run by name only.
 */
@NeedsRoot
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class LibvirtBootRuns {
  private HostPair hosts;
  private DebianHost kvm1;
  private DebianHost kvm2;

  @BeforeAll
  void bootHosts() throws Exception {
    hosts = HostPair.boot("libvirt-service", "trixie");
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

    assertThat(awaitEvent(kvm1, "guest_halted", "hung")).contains("cause=\"watchdog\"");
    kvm1.until("leasehold status --no-wait --json | grep '\"guest_halted\"'");
  }

  @Test
  @Order(2)
  void aLibvirtdThatRootHasStoppedStaysStopped() throws Exception {
    hosts.configure("restart_guests", "all");

    LibvirtService.staysStoppedThroughACrash(hosts, "libvirtd");
  }

  @Test
  @Order(3)
  void aGuestWithAutostartOnceIsStartedAtTheNextBoot() throws Exception {
    hosts.configure("restart_guests", "all");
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
    hosts.configure("restart_guests", "all");
    LibvirtService.replaceLibvirtGuests(
        kvm1, "auto_shutdown_try_shutdown = \"all\"", "auto_shutdown_wait = 3");
    PatternGuest staying = PatternGuest.runningOnKvm1(hosts, "staying", PLAIN);
    PatternGuest.onBothHosts(hosts, "moving", PLAIN);
    kvm1.ok("virsh start moving");
    // This guest delays the shutdown, so the other one ends while systemd still says "running".
    LibvirtService.disablePowerButton(kvm1, "moving");

    kvm1.shutDown();

    awaitState(kvm2, "staying", "waiting_for_host");
    awaitState(kvm2, "moving", "waiting_for_host");
    // The guest is stopped again, so that no lease keeps kvm1 from starting it.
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
}
