// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.sanlock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.CWorker;
import dev.leasehold.interop.Programs;
import dev.leasehold.interop.SanlockDaemon;
import dev.leasehold.interop.SanlockRelease;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.wire.WireState;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The same clients ask the C daemon and ours, and are told the same. */
@Slow
class SameAnswersTest {
  @TempDir Path dir;

  @BeforeAll
  static void needsSanlock() {
    Programs.needSanlock();
  }

  private Path home(String name) throws IOException {
    Path home = Files.createDirectories(dir.resolve(name));
    for (String file : List.of("ls", "res", "rx")) {
      try (RandomAccessFile sparse = new RandomAccessFile(home.resolve(file).toFile(), "rw")) {
        sparse.setLength(16L << 20);
      }
    }
    return home;
  }

  /** A client of a daemon that has just been started, once it answers. */
  private static SanlockClient answering(Map<String, String> environment) throws Exception {
    SanlockClient client = SanlockClient.of(environment);
    for (int i = 0; i < 10_000; i++) {
      try {
        client.status(WireState.DAEMON);
        return client;
      } catch (IOException e) {
        Thread.sleep(20);
      }
    }
    throw new AssertionError("the daemon does not answer");
  }

  @Test
  void ourJavaClientCannotTellThemApart() throws Exception {
    List<String> theirs;
    List<String> ours;
    Path home = home("c");
    try (SanlockDaemon daemon = SanlockDaemon.startC(home.resolve("run"), "hostA")) {
      theirs = new Story(answering(daemon.environment()), home).run();
    }
    home = home("j");
    try (OurDaemon daemon = new OurDaemon(home.resolve("run"), "hostA")) {
      ours = new Story(SanlockClient.of(daemon.environment()), home).run();
      assertThat(daemon.faults()).isEmpty();
    }
    assertThat(ours).isEqualTo(theirs);
    // After the same operations the resource index is the same, byte for byte.
    assertThat(index(dir.resolve("j"))).isEqualTo(index(dir.resolve("c")));
  }

  private static byte[] index(Path home) throws IOException {
    return Arrays.copyOf(Files.readAllBytes(home.resolve("rx")), 1 << 20);
  }

  @ParameterizedTest
  @EnumSource
  @NeedsRoot // The daemon of sanlock 5 starts only for root.
  void libsanlockCannotTellThemApart(SanlockRelease release) throws Exception {
    release.need();
    List<String> theirs;
    List<String> ours;
    Path home = home("c");
    try (SanlockDaemon daemon = SanlockDaemon.startC(release, home.resolve("run"), "hostA")) {
      answering(daemon.environment());
      theirs = python(daemon.environment(), home);
    }
    home = home("j");
    try (OurDaemon daemon = new OurDaemon(home.resolve("run"), "hostA")) {
      ours = python(daemon.environment(), home);
      assertThat(daemon.faults()).isEmpty();
    }
    assertThat(ours).isEqualTo(theirs);
  }

  private static List<String> python(Map<String, String> environment, Path home) throws Exception {
    Transcript told = new Transcript(home);
    String ls = CWorker.text(home.resolve("ls"));
    String disks = "[(" + CWorker.text(home.resolve("res")) + ", 0)]";
    String ra = "b'LS1', b'RA', " + disks;
    try (CWorker worker = CWorker.start(environment)) {
      for (String call :
          List.of(
              "sanlock.write_lockspace(b'LS1', " + ls + ", iotimeout=3)",
              "sanlock.read_lockspace(" + ls + ")",
              "sanlock.write_resource(" + ra + ")",
              "sanlock.read_resource(" + CWorker.text(home.resolve("res")) + ")",
              "sanlock.read_resource(" + CWorker.text(home.resolve("res")) + ", 1048576)",
              "sanlock.add_lockspace(b'LS1', 1, " + ls + ", iotimeout=3, wait=False)",
              "sanlock.inq_lockspace(b'LS1', 1, " + ls + ")",
              "sanlock.inq_lockspace(b'LS1', 1, " + ls + ", wait=True)",
              "sanlock.add_lockspace(b'LS1', 1, " + ls + ", iotimeout=3)",
              "sanlock.get_lockspaces()",
              "register() > 0",
              "sanlock.killpath('/bin/true', ['a b', 'c'], slkfd=fd)",
              "sanlock.inquire(slkfd=fd)",
              "sanlock.acquire(" + ra + ", slkfd=fd, lvb=True)",
              "sanlock.acquire(" + ra + ", slkfd=fd)",
              "sanlock.inquire(pid=os.getpid())",
              "sanlock.set_lvb(" + ra + ", b'value')",
              "sanlock.get_lvb(" + ra + ", 8)",
              "sanlock.read_resource_owners(" + ra + ")[0]['generation']",
              "sanlock.request(" + ra + ", version=1)",
              "sanlock.release(" + ra + ", slkfd=fd)",
              "sanlock.release(" + ra + ", slkfd=fd)",
              "sanlock.acquire(" + ra + ", slkfd=fd, version=7)",
              "sanlock.acquire(" + ra + ", slkfd=fd, shared=True)",
              "sanlock.inquire(slkfd=fd)",
              "sanlock.acquire(" + ra + ", pid=999999)",
              "listen(b'LS1')",
              "heard(0)",
              "sanlock.end_event(events, b'LS1')",
              "sanlock.set_event(b'LS1', 2, 1, 5, data=6)",
              "sanlock.set_event(b'LS1', 2, 1, 7)",
              "sanlock.rem_lockspace(b'LS1', 1, " + ls + ", unused=True)",
              "sanlock.release(" + ra + ", slkfd=fd)",
              "sanlock.rem_lockspace(b'LS1', 1, " + ls + ")",
              "sanlock.get_lockspaces()",
              "sanlock.get_hosts(b'LS1')")) {
        told.add(call);
        try {
          told.add(worker.call(call));
        } catch (CWorker.SanlockError e) {
          told.add(String.valueOf(e.getMessage()));
        }
      }
    }
    return told.lines();
  }

  /** Leaves out what only newer daemons say of themselves: see {@link Commands}. */
  @ParameterizedTest
  @EnumSource
  @NeedsRoot // The daemon of sanlock 5 starts only for root.
  void theSanlockCommandCannotTellThemApart(SanlockRelease release) throws Exception {
    release.need();
    List<String> theirs;
    List<String> ours;
    Path home = home("c");
    try (SanlockDaemon daemon = SanlockDaemon.startC(release, home.resolve("run"), "hostA")) {
      answering(daemon.environment());
      theirs = new Commands(release, daemon.environment(), home).run();
    }
    home = home("j");
    try (OurDaemon daemon = new OurDaemon(home.resolve("run"), "hostA")) {
      ours = new Commands(release, daemon.environment(), home).run();
      assertThat(daemon.faults()).isEmpty();
    }
    assertThat(ours).isEqualTo(theirs);
  }
}
