// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Faults of a host's libvirt that the daemon never hears of at its socket. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class UnprotectedLibvirtTest {
  private static final String NO_WATCHDOG = "watchdog = \"none\"";
  private static final String LOCKD = "lock_manager = \"lockd\"\n";

  /** A guest that has its leases proves nothing about the next start. */
  @Test
  void allHostsSayThatQemuConfHasLostItsLockManager() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path qemuConf = Files.createDirectories(box.libvirt()).resolve("qemu.conf");
      Files.writeString(qemuConf, LOCKD);
      Path told = Files.createFile(box.directory().resolve("told"));
      String notify = "notify_command = 'echo $LEASEHOLD_LEVEL $LEASEHOLD_EVENT >>" + told + "'";
      GuestHost host = GuestHost.of(box, NO_WATCHDOG, "host_name = \"kvm1\"", notify);
      StatusOutputs here = StatusOutputs.of(box, host);
      assertThat(host.start("web1", host.process(), box.disk("a.img"))).isEmpty();
      Sandbox machine = box.otherMachine("two");
      StatusOutputs there =
          StatusOutputs.of(machine, GuestHost.of(machine, NO_WATCHDOG, "host_name = \"kvm2\""));

      Files.writeString(qemuConf, "#" + LOCKD);

      here.assertAllShow("NOT PROTECTED: libvirt is not configured to ask for leases", 2, false);
      here.ask("status --json", "\"libvirt_unprotected\"");
      awaitLine(told, "error libvirt_unprotected");
      there.assertAllShow(
          "NOT PROTECTED: libvirt on host kvm1 starts guests without", 2, false, "check");

      Files.writeString(qemuConf, LOCKD);

      awaitLine(told, "ok libvirt_unprotected");
      there.awaitPage(() -> there.verdict().startsWith("protected"));
    }
  }

  /** Such a daemon knows nothing of libvirt, whose sanlock plugin has made it join. */
  @Test
  void statusSaysSoBesideADaemonWithoutTheVirtlockdSocket() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.run("--lease", "first", "--", "true").expect(0);
      box.daemon(List.of(), 5, Sandbox.IO_TIMEOUT, "-w", "0");
      Files.writeString(Files.createDirectories(box.libvirt()).resolve("qemu.conf"), "#" + LOCKD);

      String message = "LEASEHOLD CRITICAL - NOT PROTECTED: libvirt is not configured to ask";
      box.pollUntilResult(
              out -> out.startsWith(message),
              "status",
              "--monitor",
              "--lease-dir",
              "" + box.leases())
          .expect(2);
    }
  }

  private static void awaitLine(Path file, String line) throws Exception {
    Waiting.until(line, Cli.TIMEOUT, () -> Files.readAllLines(file).contains(line));
  }
}
