// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * A guest crashes, and its restart on the same host hangs. The other host must start the guest, and
 * the start that hung must not become a second QEMU when it continues. Run by name only.
 */
@NeedsRoot
@Order(1) // This class mostly waits, and for long, so it begins first.
@Execution(ExecutionMode.CONCURRENT)
class HangingStartRuns {
  /** A line of a shell script that waits for as long as the file /run/hang exists. */
  private static final String HANG =
      "while [ -e /run/hang ]; do : >/var/lib/libvirt/qemu/hangs; sleep 1; done";

  private static final String IN_A_HOOK =
      """
      mkdir -p /etc/libvirt/hooks
      printf '%%s\\n' '#!/bin/sh' '[ $2 = prepare ] || exit 0' '%s' >/etc/libvirt/hooks/qemu
      chmod +x /etc/libvirt/hooks/qemu
      """
          .formatted(HANG);

  /** An administrator forgets a guest in order to repair its images. */
  @Test
  void aGuestThatIsForgottenDuringItsRestartStaysDown() throws IOException {
    try (HaCluster cluster = HaCluster.up("a", "b")) {
      LibvirtLab lab = cluster.lab();
      crashIntoHangingStart(cluster, IN_A_HOOK);

      lab.leasehold("b", "guests", "web", "--forget").succeeded();
      lab.sh("a", "rm /run/hang");

      cluster.await("a", "a refusal", () -> lab.log("a").contains("web was forgotten while"));
      cluster.await("a", "the end of the start", () -> lab.sh("a", "virsh list --name").isEmpty());
      assertThat(lab.leasehold("b", "guests", "web").output())
          .as("the failed restart has not brought the record back")
          .contains("guest web was forgotten with --forget");
      assertThat(cluster.processes("web")).isEmpty();
    }
  }

  /** The start that is passed on has neither a process nor its leases yet. */
  @Test
  void aRestartThatOutlastsItsDaemonDoesNotStartAGuestThatWasDestroyedSince() throws IOException {
    try (HaCluster cluster = HaCluster.up("a", "b")) {
      LibvirtLab lab = cluster.lab();
      crashIntoHangingStart(cluster, IN_A_HOOK);
      awaitRestartOnB(cluster);
      lab.virsh("b", "destroy web").succeeded();
      lab.run("stop-svc", "a", "virtlockd").succeeded();
      lab.run("start-svc", "a", "virtlockd").succeeded();

      lab.sh("a", "rm /run/hang");

      cluster.await(
          "a",
          "a refusal",
          () ->
              lab.log("a")
                  .matches(
                      "(?s).*guest web (since it was lost|on this host is just being removed).*"));
      cluster.await("a", "the end of the start", () -> lab.sh("a", "virsh list --name").isEmpty());
      assertThat(cluster.processes("web")).isEmpty();
    }
  }

  /** The guest's process has its leases, and does not become QEMU. */
  @Test
  void aStartThatHangsWithItsLeasesIsPassedOn() throws IOException {
    String trap =
        "sed -i '1a case $* in *guest=*) %s ;; esac' /var/lib/libvirt/qemu-lab".formatted(HANG);
    try (HaCluster cluster = HaCluster.up("a", "b")) {
      LibvirtLab lab = cluster.lab();
      crashIntoHangingStart(cluster, trap);

      awaitRestartOnB(cluster);
      lab.sh("a", "rm /run/hang");
      cluster.await("a", "the end of the start", () -> lab.sh("a", "virsh list --name").isEmpty());
      cluster.awaitState("web", "running");
      assertThat(cluster.processes("web")).containsExactly("b");
      assertThat(cluster.events("a", "web")).doesNotContain("guest_restarted");
    }
  }

  /** Host a gives its start up after five minutes, which the tests wait out side by side. */
  private static void awaitRestartOnB(HaCluster cluster) {
    Waiting.whileRunning(
        cluster.lab().file("b", "/virtlockd.out"),
        "the restart of guest web on host b",
        Duration.ofMinutes(7),
        () -> cluster.events("b", "web").contains("guest_restarted"));
  }

  private static void crashIntoHangingStart(HaCluster cluster, String trap) {
    LibvirtLab lab = cluster.lab();
    lab.sh("a", trap);
    lab.run("stop-svc", "a", "libvirtd").succeeded(); // It looks for hooks when it starts.
    lab.run("start-svc", "a", "libvirtd").succeeded();
    cluster.startOnA("web");
    cluster.awaitReport(
        "a",
        "that guest web would fail over",
        report -> HaCluster.guest(report, "web").path("ha").asString().equals("on"));

    lab.sh("a", ": >/run/hang");
    cluster.kill("KILL", "web");
    cluster.await(
        "a",
        "a start that hangs",
        () -> Files.exists(lab.file("a", "/var/lib/libvirt/qemu/hangs")));
  }
}
