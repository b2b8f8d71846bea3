// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.guard;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.OurJvm;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The shell alone. With a daemon: {@code SanlockDaemonTest}. */
@Order(1)
@Execution(ExecutionMode.CONCURRENT) // Each test has its own files, and mostly waits.
class DaemonGuardTest {
  @TempDir Path directory;

  /** This process lives, but has no lock: the daemon had the same number. */
  @BeforeEach
  void theDaemonThatHasDied() throws Exception {
    Files.writeString(directory.resolve("sanlock.pid"), ProcessHandle.current().pid() + "\n");
  }

  private Process guard(String substitute) throws Exception {
    return new ProcessBuilder(
            "/bin/sh",
            "-c",
            "\"$@\"; exit", // in place of the daemon
            "sh",
            "/bin/sh",
            "-c",
            DaemonGuard.SCRIPT,
            "leasehold-daemon-guard",
            directory.toString(),
            "/bin/sh",
            "-c",
            substitute)
        .redirectError(ProcessBuilder.Redirect.DISCARD)
        .start();
  }

  private static void tell(Process guard, String line) throws Exception {
    guard.getOutputStream().write((line + "\n").getBytes(StandardCharsets.UTF_8));
    guard.getOutputStream().flush();
  }

  private static String of(Process process) throws Exception {
    String stat = Files.readString(Path.of("/proc/" + process.pid() + "/stat"));
    return process.pid() + ":" + stat.substring(stat.lastIndexOf(')') + 2).split(" ")[19];
  }

  @Test
  void ifNoDaemonCanBeStartedGuestsEndWhenTheirLeasesAreLost() throws Exception {
    Path tries = directory.resolve("tries");
    Process obeys = new ProcessBuilder("sleep", "300").start();
    Process stays = new ProcessBuilder("sh", "-c", "trap '' TERM; exec sleep 300").start();
    Process other = new ProcessBuilder("sleep", "300").start();
    try {
      Process guard = guard("echo >>" + tries + "; exit 1");
      long start = System.nanoTime();
      tell(guard, "leases 4 2 " + of(obeys) + " " + other.pid() + ":1");
      tell(guard, "also 3600 2 " + of(stays));
      guard.getOutputStream().close();
      assertThat(obeys.waitFor(300, TimeUnit.SECONDS)).isTrue();
      assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThan(Duration.ofSeconds(3));
      assertThat(stays.waitFor(300, TimeUnit.SECONDS)).isTrue();
      assertThat(guard.waitFor(300, TimeUnit.SECONDS)).isTrue();
      assertThat(tries).isNotEmptyFile();
      assertThat(other.isAlive()).as("a later process with the number of a guest").isTrue();
    } finally {
      for (Process process : new Process[] {obeys, stays, other}) {
        OurJvm.kill(process);
      }
    }
  }

  @Test
  void aSubstituteThatHangsInItsStartKeepsNoGuestAlive() throws Exception {
    Process guest = new ProcessBuilder("sleep", "600").start();
    try {
      Process guard = guard("while [ -d " + directory + " ]; do sleep 1; done");
      tell(guard, "also 4 2 " + of(guest));
      guard.getOutputStream().close();
      assertThat(guest.waitFor(300, TimeUnit.SECONDS)).isTrue();
      assertThat(guard.waitFor(300, TimeUnit.SECONDS)).isTrue();
    } finally {
      guest.destroyForcibly();
    }
  }

  /** Another lockspace was lost, say: the time is that of the first one to run out. */
  @Test
  void aSubstituteIsTriedAlsoIfTheTimeIsOver() throws Exception {
    Process guest = new ProcessBuilder("sleep", "600").start();
    try {
      Process guard = guard("exit 0");
      long start = System.nanoTime();
      tell(guard, "leases 0 0 " + of(guest));
      guard.getOutputStream().close();
      assertThat(guard.waitFor(300, TimeUnit.SECONDS)).isTrue();
      assertThat(Duration.ofNanos(System.nanoTime() - start))
          .as("for systemd to start one")
          .isGreaterThan(Duration.ofSeconds(4));
      assertThat(guest.waitFor(1, TimeUnit.SECONDS)).isFalse();
    } finally {
      guest.destroyForcibly();
    }
  }

  /** Any user can make /proc/locks endless, so this guard is not shown that file. */
  @Test
  void anotherDaemonIsKnownByItsOwnDescriptors() throws Exception {
    String function = DaemonGuard.SCRIPT.replaceFirst("(?s).*(replaced\\(\\) \\{.*?\n}).*", "$1");
    String script = function.replace("/proc/locks", "/dev/null") + "\ndirectory=$0; replaced";
    ProcessBuilder asks = new ProcessBuilder("/bin/sh", "-c", script, directory.toString());
    assertThat(asks.start().waitFor()).isNotZero();
    try (FileChannel file =
            FileChannel.open(directory.resolve("sanlock.pid"), StandardOpenOption.WRITE);
        FileLock _ = file.lock()) {
      assertThat(asks.start().waitFor()).isZero();
    }
  }

  /** Else it would end the guests at the next restart, by a time that is long over. */
  @Test
  void aGuardWhoseNoteWasRemovedIsRelievedAllTheSame() throws Exception {
    Path note = directory.resolve("leasehold.guard");
    Process guest = new ProcessBuilder("sleep", "600").start();
    try {
      Process guard = guard("exit 1");
      tell(guard, "leases 3600 40 " + of(guest));
      tell(guard, "alone");
      guard.getOutputStream().close();
      while (guard.isAlive() && (Files.notExists(note) || Files.size(note) == 0)) {
        Thread.sleep(10);
      }
      Files.delete(note);
      Process next = guard("exit 1");
      tell(next, "alone");
      assertThat(guard.waitFor(300, TimeUnit.SECONDS)).isTrue();
      tell(next, "done");
      assertThat(next.waitFor(300, TimeUnit.SECONDS)).isTrue();
      assertThat(guest.isAlive()).isTrue();
    } finally {
      guest.destroyForcibly();
    }
  }

  @Test
  void aGuardIsKnownByItsProgramAndNotOnlyByItsCommandLine() throws Exception {
    String pretends =
        "(exec -a /bin/sh perl -c -e 'BEGIN { $| = 1; print 1; <STDIN> }' \"$@\"); exit";
    Process other =
        new ProcessBuilder("bash", "-c", pretends, "bash", "leasehold-daemon-guard", "" + directory)
            .start();
    try {
      assertThat(other.getInputStream().read()).isEqualTo('1');
      assertThat(DaemonGuard.isAlive(directory)).isFalse();
    } finally {
      other.getOutputStream().close();
    }
    Process guard = guard("exit 0");
    while (guard.isAlive() && !DaemonGuard.isAlive(directory)) {
      Thread.sleep(10);
    }
    tell(guard, "done");
    assertThat(guard.waitFor()).isZero();
  }

  @Test
  void aDaemonThatRunsIsLeftAlone() throws Exception {
    Path tries = directory.resolve("tries");
    Process guest = new ProcessBuilder("sleep", "300").start();
    Path lock = directory.resolve("sanlock.pid");
    try (FileChannel daemon = FileChannel.open(lock, StandardOpenOption.WRITE)) {
      Process guard = guard("echo >>" + tries + "; exit 1");
      tell(guard, "leases 0 0 " + of(guest));
      tell(guard, "alone");
      assertThat(daemon.tryLock()).isNotNull();
      guard.getOutputStream().close();
      assertThat(guest.waitFor(3, TimeUnit.SECONDS)).isFalse();
      assertThat(tries).doesNotExist();
      // The guard of that daemon relieves this one.
      Process next = guard("exit 0");
      tell(next, "leases 80 40 " + of(guest));
      tell(next, "alone");
      assertThat(guard.waitFor(300, TimeUnit.SECONDS)).isTrue();
      tell(next, "done");
      assertThat(next.waitFor(300, TimeUnit.SECONDS)).isTrue();
      assertThat(guest.isAlive()).isTrue();
    } finally {
      guest.destroyForcibly();
    }
  }

  @Test
  void aGuestWithALineBreakInItsNameIsNotTakenForEnded() throws Exception {
    String renames = "printf 'q) *\\nq' >/proc/$$/comm; echo; read -r end";
    Process guest = new ProcessBuilder("sh", "-c", renames).start();
    try {
      assertThat(guest.getInputStream().read()).isEqualTo('\n');
      String name = of(guest);
      assertThat(guardTakesForAlive(name)).isTrue();
      guest.destroyForcibly().waitFor();
      assertThat(guardTakesForAlive(name)).isFalse();
    } finally {
      guest.destroyForcibly();
    }
  }

  @Test
  void aGuestWhoseFirstThreadHasEndedIsNotTakenForEnded() throws Exception {
    String program =
        """
        import ctypes, threading, time
        def second():
            while ") Z " not in open("/proc/self/stat").read(): time.sleep(0.01)
            print(flush=True)
            input()
        threading.Thread(target=second).start()
        ctypes.CDLL(None).pthread_exit(0)
        """;
    Needs.programs("python3");
    Process guest = new ProcessBuilder("/usr/bin/python3", "-c", program).start();
    try {
      assertThat(guest.getInputStream().read()).isEqualTo('\n');
      assertThat(guardTakesForAlive(of(guest))).isTrue();
    } finally {
      guest.destroyForcibly();
    }
  }

  private static boolean guardTakesForAlive(String process) throws Exception {
    String function = DaemonGuard.SCRIPT.replaceFirst("(?s).*(lives\\(\\) \\{.*?\n}).*", "$1");
    return new ProcessBuilder("/bin/sh", "-c", function + "\nlives " + process).start().waitFor()
        == 0;
  }
}
