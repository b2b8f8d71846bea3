// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e.sanlock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.sanlock.client.RegisteredProcess;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireResource;
import dev.leasehold.testkit.JvmCommand;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The life of a daemon: start, end, and what a killed one leaves behind. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class SanlockDaemonTest {
  @TempDir Path dir;

  private String lockspace() {
    return "LS:1:" + dir.resolve("ls") + ":0";
  }

  private WireResource resource() {
    WireDisk disk = WireDisk.of(dir.resolve("res").toString(), 0);
    return WireResource.of(Name.of("LS"), Name.of("RA"), List.of(disk));
  }

  /** A daemon that is killed has 32 s to be followed by the next one. */
  private void join(TestDaemon daemon) throws IOException {
    join(daemon, "4");
  }

  private void join(TestDaemon daemon, String ioTimeout) throws IOException {
    for (String file : List.of("ls", "res")) {
      try (RandomAccessFile sparse = new RandomAccessFile(dir.resolve(file).toFile(), "rw")) {
        sparse.setLength(1 << 20);
      }
    }
    daemon.ours("client", "init", "-s", lockspace(), "-o", ioTimeout);
    daemon.ours("client", "init", "-r", "LS:RA:" + dir.resolve("res") + ":0");
    assertThat(daemon.ours("client", "add_lockspace", "-s", lockspace(), "-o", ioTimeout))
        .endsWith("done 0\n");
  }

  @Test
  void endsBySignalAndGivesBackWhatNobodyUses() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(dir)) {
      join(daemon);
      daemon.signal("TERM");
      assertThat(daemon.code()).isZero();
      assertThat(daemon.log()).contains("left lockspace LS").doesNotContain("is in use");
    }
  }

  /** Without metrics_listen, too: nobody serves anything here but the sanlock socket. */
  @Test
  void logsItsEvents() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(dir)) {
      join(daemon);
      String joined = "event=lockspace_joined lockspace=\"LS\" host_id=1 generation=1 msg=";
      daemon.await("the line of the join", () -> daemon.log().contains(joined));
      assertThat(daemon.ours("client", "rem_lockspace", "-s", lockspace())).endsWith("done 0\n");
      String left = "event=lockspace_left lockspace=\"LS\" msg=";
      daemon.await("the line of the leaving", () -> daemon.log().contains(left));
      assertThat(daemon.ours("client", "log_dump")).contains(joined, left);
      daemon.ours("client", "add_lockspace", "-s", "LS:1:/nowhere\u202e:0");
      assertThat(daemon.ours("client", "log_dump"))
          .as("what turns the direction of a terminal")
          .contains("/nowhere\\u202e")
          .doesNotContain("\u202e");
    }
  }

  /** Any user of the socket, or of the storage, gives names; root reads them. */
  @Test
  void noNameReachesTheTerminalRaw() throws Exception {
    Path file = dir.resolve("ls");
    try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength(1 << 20);
    }
    String space = "L\u001b[2J\ns FAKE:1:" + file + ":0";
    try (TestDaemon daemon = TestDaemon.start(dir)) {
      assertThat(daemon.ours("client", "init", "-s", space, "-o", "3")).endsWith("done 0\n");
      assertThat(daemon.ours("client", "add_lockspace", "-s", space, "-o", "3"))
          .endsWith("done 0\n");
      for (String action : List.of("gets", "status", "host_status")) {
        assertThat(daemon.ours("client", action)).contains("L\\u001b[2J\\ns FAKE");
      }
      assertThat(daemon.ours("direct", "dump", file.toString())).contains("L\\u001b[2J\\ns FAKE");
      daemon.ours("client", "rem_lockspace", "-s", space);
    }
  }

  @Test
  void onlyOneServesARunDirectory() throws Exception {
    try (TestDaemon first = TestDaemon.start(dir);
        TestDaemon second = TestDaemon.begin(dir)) {
      assertThat(second.code()).isEqualTo(1);
      assertThat(second.log()).contains("another daemon runs on");
      assertThat(first.ours("client", "gets")).isEmpty();
      Path socket = dir.resolve("run/sanlock.sock");
      assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(socket)))
          .isEqualTo("rw-rw----");
      assertThat(Files.readString(dir.resolve("run/sanlock.pid")))
          .isEqualTo(first.process().pid() + "\n");
    }
  }

  @Test
  void saysLoudlyThatThereIsNoWatchdog() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(dir)) {
      daemon.await("the line in its log", () -> daemon.log().contains("NO WATCHDOG"));
      assertThat(daemon.ours("client", "status", "-D")).contains("watchdog_protects=0");
      assertThat(daemon.ours("client", "log_dump")).contains("NO WATCHDOG");
    }
  }

  private Process holder(TestDaemon daemon) throws Exception {
    Process holder =
        TestDaemon.launch(
            dir.resolve("run"),
            dir.resolve("holder.log"),
            List.of(
                "sanlock",
                "client",
                "command",
                "-r",
                "LS:RA:" + dir.resolve("res") + ":0",
                "-c",
                "/bin/sleep",
                "600"));
    Waiting.until(
        "the program",
        TestDaemon.TIMEOUT,
        () -> holder.toHandle().info().command().orElse("").contains("sleep"));
    assertThat(daemon.ours("client", "status")).contains(" p " + holder.pid());
    return holder;
  }

  /** Goes on from what the former one has left, and tells the same. */
  private TestDaemon next(Process holder, String... options) throws Exception {
    TestDaemon next = TestDaemon.begin(dir, options);
    next.await("the lease", () -> status(next).contains(" p " + holder.pid()));
    next.await(
        "its log",
        () -> next.log().contains("event=lockspace_resumed") && next.log().contains("ready as "));
    return next;
  }

  private static String status(TestDaemon daemon) {
    try {
      return daemon.ours("client", "status");
    } catch (AssertionError e) {
      return ""; // it does not listen yet
    }
  }

  @Test
  void theNextDaemonResumesTheLeasesOfAKilledOne() throws Exception {
    Process holder;
    try (TestDaemon killed = TestDaemon.start(dir, "-e", "first")) {
      join(killed);
      holder = holder(killed);
      killed.signal("KILL");
      killed.code();
    }
    try (TestDaemon next = next(holder, "-e", "second")) {
      assertThat(next.log()).contains("event=lockspace_resumed lockspace=\"LS\"");
      assertThat(next.ours("client", "status")).startsWith("daemon first\n");
      // Asked to end, it goes on for the lease, until another one takes over.
      next.signal("TERM");
      next.await("its reason", () -> next.log().contains("and keeps running for process "));
      try (TestDaemon _ = next(holder)) {
        assertThat(next.code()).isZero();
      }
    }
    assertThat(holder.isAlive()).isTrue();
    holder.destroyForcibly().waitFor(); // while nobody watches it
    try (TestDaemon last = TestDaemon.begin(dir)) {
      last.await("the join", () -> status(last).contains("s LS:1:"));
      last.await("the release", () -> !status(last).contains("r LS:RA:"));
      assertThat(last.ours("client", "rem_lockspace", "-s", lockspace())).endsWith("done 0\n");
    }
  }

  @Test
  void theGuardStopsTheHolderOfAKilledDaemonThatNobodyStartsAgain() throws Exception {
    try (TestDaemon killed = TestDaemon.start(dir)) {
      join(killed, "3");
      Process holder = holder(killed);
      // The guard that replaces a killed one must be told of the holder, too.
      JvmCommand.guardOf(killed.process().pid()).orElseThrow().destroyForcibly();
      killed.await("a new guard", () -> killed.log().contains("a new one has replaced it"));
      ProcessHandle guard = JvmCommand.guardOf(killed.process().pid()).orElseThrow();
      killed.signal("KILL");
      killed.code();
      assertThat(holder.waitFor(TestDaemon.TIMEOUT)).isTrue();
      assertThat(holder.exitValue()).isEqualTo(128 + 15);
      Waiting.until("the guard's end", TestDaemon.TIMEOUT, () -> !guard.isAlive());
    }
  }

  @Test
  void aReleasedLeaseLeavesNothingBehind() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(dir)) {
      join(daemon);
      Path journal = dir.resolve("run/leasehold.holders");
      try (RegisteredProcess holder = SanlockClient.of(daemon.environment()).register()) {
        holder.acquire(List.of(resource()), 0, "");
        assertThat(Files.readString(journal)).contains("lease LS RA HELD EXCLUSIVE ");
        holder.releaseAll();
        assertThat(Files.readString(journal)).contains("free LS RA\n");
        assertThat(Files.readString(journal)).startsWith("leasehold-journal-3 ");
      }
    }
  }

  /** As after a lease was formatted over it. */
  @Test
  void aJournalThatCannotBeReadStopsTheStartWhileAnybodyHasLeases() throws Exception {
    byte[] lease = {0x12, 0x15, 0x20, 0x06, (byte) 0xff, 0, 'L', 'S', '\n', 0};
    Path journal = dir.resolve("run/leasehold.holders");
    try (TestDaemon killed = TestDaemon.start(dir)) {
      join(killed, "10");
      Process holder = holder(killed);
      ProcessHandle guard = JvmCommand.guardOf(killed.process().pid()).orElseThrow();
      killed.signal("KILL");
      killed.code();
      Files.write(journal, lease);
      try (TestDaemon next = TestDaemon.begin(dir)) {
        assertThat(next.code()).isEqualTo(1);
        assertThat(next.log()).contains("cannot be understood", "guests have leases");
      }
      holder.destroyForcibly().waitFor();
      Waiting.until("the guard's end", TestDaemon.TIMEOUT, () -> !guard.isAlive());
    }
    try (TestDaemon _ = TestDaemon.start(dir)) {
      Report report = StatusSocket.report(dir.resolve("run/sanlock.sock"), Duration.ofSeconds(30));
      assertThat(report.problemsOf(ProblemKind.JOURNAL_LOST)).hasSize(1);
      assertThat(journal.resolveSibling("leasehold.holders.unreadable")).hasBinaryContent(lease);
    }
  }

  @Test
  void aDryRunBesideADaemonSaysWhetherTheNextOneCouldStart() throws Exception {
    try (TestDaemon daemon = TestDaemon.start(dir)) {
      Map<String, String> environment = new HashMap<>(daemon.environment());
      environment.put("LEASEHOLD_DRY_RUN", "1");
      Path log = dir.resolve("dry-run");
      List<String> command = List.of("sanlock", "daemon", "-D");
      assertThat(TestDaemon.launch(environment, log, command).waitFor()).isZero();
      Files.writeString(dir.resolve("run/leasehold.holders"), "leasehold-journal-99\n");
      assertThat(TestDaemon.launch(environment, log, command).waitFor()).isOne();
      assertThat(log).content().contains("cannot be understood");
      assertThat(daemon.process().isAlive()).isTrue();
    }
  }

  @Test
  void aWordIsNoNumber() throws Exception {
    try (TestDaemon daemon = TestDaemon.begin(dir, "-w", "yes")) {
      assertThat(daemon.code()).isEqualTo(1);
      assertThat(daemon.log()).isEqualTo("-w is \"yes\", expected a number\n");
    }
  }
}
