// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.testkit.JsonReader;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Our daemon with a watchdog whose device only writes down what is done to it. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class DaemonWatchdogTest {

  private static final Path STAND_IN =
      Path.of("../../core/linux/src/test/resources/dev/leasehold/linux/watchdog/standin.c");

  private static Process wdmd(Path dir, Path log) throws Exception {
    Path library = dir.resolve("standin.so");
    List<String> compile =
        List.of("gcc", "-shared", "-fPIC", "-o", library.toString(), STAND_IN.toString(), "-ldl");
    assertThat(new ProcessBuilder(compile).inheritIO().start().waitFor()).isZero();
    return new ProcessBuilder(
            "unshare",
            "-m",
            "sh",
            STAND_IN.resolveSibling("private-wdmd.sh").toString(),
            library.toString(),
            log.toString())
        .redirectErrorStream(true)
        .redirectOutput(dir.resolve("wdmd-said").toFile())
        .start();
  }

  /** What was done to the device: open, ping, V (the ordered stop), close. */
  private static List<String> done(Path log) {
    try {
      return Files.exists(log)
          ? Files.readAllLines(log).stream()
              .map(line -> line.substring(line.indexOf(' ') + 1))
              .toList()
          : List.of();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static long pings(Path log) {
    return done(log).stream().filter("ping"::equals).count();
  }

  @SuppressWarnings("unchecked")
  private static Map<String, Object> watchdog(Sandbox box, String daemonState) throws Exception {
    String[] status = {"status", "--no-wait", "--json", "--lease-dir", box.leases().toString()};
    String state = "\"state\": \"" + daemonState + "\"";
    String text = box.pollUntil(out -> out.contains(state), status);
    Map<?, ?> daemon = (Map<?, ?>) ((Map<?, ?>) JsonReader.read(text)).get("daemon");
    return (Map<String, Object>) daemon.get("watchdog");
  }

  /** It takes no notice of a signal as long as there is a test. */
  private static boolean ended(Process wdmd) {
    wdmd.destroy();
    return !wdmd.isAlive();
  }

  /** The real wdmd ends, and stops the device in order, only when no client has left a test. */
  @Test
  @NeedsRoot
  void aKilledRunLeavesNothingThatWouldResetTheHost() throws Exception {
    Needs.programs("wdmd", "unshare", "nsenter");
    Needs.compiler();
    try (Sandbox box = Sandbox.create()) {
      Path log = box.directory().resolve("watchdog-log");
      Process wdmd = wdmd(box.directory(), log);
      try {
        Waiting.until("wdmd", Cli.TIMEOUT, () -> pings(log) > 0);
        String disk = box.disk("a.img").toString();
        List<String> arguments = List.of("sh", "-c", "echo started; exec sleep 300");
        List<String> line = new ArrayList<>(List.of("run", "--lease-dir", box.leases().toString()));
        line.addAll(List.of("--disk", disk, "--"));
        line.addAll(arguments);
        String socket = "/proc/" + wdmd.pid() + "/root/run/wdmd/wdmd.sock";
        Cli run = box.start(List.of("env", "LEASEHOLD_WDMD_SOCKET=" + socket), line);
        run.awaitOut("started");
        run.signal("KILL");
        run.code();
        Waiting.until("the end of wdmd", Cli.TIMEOUT, () -> ended(wdmd));
        assertThat(done(log)).endsWith("V", "close");
      } finally {
        wdmd.destroyForcibly().waitFor();
      }
    }
  }

  /** The real wdmd. */
  @Test
  @NeedsRoot
  void isArmedWhileTheLockspaceIsRenewedAndNotFedOnceTheDaemonWasKilled() throws Exception {
    Needs.programs("wdmd", "unshare", "nsenter");
    Needs.compiler();
    try (Sandbox box = Sandbox.create()) {
      Path log = box.directory().resolve("watchdog-log");
      Process wdmd = wdmd(box.directory(), log);
      try {
        Waiting.until("wdmd", Cli.TIMEOUT, () -> pings(log) > 0);
        Path disk = box.disk("a.img");
        box.run("--disk", disk.toString(), "--", "true").expect(0);
        List<String> beside = List.of("nsenter", "-t", Long.toString(wdmd.pid()), "-m");
        // wdmd looks every 10 s: with 3 s a renewal that is late counts as a lost lockspace.
        Cli daemon = box.daemon(beside, 5, 5, "-w", "1");
        // A run that does not find the daemon, as one of an ordinary user, joins by itself.
        List<String> apart = List.of("env", "SANLOCK_RUN_DIR=" + box.directory().resolve("nobody"));
        List<String> line = new ArrayList<>(List.of("run", "--lease-dir", box.leases().toString()));
        line.addAll(
            List.of("--io-timeout", "2", "--disk", "" + box.disk("b.img"), "--", "sleep", "300"));
        Cli run = box.start(apart, line);
        run.await("the run", () -> leases(box) == 2);
        long before = pings(log);
        daemon.await("being fed", () -> pings(log) > before);

        String dir = box.leases().toString();
        String armed = "armed and protects";
        assertThat(box.pollUntil(out -> out.contains(armed), "status", "--lease-dir", dir))
            .contains("armed and protects: a reset at most 60 s after leases are lost\n")
            .contains("no watchdog      for the run of \"leasehold run\" on this host\n");
        assertThat(watchdog(box, "joined"))
            .containsEntry("off", null)
            .containsEntry("protects", true)
            .containsEntry("armed", 1L)
            .containsEntry("fire_timeout", 60L);
        assertThat(done(log)).doesNotContain("close", "V");

        run.signal("TERM");
        run.code();
        daemon.signal("KILL");
        // Not stopped in order: the timer runs on, and nobody feeds it.
        Waiting.until("the end of feeding", Cli.TIMEOUT, () -> done(log).contains("close"));
        assertThat(done(log)).endsWith("close").doesNotContain("V");
        assertThat(watchdog(box, "absent")).isNull();
      } finally {
        wdmd.destroyForcibly().waitFor();
      }
    }
  }

  /**
   * A plain file stands in for the device: strace answers its ioctls in the kernel's place. The
   * guard feeds it between two daemons. The second daemon is configured without a watchdog, but
   * must keep the device that runs.
   */
  @Test
  void theDeviceItselfIsFedAndStoppedOnlyByLeavingInOrder() throws Exception {
    Path strace = Needs.program("strace");
    try (Sandbox box = Sandbox.create()) {
      box.run("--disk", box.disk("a.img").toString(), "--", "true").expect(0);
      Path device = Files.createFile(box.directory().resolve("watchdog"));
      Path trace = box.directory().resolve("trace");
      List<String> traced =
          List.of(
              strace.toString(),
              "-f",
              "-qq",
              "-o",
              trace.toString(),
              "-P",
              device.toString(),
              "-e",
              "trace=ioctl,write",
              "-e",
              "inject=ioctl:retval=0:poke_exit=@arg3=3c000000");
      Files.writeString(box.sanlockConf(), "watchdog_device = " + device + "\n");
      Cli first = box.daemon(traced, 5, 10, "-w", "1");
      assertThat(watchdog(box, "joined"))
          .containsEntry("protects", true)
          .containsEntry("armed", 1L);
      ProcessHandle.of(first.pid())
          .orElseThrow()
          .children()
          .forEach(ProcessHandle::destroyForcibly);
      long fed = calls(trace, "WDIOC_KEEPALIVE");
      first.await("being fed without a daemon", () -> calls(trace, "WDIOC_KEEPALIVE") > fed + 2);

      // No guest needs a daemon, but the watchdog does, so a mistake must not keep it from
      // starting.
      Files.writeString(box.sanlockConf(), "io_timeout = soon\n");
      Cli mistaken = box.daemonWithoutJoin(List.of(), "-w", "1");
      mistaken.awaitErr("event=configuration_ignored");
      mistaken.signal("KILL");
      mistaken.code();

      Files.writeString(box.sanlockConf(), "");
      Cli daemon = box.daemonWithoutJoin(List.of(), "-w", "0");
      assertThat(watchdog(box, "joined"))
          .containsEntry("protects", true)
          .containsEntry("armed", 1L);
      assertThat(box.awaitProblems(ProblemKind.SETTING_NOT_APPLIED))
          .map(problem -> problem.get(Field.SETTINGS) + "=" + problem.get(Field.VALUE))
          .anyMatch(setting -> setting.startsWith("watchdog=" + device));
      long before = calls(trace, "WDIOC_KEEPALIVE");
      daemon.await("being fed", () -> calls(trace, "WDIOC_KEEPALIVE") > before);
      assertThat(Files.readString(device)).as("the ordered stop").isEmpty();

      String space = "__LIBVIRT__DISKS__:5:" + box.lockspace() + ":0";
      box.start("sanlock", "client", "rem_lockspace", "-s", space).expect(0);
      daemon.await("the stop", () -> Files.readString(device).equals("V"));
      assertThat(watchdog(box, "not_joined")).containsEntry("armed", 0L);
    }
  }

  private static long calls(Path trace, String call) {
    try {
      return Files.readAllLines(trace).stream().filter(line -> line.contains(call)).count();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static int leases(Sandbox box) {
    return (int)
        List.of("a.img", "b.img").stream()
            .map(name -> box.directory().resolve(name).toString())
            .map(dev.leasehold.console.disk.Disk::leaseName)
            .filter(name -> Files.exists(box.leases().resolve(name)))
            .count();
  }
}
