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

/** {@code fence_command}: a silent host whose disks are wanted is switched off. */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class FenceCommandTest {

  private static Cli daemon(Sandbox machine, int hostId, String command) throws Exception {
    Path file = machine.newFile("conf");
    Files.writeString(
        file,
        """
        disk_lease_dir = "%s"
        io_timeout = 2
        host_id = %d
        virtlockd_socket = "%s"
        fence_command = "%s"
        fence_hosts = "kvm*"
        """
            .formatted(machine.leases(), hostId, machine.newFile("v"), command));
    Files.createDirectories(Path.of(machine.environment().get("SANLOCK_RUN_DIR")));
    return machine
        .start("daemon", "--no-watchdog", "--leases", file.toString())
        .awaitErr("event=lockspace_joined");
  }

  /** Only a host that was seen to renew is ever switched off. */
  private static void awaitRenewal(Sandbox machine, int hostId) throws Exception {
    machine.pollUntil(
        text -> text.lines().anyMatch(line -> line.matches("h " + hostId + " .* LIVE")),
        "sanlock",
        "client",
        "gets",
        "-h",
        "1");
  }

  /** Asks the daemon again and again: at first it takes the owner for alive, and refuses. */
  private static Cli waiter(Sandbox machine, Path disk) throws Exception {
    String dir = machine.leases().toString();
    return machine.start(
        "run",
        "--lease-dir",
        dir,
        "--wait",
        "100",
        "--disk",
        disk.toString(),
        "--",
        "sleep",
        "300");
  }

  @Test
  void oneHostAsksAndTheDiskIsFreeWhenTheHostIsOff() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      box.run("--disk", disk.toString(), "--", "true").expect(0);
      Cli victim = box.daemon(List.of(), 7, Sandbox.IO_TIMEOUT, "-w", "0", "-e", "kvm7");
      Cli guest = box.holder(disk);
      box.pollUntil(
          text -> text.contains("exclusive"),
          "status",
          "--all",
          "--lease-dir",
          box.leases().toString());
      Path asked = box.newFile("asked");
      // The power switch of that machine, which fails at the first try.
      String off =
          "echo TOKEN; echo $LEASEHOLD_HOST >>%s; test $(wc -l <%s) = 2 && kill -9 %d %d"
              .formatted(asked, asked, victim.pid(), guest.pid());
      Sandbox two = box.otherMachine("two");
      Sandbox three = box.otherMachine("three");
      Cli second = daemon(two, 2, off);
      Cli third = daemon(three, 3, off);
      awaitRenewal(two, 7);
      awaitRenewal(three, 7);

      victim.signal("STOP");
      Cli next = waiter(two, disk);
      Cli other = waiter(three, disk);
      Waiting.until(
          "the leases to be free",
          Cli.TIMEOUT.multipliedBy(2), // two tries, and each looks for signs of life
          () -> (second.err() + third.err()).contains("(host id 7) are free"));
      assertThat(Files.readAllLines(asked)).containsExactly("kvm7", "kvm7");
      assertThat(second.err() + third.err())
          .contains("fence_command for host kvm7 (host id 7) failed: exit code 1")
          .contains("host kvm7 (host id 7) was fenced by fence_command");
      assertThat((second.err() + third.err()).lines().filter(line -> line.contains("TOKEN")))
          .isNotEmpty()
          .noneMatch(line -> line.contains("event="));
      // Long before anybody may take it by time.
      Waiting.until(
          "one of them to have the disk",
          Cli.TIMEOUT,
          () -> (second.err() + third.err()).contains("event=lease_taken_over"));
      assertThat(next.isAlive() || other.isAlive()).isTrue();
    }
  }

  /** Whoever can write to the lease directory can sign with the name of any machine. */
  @Test
  void aHostThatThisSiteHasNotNamedIsLeftAlone() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      box.run("--disk", disk.toString(), "--", "true").expect(0);
      Cli stranger = box.daemon(List.of(), 7, Sandbox.IO_TIMEOUT, "-w", "0", "-e", "mailserver");
      box.holder(disk);
      box.pollUntil(
          text -> text.contains("exclusive"),
          "status",
          "--all",
          "--lease-dir",
          box.leases().toString());
      Path asked = box.newFile("asked");
      Sandbox two = box.otherMachine("two");
      Cli second = daemon(two, 2, "touch " + asked);
      awaitRenewal(two, 7);
      stranger.signal("STOP");
      waiter(two, disk);
      second.awaitErr("set fence_hosts = 'kvm* mailserver' in leasehold.conf on all hosts");
      assertThat(second.err()).contains("event=fence_failed");
      assertThat(asked).doesNotExist();
    }
  }

  /** Its record may be years old, and a machine of that name may do something else by now. */
  @Test
  void aHostThatWasUnresponsiveBeforeTheDaemonStartedIsLeftAlone() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      box.run("--disk", disk.toString(), "--", "true").expect(0);
      Cli old = box.daemon(List.of(), 7, Sandbox.IO_TIMEOUT, "-w", "0", "-e", "kvm7");
      box.holder(disk);
      box.pollUntil(
          text -> text.contains("exclusive"),
          "status",
          "--all",
          "--lease-dir",
          box.leases().toString());
      old.signal("STOP");
      Path asked = box.newFile("asked");
      Sandbox two = box.otherMachine("two");
      Cli second = daemon(two, 2, "touch " + asked);
      waiter(two, disk);
      second.awaitErr("is not fenced: this host has never seen its heartbeat");
      assertThat(asked).doesNotExist();
    }
  }
}
