// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.libvirt.FirmwareGuest.Numbers;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import org.junit.jupiter.api.Test;

/**
 * A guest starts with its newest UEFI variables and TPM state, whatever an administrator has done
 * since it wrote them. One guest goes through all scenes, with real libvirt and swtpm. It changes
 * its state in each run, so that a stale copy is noticed as well as an empty one.
 */
@NeedsRoot
@Slow
class FirmwareStateTest {
  private static final String GUEST = "vault";

  private HaCluster cluster;
  private LibvirtLab lab;
  private FirmwareGuest guest;

  @Test
  void aGuestAlwaysStartsWithItsNewestState() throws Exception {
    FirmwareGuest.require();
    try (HaCluster hosts = HaCluster.up("a", "b")) {
      cluster = hosts;
      lab = hosts.lab();
      guest = new FirmwareGuest(hosts, GUEST);
      lab.explained(() -> {
        guest.defineOn("a");
        guest.startOn("a");
        guest.writeOn("a");
        itEndsAsATransientGuestAndIsDefinedThere();
        itIsDestroyedAndStartedElsewhereAtOnce();
        aHostWithoutTheKeyRefusesIt();
        itIsForgotten();
        itIsUndefinedAndDefinedAgain();
        itsTpmIsRestoredFromABackupOnTheOtherHost();
        itsVariablesAreResetOnPurpose();
      });
    }
  }

  /** libvirt deletes the TPM of a transient guest at its end, just after the guest's last write. */
  private void itEndsAsATransientGuestAndIsDefinedThere() throws IOException {
    lab.run("migrate", "a", GUEST).succeeded();
    // Host b opens the TPM's file when it records the arrival. If the guest ends before that, its
    // newest state is gone, and its next start is rightly refused (docs/guide/what-happens-if.md).
    cluster.awaitReport(
        "b",
        "the record of the guest's arrival",
        report -> HaCluster.guest(report, GUEST).path("host").asString().equals("labb"));
    checkAndWrite("b");
    lab.virsh("b", "shutdown", GUEST).succeeded();
    cluster.await("b", "the guest's end", () -> lab.virsh("b", "domstate", GUEST).code() != 0);

    guest.defineOn("b");
    guest.startOn("b");
    checkAndWrite("b");
  }

  /** The leases are free before the state is recorded. */
  private void itIsDestroyedAndStartedElsewhereAtOnce() throws IOException {
    move("b", "a");
    move("a", "b");
  }

  private void move(String from, String to) throws IOException {
    lab.destroy(from, GUEST);
    guest.startOn(to);
    checkAndWrite(to);
  }

  private void aHostWithoutTheKeyRefusesIt() throws IOException {
    guest.stopOn("b");
    lab.sh("a", "mv /etc/leasehold/cluster.key /etc/leasehold/aside");
    lab.awaitLog("a", "this host has no cluster key");

    assertThat(guest.tryStartOn("a").failed().output())
        .contains("it ran last on host labb, and host laba lacks the cluster key");
    lab.sh("a", "mv /etc/leasehold/aside /etc/leasehold/cluster.key");
  }

  private void itIsForgotten() throws IOException {
    lab.leasehold("a", "guests", GUEST, "--forget").succeeded();

    guest.startOn("a");
    checkAndWrite("a");
  }

  /** libvirt deletes both files with the definition, and makes empty ones at the next start. */
  private void itIsUndefinedAndDefinedAgain() throws IOException {
    guest.stopOn("a");
    lab.virsh("a", "undefine", GUEST, "--nvram").succeeded();
    guest.defineOn("a");

    guest.startOn("a");
    checkAndWrite("a");
  }

  /** The stale variables of host b are no reason to ask, and are replaced by the newest ones. */
  private void itsTpmIsRestoredFromABackupOnTheOtherHost() throws IOException {
    String backup = lab.disk("tpm-backup");
    int backedUp = guest.written();
    lab.sh("a", "cp %s %s".formatted(guest.tpmState(), backup));
    guest.writeOn("a");
    guest.stopOn("a");
    lab.sh("b", "cp %s %s; touch -d yesterday %2$s".formatted(backup, guest.tpmState()));

    assertThat(guest.tryStartOn("b").failed().output())
        .contains("somebody has placed its TPM state in " + guest.tpmState(), "--firmware placed")
        .doesNotContain("UEFI variables");
    lab.leasehold("b", "guests", GUEST, "--firmware", "placed").succeeded();
    guest.startOn("b");
    assertThat(guest.readOn("b")).isEqualTo(new Numbers(guest.written(), backedUp));
    guest.writeOn("b");
    move("b", "a");
  }

  private void itsVariablesAreResetOnPurpose() throws IOException {
    Numbers reset = new Numbers(0, guest.written());
    guest.stopOn("a");

    guest.startOn("a", "--reset-nvram");
    assertThat(guest.readOn("a")).isEqualTo(reset);

    lab.destroy("a", GUEST);
    guest.startOn("b");
    assertThat(guest.readOn("b")).as("the reset state is the newest one").isEqualTo(reset);
  }

  private void checkAndWrite(String host) throws IOException {
    guest.assertNewestOn(host);
    guest.writeOn(host);
  }
}
