// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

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
 * Rarer variants of {@link LibvirtBootRuns}. Run by name only.
 *
 * <p>The reboots have {@code auto_shutdown_restore = 0}, so only Leasehold starts the guests again.
 */
@NeedsRoot
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class LibvirtServiceRuns {
  private static final String NO_RESTORE = "auto_shutdown_restore = 0";

  private HostPair hosts;
  private DebianHost kvm1;

  @BeforeAll
  void bootHosts() throws Exception {
    hosts = HostPair.boot("libvirt-service-runs", "trixie");
    kvm1 = hosts.kvm1();
    hosts.configure("restart_guests", "all");
  }

  @AfterEach
  void destroyGuests() throws Exception {
    for (DebianHost host : List.of(kvm1, hosts.kvm2())) {
      host.type("for guest in $(virsh list --name); do virsh destroy $guest; done");
    }
  }

  @AfterAll
  void endHosts() throws Exception {
    if (hosts != null) { // It is null if the hosts did not boot.
      hosts.close();
    }
  }

  /**
   * logind waits five seconds for libvirtd, and then lets systemd stop it. libvirtd closes its
   * connections, and powers the guest off later, so no event tells of that.
   */
  @Test
  @Order(1)
  void aGuestThatOutlastsLogindsDelayRunsAgain() throws Exception {
    replaceLibvirtGuests(
        kvm1, NO_RESTORE, "auto_shutdown_try_shutdown = \"all\"", "auto_shutdown_wait = 12");
    PatternGuest.runningOnKvm1(hosts, "deaf", PLAIN);
    LibvirtService.disablePowerButton(kvm1, "deaf");

    runsAgainAfterAReboot("deaf");
  }

  /** libvirt suspends a guest before it saves it, just as a person would. */
  @Test
  @Order(2)
  void aGuestThatLibvirtSavesIsRestored() throws Exception {
    replaceLibvirtGuests(kvm1, NO_RESTORE, "auto_shutdown_try_save = \"persistent\"");
    PatternGuest.runningOnKvm1(hosts, "saved", PLAIN);
    // Another program delays the shutdown, so the guest ends while systemd still says "running".
    kvm1.ok("systemd-run systemd-inhibit --what=shutdown --mode=delay sleep infinity");

    runsAgainAfterAReboot("saved");

    assertThat(kvm1.ok("virsh domstate saved --reason")).doesNotContain("booted");
  }

  /** A busy machine can only lengthen the time between the starts. */
  @Test
  @Order(3)
  void autostartKeepsLibvirtsDelay() throws Exception {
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
  @Order(4) // This test removes libvirtd's units from kvm1.
  void aVirtqemudThatRootHasStoppedStaysStopped() throws Exception {
    kvm1.ok(TestScripts.command(LibvirtServiceRuns.class, "become-virtqemud.sh"));

    LibvirtService.staysStoppedThroughACrash(hosts, "virtqemud");
  }

  private void runsAgainAfterAReboot(String guest) throws Exception {
    kvm1.shutDown();
    try {
      awaitState(hosts.kvm2(), guest, "waiting_for_host");
    } finally {
      kvm1.reboot();
    }
    awaitRunning(kvm1, guest);
    assertThat(processes(hosts, guest)).isEqualTo(1);
  }
}
