// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.JvmCommand;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * {@code leasehold run} as a client of the daemon that has joined its lease directory. One class
 * for each kind of daemon says which it is.
 */
abstract class RunByDaemon {
  private static final String LOCKSPACE = "__LIBVIRT__DISKS__";
  private static final long HOST_ID = 5;
  private static final int IO_TIMEOUT = 3;

  private Lab lab;
  private SanlockDaemon daemon;
  private Path leases;
  private Path disk;
  private int count;

  /** Starts the daemon. */
  abstract SanlockDaemon start(Lab in) throws Exception;

  @BeforeEach
  void join() throws Exception {
    Programs.needSanlock();
    lab = Lab.open();
    leases = Files.createDirectories(lab.path("leases"));
    disk = Files.createFile(lab.path("a.img"));
    Path area = Lab.lockspace(leases.resolve(LOCKSPACE), LOCKSPACE, IO_TIMEOUT);
    daemon = start(lab);
    String space = LOCKSPACE + ":" + HOST_ID + ":" + area + ":0";
    assertThat(daemon.client("add_lockspace", "-s", space, "-o", "" + IO_TIMEOUT).output())
        .contains("done 0");
  }

  @AfterEach
  void closeTheLab() {
    if (lab != null) {
      lab.close();
    }
  }

  /** One start of the command, and what it says. */
  private record Run(Process process, Path said) {
    Run says(String text) throws Exception {
      Waiting.until(
          "the words \"" + text + "\"",
          Lab.TIMEOUT,
          () -> !process.isAlive() || text().contains(text));
      assertThat(text()).contains(text);
      return this;
    }

    Run endsWith(int code) throws Exception {
      Waiting.until("the end of the command", Lab.TIMEOUT, () -> !process.isAlive(), this::text);
      assertThat(process.exitValue()).as(text()).isEqualTo(code);
      return this;
    }

    String text() throws IOException {
      return Files.readString(said);
    }
  }

  /**
   * @param user on a machine of his own: others know of its runs by the lease alone
   */
  private Run run(String user, String... args) throws IOException {
    List<String> arguments =
        new ArrayList<>(List.of("run", "--lease-dir", leases.toString(), "--disk", "" + disk));
    arguments.addAll(Arrays.asList(args));
    return leasehold(user, arguments);
  }

  private Run leasehold(String user, List<String> arguments) throws IOException {
    return leasehold(user, arguments, daemon.environment());
  }

  private Run leasehold(String user, List<String> arguments, Map<String, String> toDaemon)
      throws IOException {
    Path said = lab.path("said" + ++count);
    ProcessBuilder builder =
        new ProcessBuilder(JvmCommand.leasehold(arguments))
            .redirectErrorStream(true)
            .redirectOutput(said.toFile());
    Map<String, String> environment = new HashMap<>(toDaemon);
    environment.put("LEASEHOLD_STATE_DIR", lab.path("state-" + user).toString());
    Path locks = Files.createDirectories(lab.path("locks-" + user));
    environment.put("LEASEHOLD_LOCK_DIR", locks.toString());
    builder.environment().putAll(environment);
    Process process = builder.start();
    lab.keep(() -> {
      process.destroyForcibly(); // its guard ends the command
      Programs.end(process, 20);
    });
    return new Run(process, said);
  }

  /** A command that says its process and that of a child, which stays when it ends. */
  private Run longRun() throws Exception {
    while (true) {
      Run run =
          run("one", "--", "sh", "-c", "sleep 300 & echo $$ $! started; exec sleep 300")
              .says("started");
      if (!run.text().contains("joins by itself")) {
        return run;
      }
      // This machine is so busy that the daemon was not heard in time.
      processes(run).forEach(ProcessHandle::destroyForcibly); // it waits for all of them
      lab.await("it has ended", () -> !run.process().isAlive());
    }
  }

  /** What the run's command and its child are. */
  private static List<ProcessHandle> processes(Run run) throws IOException {
    String line = run.text().lines().filter(l -> l.endsWith("started")).findFirst().orElseThrow();
    return Arrays.stream(line.split(" ", -1))
        .limit(2)
        .flatMap(pid -> ProcessHandle.of(Long.parseLong(pid)).stream())
        .toList();
  }

  private static boolean live(List<ProcessHandle> processes) {
    return processes.stream().anyMatch(RunByDaemon::runs);
  }

  /** One that is dead and was not waited for does not. */
  private static boolean runs(ProcessHandle process) {
    try {
      Path stat = Path.of("/proc/" + process.pid() + "/stat");
      String text = Files.readString(stat, StandardCharsets.ISO_8859_1);
      return !text.substring(text.lastIndexOf(')') + 2).startsWith("Z");
    } catch (IOException e) {
      return false;
    }
  }

  private String held() {
    return daemon
        .client("status")
        .output()
        .lines()
        .filter(line -> line.startsWith("r " + LOCKSPACE))
        .findFirst()
        .orElse("");
  }

  private static void signal(long pid, String name) {
    Programs.run(Map.of(), List.of("kill", "-s", name, Long.toString(pid)));
  }

  @Test
  void theDaemonHoldsTheLeaseWhileTheCommandRuns() throws Exception {
    Run first = longRun();
    assertThat(first.text()).contains("this host's daemon holds the leases (host id 5)");
    assertThat(held()).endsWith(" p " + first.process().pid());
    // It has no host id of its own.
    assertThat(AreaFile.read(leases.resolve(LOCKSPACE)).delta(1).leader().ownerId()).isZero();

    lab.await("the note names the command", () -> refused(first));
    processes(first).forEach(ProcessHandle::destroy);
    first.endsWith(128 + 15);
    assertThat(held()).isEmpty();
    Run withOption = run("two", "--io-timeout", "1", "--", "sh", "-c", "exit 3");
    assertThat(withOption.endsWith(3).text())
        .contains("this host's daemon holds the leases", "--io-timeout has no effect");
  }

  private boolean refused(Run first) throws Exception {
    Run second = run("two", "--", "echo", "never").endsWith(75);
    assertThat(second.text()).doesNotContain("never\n").contains("disk " + disk + " ");
    long command = processes(first).getFirst().pid();
    return second.text().contains("(pid " + command + ") on this host, ");
  }

  @Test
  void waitsForALeaseThatIsGivenBack() throws Exception {
    Run first = longRun();
    Run second = run("two", "--wait", "170", "--", "echo", "at last").says("waiting until");
    signal(first.process().pid(), "TERM");
    processes(first).getLast().destroy();
    first.endsWith(128 + 15);
    assertThat(second.endsWith(0).text()).contains("at last\n");
  }

  @Test
  void withARunThatIsKilledItsCommandEndsAndThenTheLease() throws Exception {
    Run first = longRun();
    List<ProcessHandle> command = processes(first);
    first.process().destroyForcibly();
    lab.await("the lease is given back", () -> held().isEmpty());
    assertThat(live(command)).isFalse();
  }

  /** Nobody is left who could end the command: it must keep its lease. */
  @Test
  void aCommandWithoutRunAndGuardKeepsTheLease() throws Exception {
    Run first = longRun();
    List<ProcessHandle> command = processes(first);
    signal(first.process().pid(), "STOP"); // so that it starts no other guard
    // One that is just becoming its shell has no command line.
    lab.await("its guard", () -> guard(first).isPresent());
    ProcessHandle guard = guard(first).orElseThrow();
    guard.destroyForcibly();
    first.process().destroyForcibly();
    lab.await("both are gone", () -> !first.process().isAlive() && !guard.isAlive());
    assertThat(run("two", "--", "true").endsWith(75).text()).contains("disk " + disk + " ");
    assertThat(held()).isNotEmpty();
    assertThat(live(command)).isTrue();
    command.forEach(ProcessHandle::destroyForcibly);
    lab.await("the lease is given back", () -> held().isEmpty());
  }

  private static Optional<ProcessHandle> guard(Run run) {
    return run.process().children().filter(RunByDaemon::isGuard).findFirst();
  }

  private static boolean isGuard(ProcessHandle process) {
    try {
      Path line = Path.of("/proc/" + process.pid() + "/cmdline");
      return Files.readString(line, StandardCharsets.ISO_8859_1).contains("leasehold-guard");
    } catch (IOException e) {
      return false;
    }
  }

  /** Its successor may join with the same host id, and others have the lease then. */
  @Test
  void withTheDaemonTheCommandEnds() throws Exception {
    Run first = longRun();
    List<ProcessHandle> command = processes(first);
    daemon.kill();
    assertThat(first.endsWith(79).text()).contains("this host's daemon has ended");
    assertThat(live(command)).isFalse();
  }

  /** The lockspace can be neither read nor renewed any more. */
  @Test
  void withTheLockspaceTheCommandAndItsChildrenEnd() throws Exception {
    Run first = longRun();
    List<ProcessHandle> command = processes(first);
    try (var file = new java.io.RandomAccessFile(leases.resolve(LOCKSPACE).toFile(), "rw")) {
      file.setLength(0);
    }
    first.endsWith(79);
    assertThat(live(command)).isFalse();
  }

  @Test
  void statusShowsRunsOfBothKinds() throws Exception {
    Run first = longRun();
    Path other = Files.createFile(lab.path("b.img"));
    String[] line = {"run", "--lease-dir", "" + leases, "--io-timeout", "3"};
    List<String> arguments = new ArrayList<>(Arrays.asList(line));
    arguments.addAll(List.of("--disk", "" + other, "--", "sh", "-c", "echo begun; exec sleep 300"));
    // As a run that began before the daemon did.
    Map<String, String> noDaemon = Map.of("SANLOCK_RUN_DIR", lab.path("nobody").toString());
    Run own = leasehold("one", arguments, noDaemon).says("begun");
    assertThat(own.text()).doesNotContain("this host's daemon");
    lab.await(
        "both are shown",
        () -> {
          List<String> statusLine =
              List.of("status", "--all", "--no-wait", "--lease-dir", leases.toString());
          Run shown = leasehold("one", statusLine);
          lab.await("it has ended", () -> !shown.process().isAlive());
          String status = shown.text();
          Optional<String> byDaemon = row(status, disk);
          Optional<String> byItself = row(status, other);
          return byDaemon.filter(row -> row.matches("exclusive +5 .* sh\\b.*")).isPresent()
              && byItself.filter(row -> row.matches("exclusive +1 .* sh\\b.*")).isPresent();
        });

    // To the daemon that run is another host.
    String[] again = {"run", "--lease-dir", "" + leases, "--disk", "" + other, "--", "true"};
    String held = "disk " + other + " " + InUse.byProcess("sh") + " (pid ";
    Pattern there =
        Pattern.compile(Pattern.quote(held) + "\\d+\\) on host \\S+ \\(host id 1\\) since ");
    lab.await(
        "the note names that run",
        () -> there.matcher(leasehold("two", Arrays.asList(again)).endsWith(75).text()).find());
    signal(own.process().pid(), "TERM");
    own.endsWith(128 + 15);
    assertThat(live(processes(first))).isTrue();
  }

  private static Optional<String> row(String status, Path of) {
    return status.lines().filter(line -> line.contains(" " + of + " ")).findFirst();
  }
}
