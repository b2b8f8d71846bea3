// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e.sanlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.linux.Account;
import dev.leasehold.sanlockcommand.SanlockCommand;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.RandomAccessFile;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * How a daemon begins: in the background, known to systemd, as somebody else than root
 * (docs/spec/wire.md 7.6, docs/spec/algorithms.md 7.4).
 */
@Slow
class DaemonStartTest {
  private static final String NOBODY = "nobody";

  /** A user without a name. */
  private static final int OPERATOR = 60_001;

  /** Receives datagrams as systemd does, and prints each on lines of its own. */
  private static final String RECEIVER =
      "use Socket; $| = 1; socket(S, PF_UNIX, SOCK_DGRAM, 0) or die;"
          + " bind(S, sockaddr_un($ARGV[0])) or die; print \"bound\\n\";"
          + " while (defined recv(S, $b, 4096, 0)) { print \"$b\\n\" }";

  @TempDir Path dir;

  private final List<ProcessHandle> started = new ArrayList<>();

  @AfterEach
  void nothingStays() {
    started.forEach(ProcessHandle::destroyForcibly);
    started.forEach(process -> process.onExit().join());
  }

  private Process keep(Process process) {
    started.add(process.toHandle());
    return process;
  }

  private Path run() {
    return dir.resolve("run");
  }

  private Path log(String name) {
    return dir.resolve(name + ".log");
  }

  private String said(String name) {
    try {
      return Files.readString(log(name));
    } catch (IOException e) {
      return e.toString();
    }
  }

  private static List<String> arguments(String... more) {
    Account us = Account.current();
    List<String> arguments = new ArrayList<>(List.of("sanlock", "daemon", "-w", "0", "-l", "0"));
    arguments.addAll(List.of("-L", "-1", "-S", "-1"));
    arguments.addAll(List.of("-U", Integer.toString(us.uid()), "-G", Integer.toString(us.gid())));
    arguments.addAll(List.of(more));
    return arguments;
  }

  private String client(String... arguments) {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    PrintStream out = new PrintStream(bytes, true, StandardCharsets.UTF_8);
    int code =
        SanlockCommand.run(
            List.of(arguments),
            TestDaemon.environment(run()),
            out,
            _ -> fail("no daemon runs here"));
    return bytes.toString(StandardCharsets.UTF_8) + (code == 0 ? "" : "status " + code + "\n");
  }

  private ProcessHandle fromPidFile() throws IOException {
    long pid = Long.parseLong(Files.readString(run().resolve("sanlock.pid")).strip());
    ProcessHandle daemon = ProcessHandle.of(pid).orElseThrow();
    started.add(daemon);
    return daemon;
  }

  @Test
  void withoutDItGoesToTheBackgroundAndServesWhenTheCommandReturns() throws Exception {
    Process command = keep(TestDaemon.launch(run(), log("first"), arguments()));
    assertThat(command.waitFor(300, TimeUnit.SECONDS)).isTrue();
    assertThat(client("gets")).isEmpty(); // at once: a script may use it in its next line
    assertThat(command.exitValue()).isZero();
    assertThat(said("first")).isEmpty();
    ProcessHandle daemon = fromPidFile();
    assertThat(daemon.pid()).isNotEqualTo(command.pid());
    // Field 6 of proc(5)'s stat: a session of its own, which no terminal hangs up.
    String stat = Files.readString(Path.of("/proc/" + daemon.pid() + "/stat"));
    assertThat(stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1)[3])
        .isEqualTo(Long.toString(daemon.pid()));

    Process second = keep(TestDaemon.launch(run(), log("second"), arguments()));
    assertThat(second.waitFor(300, TimeUnit.SECONDS)).isTrue();
    assertThat(second.exitValue()).isZero(); // as the original's
    assertThat(said("second")).contains("did not start").contains("another daemon runs");
    assertThat(daemon.isAlive()).isTrue();

    daemon.destroy(); // SIGTERM
    assertThat(daemon.onExit().get(300, TimeUnit.SECONDS).isAlive()).isFalse();
  }

  @Test
  void systemdIsToldWhenItIsReadyAndWhenItStops() throws Exception {
    Needs.programs("perl");
    Path socket = dir.resolve("notify");
    keep(
        new ProcessBuilder("/usr/bin/perl", "-e", RECEIVER, socket.toString())
            .redirectErrorStream(true)
            .redirectOutput(log("systemd").toFile())
            .start());
    await("systemd", "the receiver", () -> said("systemd").equals("bound\n"));
    Map<String, String> environment = new HashMap<>(TestDaemon.environment(run()));
    environment.put("NOTIFY_SOCKET", socket.toString());
    Process daemon = keep(TestDaemon.launch(environment, log("daemon"), arguments("-D")));
    await("daemon", "READY", () -> said("systemd").contains("READY=1\n"));
    assertThat(client("gets")).isEmpty(); // what is ready answers
    assertThat(said("systemd")).contains("STATUS=serving sanlock").doesNotContain("STOPPING");
    daemon.destroy(); // SIGTERM
    assertThat(daemon.waitFor(300, TimeUnit.SECONDS)).isTrue();
    assertThat(daemon.exitValue()).isZero();
    await("systemd", "STOPPING", () -> said("systemd").endsWith("STOPPING=1\n"));
  }

  /** Started by root, it opens root's files as another user. */
  private Process daemonFor(Account user) throws Exception {
    Files.setPosixFilePermissions(dir, PosixFilePermissions.fromString("rwxr-xr-x"));
    Map<String, String> environment = new HashMap<>(TestDaemon.environment(run()));
    environment.put("SANLOCK_PRIVILEGED", "1");
    Path conf = Files.writeString(dir.resolve("sanlock.conf"), "operator = " + OPERATOR + "\n");
    environment.put("LEASEHOLD_SANLOCK_CONF", conf.toString());
    List<String> arguments = arguments("-D", "-U", user.user(), "-G", Integer.toString(user.gid()));
    Process daemon = keep(TestDaemon.launch(environment, log("daemon"), arguments));
    await("daemon", "its answer", () -> said("daemon").contains("ready as "));
    assertThat(client("gets")).isEmpty();
    return daemon;
  }

  private static Account nobody() {
    assumeTrue(Account.ofUser(NOBODY).isPresent(), "needs the user nobody");
    return Account.ofUser(NOBODY).orElseThrow();
  }

  @Test
  @NeedsRoot
  void filesAreOpenedAsTheUserOfTheConfiguration() throws Exception {
    Account nobody = nobody();
    Process daemon = daemonFor(nobody);
    Path socket = run().resolve("sanlock.sock");
    assertThat(Files.getAttribute(socket, "unix:uid")).isEqualTo(nobody.uid());
    assertThat(Files.getAttribute(socket, "unix:gid")).isEqualTo(nobody.gid());

    String mine = "LS:1:" + area("mine", "rw-rw-rw-") + ":0";
    String roots = "LS:1:" + area("roots", "rw-------") + ":0";
    assertThat(client("init", "-s", roots, "-o", "3")).endsWith("init done -19\nstatus 1\n");
    assertThat(client("init", "-s", mine, "-o", "3")).endsWith("done 0\n");
    String lease = "LS:RA:" + area("lease", "rw-rw-rw-") + ":0";
    assertThat(client("init", "-r", lease)).endsWith("done 0\n");
    assertThat(client("add_lockspace", "-s", mine, "-o", "3")).endsWith("done 0\n");

    // The holder is root's, and is ended all the same.
    List<String> hold =
        List.of("sanlock", "client", "command", "-r", lease, "-c", "/bin/sleep", "1000");
    Process holder = keep(TestDaemon.launch(run(), log("holder"), hold));
    await("daemon", "the lease", () -> client("status").contains(" p " + holder.pid()));

    // What the next daemon believes is nobody else's, whoever asks for a lease in its place.
    Path journal = run().resolve("leasehold.holders");
    assertThat(client("init", "-r", "LS:RB:" + journal + ":0")).doesNotContain("done 0");
    assertThat(Files.readString(journal)).contains("\nlease LS RA ");
    assertThat(Files.getAttribute(journal, "unix:uid")).isEqualTo(0);
    assertThat(Files.getAttribute(run(), "unix:uid")).isEqualTo(0);

    client("shutdown", "-f", "1");
    assertThat(holder.waitFor(300, TimeUnit.SECONDS)).as(said("daemon")).isTrue();
    assertThat(daemon.waitFor(300, TimeUnit.SECONDS)).as(said("daemon")).isTrue();
    assertThat(daemon.exitValue()).isZero();
  }

  /** He could otherwise write to every file of root's. */
  @Test
  @NeedsRoot
  void anOperatorReachesWhatIsHisAlsoThere() throws Exception {
    Needs.programs("sanlock");
    Account nobody = nobody();
    Process daemon = daemonFor(nobody);
    for (int owner : List.of(OPERATOR, nobody.uid())) {
      Path area = area("of-" + owner, "rw-------");
      Files.setAttribute(area, "unix:uid", owner);
      List<String> line = new ArrayList<>(List.of("setpriv", "--clear-groups"));
      line.add("--reuid=" + OPERATOR);
      line.add("--regid=" + nobody.gid());
      line.addAll(List.of("/usr/sbin/sanlock", "client", "init", "-s", "X:0:" + area + ":0"));
      ProcessBuilder client = new ProcessBuilder(line).redirectErrorStream(true);
      client.environment().putAll(TestDaemon.environment(run()));
      Process started = keep(client.start());
      assertThat(new String(started.getInputStream().readAllBytes(), StandardCharsets.UTF_8))
          .as("a file of user %s", owner)
          .contains(owner == OPERATOR ? "done 0" : "done -19");
    }
    daemon.destroy();
    assertThat(daemon.waitFor(300, TimeUnit.SECONDS)).as(said("daemon")).isTrue();
  }

  /** Else it would sign as that says, end whom that names, and run its programs as root. */
  @Test
  @NeedsRoot
  void aJournalThatSomebodyElseHasWrittenIsNotBelieved() throws Exception {
    Account nobody = nobody();
    Files.createDirectory(run());
    String boot = Files.readString(Path.of("/proc/sys/kernel/random/boot_id")).strip();
    Path journal =
        Files.writeString(
            run().resolve("leasehold.holders"),
            "leasehold-journal-3 "
                + boot
                + " 1 1 planted\n"
                + "lockspace LS 1 "
                + dir.resolve("ls")
                + " 0 10 0 1 1 1 0 0 0 NONE\n");
    Files.setAttribute(journal, "unix:uid", nobody.uid());
    Files.setAttribute(run(), "unix:uid", nobody.uid());
    try (ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      listener.bind(UnixDomainSocketAddress.of(run().resolve("sanlock.sock")));
      serves(daemonFor(nobody));
    }
  }

  /** Waits for something that the program with this log is to do. */
  private void await(String program, String what, Waiting.Condition condition) {
    Waiting.whileRunning(log(program), what, TestDaemon.TIMEOUT, condition);
  }

  private void serves(Process daemon) throws Exception {
    assertThat(client("status")).startsWith("daemon ").doesNotContain("planted");
    await("daemon", "its words", () -> said("daemon").contains("leasehold.holders; they are in "));
    daemon.destroy();
    assertThat(daemon.waitFor(300, TimeUnit.SECONDS)).as(said("daemon")).isTrue();
  }

  private Path area(String name, String permissions) throws IOException {
    Path file = dir.resolve(name);
    try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength(1 << 20);
    }
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(permissions));
    return file;
  }
}
