// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Slow;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Situations in which a wrong word of {@code status} or {@code why} has somebody start a guest
 * whose disk another one still writes to, or trust in leases that nobody has.
 */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class StatusDangerTest {
  private static String status(Sandbox box, String message) throws Exception {
    String out =
        box.pollUntil(
            all -> all.lines().findFirst().orElse("").contains(message),
            "status",
            "--no-wait",
            "--lease-dir",
            "" + box.leases());
    return out.lines().findFirst().orElse("");
  }

  /** The command, once it says this: on a busy machine a daemon may not be heard at first. */
  private static Cli pollFor(Sandbox box, String message, String... line) throws Exception {
    String[] all = new String[line.length + 2];
    System.arraycopy(line, 0, all, 0, line.length);
    all[line.length] = "--lease-dir";
    all[line.length + 1] = "" + box.leases();
    return box.pollUntilResult(out -> out.contains(message), all);
  }

  private static void cutOff(Path file) throws Exception {
    try (FileChannel lockspace = FileChannel.open(file, StandardOpenOption.WRITE)) {
      lockspace.truncate(0);
    }
  }

  @Test
  void aGuestThatWasToldToStopStillRuns() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host =
          GuestHost.of(
              box, "watchdog = \"none\"", "watchdog_fire_timeout = 300", "grace_period = 300");
      host.daemon();
      Process guest = host.stubborn();
      assertThat(host.start("web1", guest, box.disk("a.img"))).isEmpty();
      cutOff(box.lockspace());
      // Until the daemon has recorded the loss, status says "is being stopped" instead.
      assertThat(status(box, "guest web1 STILL RUNS"))
          .startsWith("LEASES LOST since ")
          .endsWith("; guest web1 STILL RUNS; do not start it on another host before it has ended");
      assertThat(pollFor(box, "web1 STILL RUNS", "status", "--monitor").expect(2).out())
          .hasLineCount(1);
      pollFor(box, "web1 STILL RUNS", "why", "web1").expect(1);
      guest.destroyForcibly();
      assertThat(status(box, "guest web1 was stopped")).doesNotContain("RUNS");
    }
  }

  /** libvirt's sanlock plugin pauses a guest whose XML has on_lockfailure set to pause. */
  @Test
  void aGuestIsPausedWhenLeasesAreLost() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host =
          GuestHost.of(
              box, "watchdog = \"none\"", "watchdog_fire_timeout = 300", "grace_period = 300");
      host.daemon();
      Path disk = box.disk("a.img");
      Process guest = host.stubborn();
      assertThat(host.start("web1", guest, disk)).isEmpty();
      byte[] lockspace = Files.readAllBytes(box.lockspace());
      cutOff(box.lockspace());
      status(box, "STILL RUNS");
      assertThat(host.pause("web1", guest, disk)).isEmpty();
      status(box, "guest web1 is paused");
      Files.write(box.lockspace(), lockspace, StandardOpenOption.WRITE);
      status(box, "protected, but guest web1 is paused since ");
      assertThat(pollFor(box, "guest web1 is paused since ", "status", "--no-wait").out())
          .contains("leasehold guests GUEST --end-copy")
          .doesNotContain("virsh resume");
      pollFor(box, "guest web1 is paused since ", "why", "web1");
    }
  }

  /** A copied leasehold.conf. The guest's process is not seen here, as on another machine. */
  @Test
  void anotherHostHasTheNameOfThisOne() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      GuestHost one = GuestHost.of(box, "watchdog = \"none\"", "host_name = \"kvm1\"");
      Cli daemon = one.daemon();
      Process guest = one.process();
      assertThat(one.start("web1", guest, disk)).isEmpty();
      Sandbox machine = box.otherMachine("two");
      GuestHost.of(machine, "watchdog = \"none\"", "host_name = \"kvm1\"")
          .daemon()
          .awaitErr("event=lockspace_joined");
      daemon.signal("STOP");
      guest.destroyForcibly().waitFor();
      String used = " " + InUse.byGuest("web1");
      machine
          .query("why", "--in-use", "" + disk, "--no-wait", "--lease-dir", "" + box.leases())
          .expect(0);
      pollFor(machine, used, "why", "" + disk, "--no-wait").expect(1);
    }
  }

  @Test
  void anotherLockspaceOfTheDaemonIsNotRenewed() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost.of(box, "watchdog = \"none\"").daemon().awaitErr("event=lockspace_joined");
      Path other = Files.createFile(box.directory().resolve("other"));
      box.start("sanlock", "direct", "init", "-s", "OTHER:0:" + other + ":0").expect(0);
      box.start("sanlock", "client", "add_lockspace", "-s", "OTHER:1:" + other + ":0", "-o", "3")
          .expect(0);
      status(box, "protected");
      cutOff(other);
      assertThat(status(box, "(lockspace OTHER)")).startsWith("AT RISK: no renewal has");
    }
  }

  @Test
  void theDaemonHangs() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, "watchdog = \"none\"");
      Cli daemon = host.daemon();
      assertThat(host.start("web1", host.process(), box.disk("a.img"))).isEmpty();
      daemon.signal("STOP");
      Cli run = box.run("--lease", "job", "--", "true");
      assertThat(status(box, "the daemon hangs"))
          .startsWith("NOT PROTECTED: the daemon hangs, but guest web1 runs: ")
          .endsWith(": systemctl restart leasehold");
      pollFor(box, "the daemon hangs", "status", "--no-wait").expect(1);
      pollFor(box, "the daemon hangs", "status", "--monitor").expect(2);
      pollFor(box, "the daemon hangs", "why", "" + box.disk("b.img")).expect(1);
      assertThat(run.expect(76).err())
          .contains("has joined the lease directory, but does not answer");
    }
  }

  @Test
  void aSharedDiskKeepsNobodyFromSharingIt() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Path former = box.disk("b.img");
      GuestHost host = GuestHost.of(box, "watchdog = \"none\"");
      host.daemon();
      Process guest = host.process();
      assertThat(host.start("web1", guest, former)).isEmpty();
      guest.destroyForcibly().waitFor();
      box.pollUntil(
          out -> out.contains("is free"), "why", "" + former, "--lease-dir", "" + box.leases());
      assertThat(host.start("db2", host.process(), former)).isEmpty();
      assertThat(host.startSharing("db3", host.process(), disk)).isEmpty();
      Path guests = Files.createDirectories(box.libvirt().resolve("qemu"));
      String source =
          "<domain><uuid>00000000-0000-4000-8000-000000000001</uuid><devices>"
              + "<disk type='file'><source file='"
              + disk
              + "'/>";
      Files.writeString(
          guests.resolve("web1.xml"), source + "<shareable/></disk></devices></domain>");
      pollFor(box, "guest web1 can start", "why", "web1").expect(0);
      Files.writeString(guests.resolve("web1.xml"), source + "</disk></devices></domain>");
      pollFor(box, InUse.sharedByGuest("db3"), "why", "web1").expect(1);
    }
  }
}
