// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.library.Leasehold;
import dev.leasehold.library.LeaseholdException;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The library in processes of its own, beside the daemon and the command. */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class LibraryTest {
  private static final int KILLED = 137;
  private static final int BUSY = 75;

  /** A running {@link LibraryUser}. */
  private static final class User {
    private final Cli process;
    private int asked;

    User(Sandbox box) throws IOException {
      this(box, box.leases());
    }

    User(Sandbox box, Path leases) throws IOException {
      process = box.startMain(LibraryUser.class, "" + leases, "" + Sandbox.IO_TIMEOUT);
    }

    void send(String command) throws IOException {
      process.send(command);
      asked++;
    }

    private List<String> answers() throws IOException {
      String out = process.out();
      String wholeLines = out.substring(0, out.lastIndexOf('\n') + 1);
      return wholeLines.lines().filter(line -> line.startsWith("= ")).toList();
    }

    /** Waits for the answer to the last command. */
    String answer() throws IOException {
      Waiting.until(
          "an answer", Cli.TIMEOUT, () -> answers().size() == asked || !process.isAlive());
      assertThat(answers()).as(process.err()).hasSize(asked);
      return answers().getLast().substring(2);
    }

    String ask(String command) throws IOException {
      send(command);
      return answer();
    }

    void runOrFail(String command) throws IOException {
      assertThat(ask(command)).as(command).isEqualTo("ok");
    }

    long token(String name) throws IOException {
      return Long.parseLong(ask("token " + name));
    }
  }

  /** Makes the lockspace, and starts a daemon that joins it with host id 5. */
  private static Cli daemon(Sandbox box) throws Exception {
    box.run("--lease", "first", "--", "true").expect(0);
    return box.daemon(List.of(), 5, Sandbox.IO_TIMEOUT, "-w", "0");
  }

  private static User user(Sandbox box, boolean withDaemon) throws Exception {
    if (withDaemon) {
      daemon(box);
    }
    User user = new User(box);
    assertThat(user.ask("daemon")).isEqualTo("" + withDaemon);
    return user;
  }

  @ParameterizedTest(name = "with a daemon: {0}")
  @ValueSource(booleans = {false, true})
  void twoHostsAndTwoThreadsContend(boolean withDaemon) throws Exception {
    try (Sandbox box = Sandbox.create()) {
      User here = user(box, withDaemon);
      User there = user(box.otherMachine("two"), false);

      here.runOrFail("acquire job");
      long first = here.token("job");
      awaitRefusalNaming(here, there, "acquire job");
      awaitRefusalNaming(here, here, "acquire job");
      assertThat(there.ask("share job")).startsWith("busy: ");
      long begin = System.nanoTime();
      assertThat(there.ask("try job 2")).isEqualTo("empty");
      assertThat(Duration.ofNanos(System.nanoTime() - begin)).isGreaterThan(Duration.ofSeconds(2));
      assertThat(here.ask("interrupted-try job")).startsWith("InterruptedException");
      assertThat(here.ask("valid job")).isEqualTo("true");

      there.send("try job 170");
      here.runOrFail("close job");
      assertThat(there.answer()).isEqualTo("ok");
      assertThat(there.token("job")).isGreaterThan(first);
      here.runOrFail("close job");
      assertThat(here.ask("ensure job")).isEqualTo("LeaseLostException: lease job was closed");
      awaitRefusalNaming(there, here, "acquire job");
      there.runOrFail("close job");

      here.runOrFail("share job");
      there.runOrFail("try-share job 60");
      assertThat(here.ask("token job")).startsWith("IllegalStateException");
      here.runOrFail("close job");
      assertThat(here.ask("acquire job")).startsWith("busy: lease job is in shared use");
      there.runOrFail("leave"); // which closes its lease

      String[] tokens = here.ask("threads job 3").split(" ");
      assertThat(Stream.of(tokens).map(Long::valueOf).toList())
          .hasSize(6)
          .isSorted()
          .doesNotHaveDuplicates()
          .allMatch(token -> token > first + 1);

      assertThat(here.ask("acquire ../job"))
          .startsWith("IllegalArgumentException: \"../job\" is not valid: ");
      here.runOrFail("leave");
      here.runOrFail("leave");
      assertThat(here.ask("acquire job")).startsWith("IllegalStateException");
      assertThat(here.process.input("").expect(0).out()).doesNotContain("callback");
      assertThat(here.process.err()).isEmpty();
      assertThat(Lockspace.held(box.lockspace())).isEqualTo(withDaemon ? List.of(5L) : List.of());
    }
  }

  /** The holder's note is written a moment after the grant, so the first refusal may lack it. */
  private static void awaitRefusalNaming(User holder, User refused, String command) {
    String who = "(pid " + holder.process.pid() + ") on ";
    Waiting.until(
        "a refusal that names " + who,
        Cli.TIMEOUT,
        () -> {
          String refusal = refused.ask(command);
          assertThat(refusal).startsWith("busy: lease job is in use");
          return refusal.contains(" | " + LibraryUser.class.getName() + " " + who);
        });
  }

  @Test
  void theCommandTakesTheSameLeasesAndACleanupKeepsTheirTokens() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      User user = user(box, true);
      String leases = box.leases().toString();
      user.runOrFail("acquire job");
      long first = user.token("job");
      assertThat(
              box.start("run", "--lease-dir", leases, "--lease", "job", "--", "true")
                  .expect(BUSY)
                  .err())
          .contains("lease job ", "(pid " + user.process.pid() + ")");
      user.runOrFail("close job");

      Path disk = box.disk("a.img");
      String script = "echo started; read line";
      Cli run =
          box.start(
                  "run",
                  "--lease-dir",
                  leases,
                  "--lease",
                  "job:shared",
                  "--disk",
                  "" + disk,
                  "--",
                  "sh",
                  "-c",
                  script)
              .awaitOut("started");
      assertThat(user.ask("acquire job"))
          .startsWith("busy: lease job " + InUse.sharedByProcess("sh"));
      user.runOrFail("share job");
      user.runOrFail("close job");
      run.input("end\n").expect(0);

      assertThat(box.start("cleanup", "--lease-dir", leases, "--older-than", "0").expect(0).out())
          .contains("Removed 1 lease", "2 kept");
      user.runOrFail("acquire job");
      assertThat(user.token("job")).isGreaterThan(first);

      // The daemon releases the leases of a process that dies.
      user.process.signal("KILL");
      box.start("run", "--lease-dir", leases, "--lease", "job", "--wait", "2m", "--", "true")
          .expect(0);
    }
  }

  @ParameterizedTest(name = "with a daemon: {0}")
  @ValueSource(booleans = {false, true})
  void afterALossOnlyAProcessThatKeepsItsLeaseIsKilled(boolean withDaemon) throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Files.writeString(box.sanlockConf(), "watchdog_fire_timeout = 40\n");
      User obedient = user(box, withDaemon);
      User stubborn = new User(box);
      obedient.runOrFail("acquire one");
      obedient.runOrFail("close-on-loss one");
      stubborn.runOrFail("acquire two");

      Lockspace.fail(box.lockspace());

      obedient.process.awaitOut("callback: lease one is lost: ");
      stubborn.process.awaitOut("callback: lease two is lost: ").expect(KILLED);
      assertThat(obedient.ask("ensure one"))
          .startsWith("LeaseLostException: lease one is lost: ")
          .doesNotContain("lockspace __LIBVIRT__DISKS__ is lost");
      assertThat(obedient.ask("acquire one")).startsWith("LeaseholdException: ");
      obedient.process.input("").expect(0);
    }
  }

  /** Nobody but the library itself is left to stop the process. */
  @Test
  void aProcessDoesNotOutliveTheDaemonThatHeldItsLease() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Files.writeString(box.sanlockConf(), "watchdog_fire_timeout = 20\n");
      Cli daemon = daemon(box);
      User user = new User(box);
      user.runOrFail("acquire job");

      Processes.killWithGuard(daemon.pid());

      user.process.awaitOut("callback: lease job is lost: this host's daemon has ended");
      user.process.expect(KILLED);
    }
  }

  @Test
  void aPausedHolderIsReplacedAndDiesWhenItRunsAgain() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Files.writeString(box.sanlockConf(), "watchdog_fire_timeout = 12\n");
      User paused = user(box, false);
      paused.runOrFail("acquire job");
      long first = paused.token("job");
      assertThat(box.leases().resolve(".leasehold/host-1"))
          .content()
          .contains("\nfire_timeout=", "\nrun_generation=1\n");
      paused.process.signal("STOP");

      User successor = user(box.otherMachine("two"), false);
      successor.runOrFail("acquire job");
      assertThat(successor.token("job")).isGreaterThan(first);

      paused.send("valid job");
      paused.process.signal("CONT");
      assertThat(paused.process.expect(KILLED).out()).doesNotContain("= true");
    }
  }

  @ParameterizedTest(name = "with a daemon: {0}")
  @ValueSource(booleans = {false, true})
  void aRemovedLeaseFileIsNotCreatedAgainUntilTheLeaseIsReset(boolean withDaemon) throws Exception {
    try (Sandbox box = Sandbox.create()) {
      User here = user(box, withDaemon);
      User there = user(box.otherMachine("two"), false);
      Path file = box.leases().resolve("named-job");
      Path marker = box.leases().resolve(".named-job");
      here.runOrFail("acquire job");
      Files.delete(file);
      box.start("cleanup", "--lease-dir", "" + box.leases(), "--older-than", "0").expect(0);

      assertThat(there.ask("acquire job"))
          .startsWith("LeaseholdException: ")
          .contains(file + " was removed", "remove " + marker);
      assertThat(here.ask("valid job")).isEqualTo("true");
      here.runOrFail("close job");
      assertThat(here.ask("try-share job 60")).contains(file + " was removed");
      assertThat(file).doesNotExist();

      Files.delete(marker);
      there.runOrFail("acquire job");
      assertThat(marker).exists();
    }
  }

  /** The daemon adds a sharer to a lease that it already shares without opening the file again. */
  @Test
  void aShareOfARemovedLeaseFileIsNotGranted() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      User first = user(box, true);
      first.runOrFail("share job");
      Path file = box.leases().resolve("named-job");
      Files.delete(file);

      assertThat(new User(box).ask("share job"))
          .startsWith("LeaseholdException: ")
          .contains(file + " was removed or replaced");
    }
  }

  /** The daemon's answers cannot show such a path, so the token comes from the lease file. */
  @Test
  void theDaemonAlsoServesAPathWithASpace() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      daemon(box);
      User user =
          new User(box, Files.createSymbolicLink(box.directory().resolve("a b"), box.leases()));
      assertThat(user.ask("daemon")).isEqualTo("true");
      user.runOrFail("acquire first");
      assertThat(user.token("first")).isEqualTo(2);
    }
  }

  @Test
  void aMissingDirectoryIsNotCreated() {
    Path missing = Path.of("target/no-such-leases").toAbsolutePath();
    assertThatThrownBy(() -> Leasehold.open(missing))
        .isInstanceOf(LeaseholdException.class)
        .hasMessageStartingWith("lease directory " + missing + " does not exist. Check the path");
    assertThatThrownBy(() -> Leasehold.open(missing, Duration.ofMillis(1500)))
        .isInstanceOf(IllegalArgumentException.class);
  }
}
