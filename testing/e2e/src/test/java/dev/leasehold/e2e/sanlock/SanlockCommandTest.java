// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e.sanlock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The original's command and ours ask one daemon, ours, and print the same. */
@Slow
class SanlockCommandTest {
  @TempDir Path dir;

  @BeforeAll
  static void needsTheOriginal() {
    Needs.programs("sanlock");
  }

  @FunctionalInterface
  private interface Command {
    String run(String... arguments) throws IOException, InterruptedException;
  }

  private Path home(String name) throws IOException {
    Path home = Files.createDirectories(dir.resolve(name));
    for (String file : List.of("ls", "res", "rx")) {
      try (var sparse = new java.io.RandomAccessFile(home.resolve(file).toFile(), "rw")) {
        sparse.setLength(8L << 20);
      }
    }
    return home;
  }

  @Test
  void everyActionPrintsTheSame() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(Files.createDirectory(dir.resolve("d")), "-e", "h")) {
      List<String> theirs = story(home("c"), daemon, daemon::theirs);
      List<String> ours = story(home("j"), daemon, daemon::ours);
      assertThat(ours).isEqualTo(theirs);
      assertThat(daemon.ours("shutdown", "-w", "1"))
          .isEqualTo("shutdown force 0 wait 1\nshutdown done 0\n");
      assertThat(daemon.code()).isZero();
    }
  }

  @Test
  void whatIsDoneDirectlyPrintsTheSame() throws Exception {
    try (TestDaemon daemon = TestDaemon.begin(Files.createDirectory(dir.resolve("d")))) {
      assertThat(direct(home("j"), daemon::ours)).isEqualTo(direct(home("c"), daemon::theirs));
    }
  }

  /** Where the path of a mount has colons, one goes there and names the file alone. */
  @Test
  void relativePathsBeginWhereTheCommandAndTheDaemonAre() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(Files.createDirectory(dir.resolve("d")), "-e", "h")) {
      assertThat(relative(home("j"), daemon::ours)).isEqualTo(relative(home("c"), daemon::theirs));
    }
  }

  private static List<String> relative(Path home, Command command) throws Exception {
    Path from = Path.of("").toAbsolutePath().relativize(home);
    List<String> told = new ArrayList<>();
    for (String line :
        List.of(
            "direct init -s LS:0:FROM/ls:0 -o 3",
            "direct init -r LS:RA:./FROM/res:0",
            "direct dump FROM/res:0:1M",
            "direct read_leader -r LS:RA:FROM/res:0",
            "direct next_free FROM/res -Z 512 -A 1M",
            "client init -r LS:RB:FROM/res:1M",
            "client align -s LS:0:FROM/ls:0",
            "client add_lockspace -s LS:1:FROM/ls:0 -o 3",
            "client inq_lockspace -s LS:1:FROM/ls:0",
            "client rem_lockspace -s LS:1:FROM/ls:0",
            "client format -x LS:FROM/rx:0 -Z 512 -A 1M",
            "client create -x LS:FROM/rx:0 -e R1",
            "direct lookup -x LS:FROM/rx:0 -e R1")) {
      recordOutput(told, from, command, line.replace("FROM", from.toString()));
    }
    return told;
  }

  /** They look for its process, compare paths with what they gave, and read a program's output. */
  @Test
  void scriptsFindWhatTheyKnowFromTheOriginal() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(Files.createDirectory(dir.resolve("d")))) {
      assertThat(Path.of("/proc/" + daemon.process().pid() + "/comm")).hasContent("sanlock");
      Path from = Path.of("").toAbsolutePath().relativize(home("r"));
      String space = "LS:1:" + from + "/ls:0";
      String lease = "LS:RA:" + from + "/res:0";
      for (String line :
          List.of("init -s " + space, "init -r " + lease, "add_lockspace -o 1 -s " + space)) {
        assertThat(daemon.ours(line.split(" ", -1))).endsWith("done 0\n");
      }
      Path said = dir.resolve("said");
      String program = "echo hello; exec sleep 600";
      List<String> arguments =
          new ArrayList<>(List.of("sanlock", "client", "command", "-r", lease));
      arguments.addAll(List.of("-c", "/bin/sh", "-c", program));
      Process script = TestDaemon.launch(dir.resolve("d/run"), said, arguments);
      try {
        Waiting.whileRunning(
            script, said, "the program", TestDaemon.TIMEOUT, () -> said.toFile().length() > 0);
        assertThat(said).hasContent("hello");
        assertThat(daemon.ours("client", "gets")).isEqualTo("s " + space + " \n");
        assertThat(daemon.ours("client", "status")).contains("s " + space + "\n", "r " + lease);
        String pid = Long.toString(script.pid());
        assertThat(daemon.ours("client", "inquire", "-p", pid)).contains("\"" + lease + ":1\"");
      } finally {
        script.destroyForcibly();
      }
    }
  }

  /** Scripts go on after it only with the lease. */
  @Test
  void aRefusedLeaseIsAFailureOfTheCommand() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(Files.createDirectory(dir.resolve("d")))) {
      String line = "client command -r NONE:RA:" + home("c").resolve("res") + ":0 -c /bin/true";
      String[] arguments = line.split(" ", -1);
      String refused = daemon.theirs(arguments);
      assertThat(refused).endsWith("acquire done -28\nstatus 1\n");
      assertThat(daemon.ours(arguments).replaceAll("(done|fd) \\d+", "$1 N"))
          .isEqualTo(refused.replaceAll("(done|fd) \\d+", "$1 N"));
      Pattern started = Pattern.compile("sanlock daemon started 3\\.8\\.5 host \\S+ \\(\\S+\\)");
      daemon.await("the line of the start", () -> started.matcher(daemon.log()).find());
      assertThat(daemon.ours("help")).contains("sanlock <command>");
      assertThat(daemon.theirs("help")).contains("sanlock <command>");
    }
  }

  private static List<String> direct(Path home, Command command) throws Exception {
    List<String> told = new ArrayList<>();
    for (String line :
        List.of(
            "direct init -s LS:0:HOME/ls:0 -o 3",
            "direct init -r LS:RA:HOME/res:0",
            "direct init -r LS:RB:HOME/res:1M -n 20",
            "direct init -s LS:0:HOME/none:0",
            "direct init -r LS:RA:HOME/none:0",
            "direct init",
            "direct init -s LS:0:HOME/ls:0 -Z 512",
            "direct read_leader -s LS:1:HOME/ls:0",
            "direct read_leader -s LS:2:HOME/ls:0",
            "direct read_leader -r LS:RA:HOME/res:0",
            "direct read_leader -r LS:RB:HOME/res:1M")) {
      String[] arguments = line.replace("HOME", home.toString()).split(" ", -1);
      told.add(line + "\n" + command.run(arguments));
    }
    return told;
  }

  private static List<String> story(Path home, TestDaemon daemon, Command command)
      throws Exception {
    List<String> told = new ArrayList<>();
    String ls = "LS:1:" + home.resolve("ls") + ":0";
    String ra = "LS:RA:" + home.resolve("res") + ":0";
    String rb = "LS:RB:" + home.resolve("res") + ":1M";
    String rx = "LS:" + home.resolve("rx") + ":0";
    recordOutput(told, home, command, "client init -s " + ls + " -o 3");
    recordOutput(told, home, command, "client init -r " + ra);
    recordOutput(told, home, command, "init -r " + rb + " -n 20");
    recordOutput(told, home, command, "client init -s " + ls + " -Z 512");
    recordOutput(told, home, command, "client init -r LS:RA");
    recordOutput(told, home, command, "client read -s " + ls + " -D");
    recordOutput(told, home, command, "client read -r " + ra + " -D");
    recordOutput(told, home, command, "client read -r LS:RX:" + home.resolve("res") + ":0");
    recordOutput(told, home, command, "client read -r LS:RX:" + home.resolve("none") + ":0");
    recordOutput(told, home, command, "client align -s " + ls);
    recordOutput(told, home, command, "client inq_lockspace -s " + ls);
    recordOutput(told, home, command, "client add_lockspace -s " + ls + " -o 3");
    recordOutput(told, home, command, "client add_lockspace -s " + ls);
    recordOutput(told, home, command, "client inq_lockspace -s " + ls);
    // Much of what follows tells how hosts are, which is known from the first renewal on.
    daemon.await("the hosts", () -> daemon.ours("client", "gets", "-h", "1").contains("LIVE"));
    recordOutput(told, home, command, "client gets");
    Process holder = holder(daemon);
    String pid = " -p " + holder.pid();
    try {
      recordOutput(told, home, command, "client acquire -r " + ra + " -r " + rb + ":SH" + pid);
      recordOutput(told, home, command, "client acquire -r " + ra + pid);
      recordOutput(told, home, command, "client inquire" + pid);
      recordOutput(told, home, command, "client inquire -D" + pid);
      recordOutput(told, home, command, "client read -r " + ra + " -h 1");
      recordOutput(told, home, command, "client read -r " + rb + " -h 1");
      recordOutput(told, home, command, "client status");
      recordOutput(told, home, command, "client status -D");
      recordOutput(told, home, command, "client status -o p");
      recordOutput(told, home, command, "client status -o s");
      recordOutput(told, home, command, "client convert -r " + rb + pid);
      recordOutput(told, home, command, "client convert -r " + rb + pid);
      recordOutput(told, home, command, "client request -r " + ra + ":1 -f 2");
      recordOutput(told, home, command, "client examine -r " + ra);
      recordOutput(told, home, command, "client examine -s " + ls);
      recordOutput(told, home, command, "client release -r " + ra + pid);
      recordOutput(told, home, command, "client release -r " + ra + pid);
      recordOutput(told, home, command, "client release -a 1" + pid);
      recordOutput(told, home, command, "client release -O 1 -s LS" + pid);
      recordOutput(told, home, command, "client inquire" + pid);
      recordOutput(told, home, command, "client inquire -p 999999");
    } finally {
      holder.destroyForcibly().waitFor();
    }
    recordOutput(told, home, command, "client host_status -s LS -D");
    recordOutput(told, home, command, "client host_status");
    recordOutput(told, home, command, "client renewal -s LS");
    recordOutput(told, home, command, "client renewal -s XX");
    recordOutput(told, home, command, "client gets -h 1");
    recordOutput(told, home, command, "client set_event -s LS -i 2 -g 1 -e 0x10 -d 3");
    recordOutput(told, home, command, "client set_config -s LS -u 1");
    recordOutput(told, home, command, "client set_config -s LS -u 0");
    recordOutput(told, home, command, "client set_config -s LS -O 0");
    recordOutput(told, home, command, "client format -x " + rx + " -Z 512 -A 1M");
    recordOutput(told, home, command, "client create -x " + rx + " -e RX1");
    recordOutput(told, home, command, "client lookup -x " + rx + " -e RX1");
    recordOutput(told, home, command, "client lookup -x " + rx);
    recordOutput(told, home, command, "client lookup -x " + rx + " -e none");
    recordOutput(told, home, command, "client update -x " + rx + " -e RX2:5M");
    recordOutput(told, home, command, "client rebuild -x " + rx);
    recordOutput(told, home, command, "client delete -x " + rx + " -e RX1");
    recordOutput(told, home, command, "client version");
    recordOutput(told, home, command, "client shutdown -w 1");
    recordOutput(told, home, command, "client rem_lockspace -s " + ls);
    recordOutput(told, home, command, "client rem_lockspace -s " + ls);
    for (String line :
        List.of(
            "client bogus",
            "direct bogus",
            "client status foo",
            "client status -o",
            "client status -y 1",
            "client init -Z 512 -A 2M",
            "client examine",
            "client read",
            "client align",
            "client lookup",
            "client convert -p 1",
            "client request -r bad",
            "client acquire -p 0",
            "version")) {
      recordOutput(told, home, command, line);
    }
    return told;
  }

  /** A process that has registered, by the original's library. */
  private static Process holder(TestDaemon daemon) throws IOException, InterruptedException {
    ProcessBuilder builder =
        new ProcessBuilder("/usr/sbin/sanlock", "client", "command", "-c", "/bin/sleep", "600");
    builder.environment().putAll(daemon.environment());
    Process holder = builder.start();
    String line = "p " + holder.pid() + " ";
    daemon.await("the holder", () -> daemon.ours("client", "status").contains(line));
    // Before it is the program, its own acquire of nothing may still be under way.
    Waiting.until(
        "the program",
        TestDaemon.TIMEOUT,
        () -> holder.toHandle().info().command().orElse("").contains("sleep"));
    return holder;
  }

  private static void recordOutput(List<String> told, Path home, Command command, String line)
      throws IOException, InterruptedException {
    String said = command.run(line.split(" ", -1));
    told.add(mask(line, home) + "\n" + mask(said, home));
  }

  /** What differs between two runs: places, processes, times and numbers that only count. */
  private static String mask(String text, Path home) {
    return text.replace(home.toString(), "HOME")
        // Who asks has the lowest free place, wherever that is, and who asked before may be there.
        .replaceAll("p -1 (?!helper|listener)\\S*[ \\t]*\\n( {4}.*\\n)*", "")
        .replaceAll("\\bp \\d+", "p PID")
        .replaceAll("(-p|pid) [1-9]\\d{1,}", "$1 PID")
        .replaceAll(
            "\\b(pid|ci|fd|timestamp|monotime|space_id|res_id|token_id|host_generation|last_\\w+"
                + "|helper_\\w+|acquire_last_\\w+|renewal_last_\\w+|owner_generation|read_ms|write_ms"
                + "|next_\\w+|reused)=\\d+",
            "$1=N")
        .replaceAll("(timestamp|gen) \\d+", "$1 N")
        // How many renewals there were is a matter of time.
        .replaceAll(
            "(timestamp=N read_ms=N write_ms=N next_timeouts=N next_errors=N\\s*)+", "RENEWALS\n");
  }
}
