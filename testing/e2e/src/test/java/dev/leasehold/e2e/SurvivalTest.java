// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Kill;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Kills, freezes and signals; lost leases; vanished hosts. */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class SurvivalTest {
  private static final int HUP = 1;
  private static final int INT = 2;

  private static final String SCRIPT = "echo pid $$; exec sleep 300";

  /**
   * Prints the pid of an orphan that has nothing of the run: no environment, no descriptor, and no
   * session.
   */
  private static final String ORPHAN =
      "(env -i LEASEHOLD_TEST=\"$LEASEHOLD_TEST\" setsid bash -c"
          + " 'exec 30<&- 31<&-; echo pid $$; exec sleep 300' &); exec sleep 300";

  /** Starts a run that leads a process group, and whose command leaves an orphan. */
  private static Cli runWithOrphan(Sandbox box, Path disk) throws Exception {
    List<String> line = new ArrayList<>(List.of("run", "--lease-dir", box.leases().toString()));
    line.addAll(List.of("--io-timeout", "2", "--disk", disk.toString(), "--", "sh", "-c", ORPHAN));
    return box.start(List.of("setsid"), line).awaitOut("\n");
  }

  private static Cli longRun(Sandbox box, Path disk) throws Exception {
    Cli run = box.run("--disk", disk.toString(), "--", "sh", "-c", SCRIPT);
    return run.awaitOut("\n");
  }

  private static long commandOf(Cli run) throws IOException {
    return Long.parseLong(run.out().strip().substring("pid ".length()));
  }

  private static long guardOf(Cli run) {
    return Processes.guardOf(run.pid());
  }

  private static void awaitEnd(long pid) throws InterruptedException {
    Waiting.until("the end of " + pid, Cli.TIMEOUT, () -> !Processes.isAlive(pid));
  }

  @Test
  void aKilledRunTakesItsCommandWithItAndIsFreeForEveryHost() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Cli run = longRun(box, disk);
      long command = commandOf(run);
      run.signal("KILL");
      awaitEnd(command);
      assertThat(run.code()).isEqualTo(137);
      // Nobody on this machine asks again: the guard gives the leases back by itself.
      run.await(
          "the guard to give the leases back", () -> Lockspace.held(box.lockspace()).isEmpty());
      box.otherMachine("two").run("--disk", disk.toString(), "--", "true").expect(0);
      assertThat(run.err()).contains("the command was killed too");
    }
  }

  /**
   * The guard used to search the environment of every process for a mark, and other users could
   * make that search outlast the leases.
   */
  @Test
  void aKilledRunKnowsItsProcessesByDescentAndNotByTheirEnvironment() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Cli run = runWithOrphan(box, box.disk("a.img"));
      long orphan = commandOf(run);
      assertThat(Kill.send("KILL", -run.pid())).isTrue();
      awaitEnd(orphan);
      run.await(
          "the guard to give the leases back", () -> Lockspace.held(box.lockspace()).isEmpty());
    }
  }

  @Test
  void aRunWhoseKeeperIsKilledKillsAllItsProcesses() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Cli run = runWithOrphan(box, box.disk("a.img"));
      long orphan = commandOf(run);
      Processes.signal(Processes.keeperOf(run.pid()), "KILL");
      assertThat(run.expect(137).err()).contains("was killed, so the command is killed too");
      assertThat(Processes.isAlive(orphan)).isFalse();
      assertThat(Lockspace.held(box.lockspace())).isEmpty();
    }
  }

  @Test
  void orphansAreFoundByTheirMarkIfRunAndKeeperAreKilledTogether() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      // The pid is printed when the process is an orphan already.
      String script = "echo pid $(sleep 300 >/dev/null & echo $!); exec sleep 300";
      Cli run = box.run("--disk", box.disk("a.img").toString(), "--", "sh", "-c", script);
      long orphan = commandOf(run.awaitOut("\n"));
      long keeper = Processes.keeperOf(run.pid());
      run.signal("STOP"); // so that it cannot react to the end of the keeper
      Processes.signal(keeper, "KILL");
      run.signal("KILL");
      awaitEnd(orphan);
      run.await(
          "the guard to give the leases back", () -> Lockspace.held(box.lockspace()).isEmpty());
    }
  }

  /** A process with the mark that is no descendant would be killed by any search. */
  @Test
  void noEnvironmentIsSearchedWhileTheKeeperLives() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String script = "echo \"$LEASEHOLD_RUN\"; exec sleep 300";
      Cli run = box.run("--disk", box.disk("a.img").toString(), "--", "sh", "-c", script);
      ProcessBuilder builder = new ProcessBuilder("sleep", "300");
      builder.environment().put("LEASEHOLD_RUN", run.awaitOut("\n").out().strip());
      Process stranger = builder.start();
      try {
        run.signal("KILL");
        run.await(
            "the guard to give the leases back", () -> Lockspace.held(box.lockspace()).isEmpty());
        assertThat(stranger.isAlive()).isTrue();
      } finally {
        stranger.destroyForcibly().waitFor();
      }
    }
  }

  @Test
  void theGuardRunsNoStartupFileOfItsShell() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path home = Files.createDirectory(box.newFile("home"));
      Path startup = Files.writeString(home.resolve(".bashrc"), "touch " + home + "/ran");
      Cli run =
          box.start(
              List.of("env", "SHLVL=0", "HOME=" + home, "BASH_ENV=" + startup),
              List.of("run", "--disk", box.disk("a.img").toString(), "--", "sh", "-c", SCRIPT));
      long command = commandOf(run.awaitOut("\n"));
      run.signal("KILL");
      awaitEnd(command); // Only the guard can have ended it, so the guard has started by now.
      assertThat(home.resolve("ran")).doesNotExist();
    }
  }

  @Test
  void evenWithoutAGuardTheNextRunOfTheMachineGetsIt() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Cli run = longRun(box, disk);
      long command = commandOf(run);
      long guard = guardOf(run);
      run.signal("STOP"); // so that it starts no other guard
      Processes.signal(guard, "KILL");
      awaitEnd(guard);
      run.signal("KILL");
      run.code();
      assertThat(Processes.isAlive(command)).isTrue();

      Cli refused = box.run("--disk", disk.toString(), "--", "true").expect(75);
      assertThat(refused.err())
          .contains("disk " + disk + " ", " sh ", "(pid " + command + ") on this host");

      Processes.signal(command, "KILL");
      awaitEnd(command);
      box.run("--disk", disk.toString(), "--", "true").expect(0);
    }
  }

  @Test
  void aKilledGuardIsReplaced() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Cli run = longRun(box, box.disk("a.img"));
      long command = commandOf(run);
      Processes.signal(guardOf(run), "KILL");
      run.awaitErr("the guard was killed; a new guard process has replaced it");
      run.signal("KILL");
      awaitEnd(command);
    }
  }

  @Test
  void aFrozenRunDoesNotKeepItsCommandBeyondTheLease() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Cli run = longRun(box, disk);
      long command = commandOf(run);
      long frozen = System.nanoTime();
      run.signal("STOP");
      awaitEnd(command);
      // Not before its last renewal is eight io timeouts old, and long before W has passed as well.
      assertThat(Duration.ofNanos(System.nanoTime() - frozen))
          .isBetween(Duration.ofSeconds(4), Duration.ofSeconds(60));
      // If the run froze before it told its guard of the last renewal, the guard has killed early.
      Thread.sleep(
          Duration.ofSeconds(8L * Sandbox.IO_TIMEOUT).minusNanos(System.nanoTime() - frozen));
      run.signal("CONT");
      assertThat(run.expect(79).err())
          .contains("the leases are lost: this run was paused from ")
          .contains(" and could not renew them; the command is ended")
          .contains("its leases were lost")
          .doesNotContain("the guard was killed");
    }
  }

  @Test
  void aRunThatWasStoppedForAMomentSaysSo() throws Exception {
    // Not lost for long after, however busy this machine is.
    try (Sandbox box = Sandbox.create(10)) {
      Cli run = longRun(box, box.disk("a.img"));
      run.signal("STOP");
      Thread.sleep(2000); // what is told is that time has passed
      run.signal("CONT");
      run.awaitErr("; its leases are still held");
      assertThat(run.err()).containsPattern("this run was paused from [0-9:]+ to [0-9:]+ \\(");
      assertThat(run.isAlive()).isTrue();
    }
  }

  @Test
  void aRunWhoseRecordIsOverwrittenEndsItsCommand() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Cli run =
          box.run(
              "--grace",
              "10",
              "--disk",
              disk.toString(),
              "--",
              "sh",
              "-c",
              "trap 'echo asked' TERM; echo started; while :; do sleep 0.1; done");
      run.awaitOut("started");
      long hostId = Lockspace.held(box.lockspace()).getFirst();
      run.await(
          "the loss to be noticed",
          () -> {
            // Again, since a renewal that had read its record before writes it anew.
            Lockspace.spoil(box.lockspace(), hostId);
            return run.err().contains("the leases are lost");
          });
      run.expect(79);
      assertThat(run.out()).contains("asked");
      assertThat(run.err()).contains("ended because its leases");
    }
  }

  @Test
  void aCommandWhoseStorageFailsIsAskedToEndBeforeItIsKilled() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Cli run =
          box.run(
              "--disk",
              disk.toString(),
              "--",
              "sh",
              "-c",
              "trap 'echo asked; exit' TERM; echo started; while :; do sleep 0.1; done");
      run.awaitOut("started");
      Lockspace.fail(box.lockspace());
      run.expect(79);
      assertThat(run.out()).contains("asked");
    }
  }

  @Test
  void termReachesTheCommand() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Cli run =
          box.run(
              "--disk",
              disk.toString(),
              "--",
              "sh",
              "-c",
              "trap 'echo hup' HUP; trap 'echo int' INT; trap 'echo term; exit 42' TERM; echo"
                  + " started; while :; do sleep 0.05; done");
      run.awaitOut("started");
      boolean hangsUp = !isIgnored(HUP);
      if (hangsUp) {
        run.signal("HUP");
        run.awaitOut("hup");
      }
      boolean interruptible = !isIgnored(INT);
      if (interruptible) {
        run.signal("INT");
        run.awaitOut("int");
      }
      run.signal("TERM");
      run.expect(42);
      assertThat(run.out())
          .isEqualTo(
              "started\n" + (hangsUp ? "hup\n" : "") + (interruptible ? "int\n" : "") + "term\n");
      assertThat(Lockspace.held(box.lockspace())).isEmpty();
    }
  }

  /**
   * A shell that starts something in the background lets it ignore SIGINT, and so all it starts;
   * nohup does the same with SIGHUP.
   */
  private static boolean isIgnored(int signal) throws IOException {
    String mask =
        Files.readAllLines(Path.of("/proc/self/status")).stream()
            .filter(line -> line.startsWith("SigIgn:"))
            .findFirst()
            .orElseThrow()
            .substring("SigIgn:".length())
            .trim();
    return (Long.parseUnsignedLong(mask, 16) & 1L << (signal - 1)) != 0;
  }

  @Test
  void aSignalWhileJoiningCallsTheRunOff() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Path touched = box.newFile("touched");
      Cli run =
          box.start(
              "run",
              "--lease-dir",
              box.leases().toString(),
              "--io-timeout",
              "10", // so that the signal comes in time
              "--quiet",
              "--disk",
              disk.toString(),
              "--",
              "touch",
              touched.toString());
      run.await("the claim to be written", () -> !Lockspace.held(box.lockspace()).isEmpty());
      run.signal("TERM");
      run.expect(143);
      assertThat(touched).doesNotExist();
      assertThat(Lockspace.held(box.lockspace())).isEmpty();
    }
  }

  @Test
  void aVanishedHostIsWaitedForAndThenTakenOver() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Cli run = longRun(box, disk);
      long command = commandOf(run);
      long guard = guardOf(run);
      long vanished = System.nanoTime();
      run.signal("STOP");
      Processes.signal(guard, "KILL");
      awaitEnd(guard);
      run.signal("KILL");
      Processes.signal(command, "KILL");
      run.code();
      assertThat(box.locks()).isNotEmptyDirectory();
      // Another machine does not have the journal, so it must wait 8N + W = 76 s.
      Cli next = box.otherMachine("two").run("--disk", disk.toString(), "--", "echo", "mine");
      next.awaitErr("is unresponsive; it counts as dead at");
      assertThat(next.err()).contains("disk " + disk + " is held by host");
      assertThat(next.code()).isZero();
      assertThat(next.out()).isEqualTo("mine\n");
      assertThat(Duration.ofNanos(System.nanoTime() - vanished))
          .isBetween(Duration.ofSeconds(60), Duration.ofSeconds(150));
    }
  }
}
