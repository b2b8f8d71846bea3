// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.sanlock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.testkit.NeedsRoot;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** As whom kill programs run. */
@NeedsRoot
class KillRunnerTest {
  private static final PeerProcess MALLORY = new PeerProcess(1, 60_001, 60_002, List.of(60_003));
  private static final PeerProcess ROOT = new PeerProcess(1, 0, 0, List.of());

  private static final String SETPRIV = "/usr/bin/setpriv";

  @TempDir Path dir;

  @Test
  void aProgramRunsAsWhoSetIt() throws Exception {
    assertThat(output(MALLORY, "/usr/bin/id", ""))
        .startsWith("uid=60001")
        .contains("gid=60002", "60003")
        .doesNotContain("root");
    assertThat(output(ROOT, "/usr/bin/id", "")).startsWith("uid=0");
  }

  /** What the program prints, run by a daemon that is real-time and has a secret. */
  private static String output(PeerProcess client, String program, String arguments)
      throws Exception {
    List<String> runner = new KillRunner(List.of()).of(client, program);
    List<String> line = new ArrayList<>(List.of("/usr/bin/chrt", "--rr", "1"));
    line.addAll(List.of("/usr/bin/choom", "-n", "500", "--"));
    line.addAll(new KillPath(program, arguments, false, runner).argv(OptionalInt.empty()));
    ProcessBuilder builder = new ProcessBuilder(line).redirectErrorStream(true);
    builder.environment().put("SECRET", "of root");
    Process process = builder.start();
    return new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
  }

  @Test
  void aProgramHasNothingOfTheDaemonsButItsTask() throws Exception {
    assertThat(output(MALLORY, "/usr/bin/env", ""))
        .isEqualTo("PATH=/usr/local/bin:/usr/bin:/bin\n");
    assertThat(output(MALLORY, "/usr/bin/cat", "/proc/self/limits"))
        .containsPattern("Max realtime priority +0 +0 ")
        .containsPattern("Max locked memory +8388608 +8388608 ");
    for (PeerProcess client : List.of(MALLORY, ROOT)) {
      assertThat(output(client, "/usr/bin/cat", "/proc/self/oom_score_adj")).isEqualTo("0\n");
      assertThat(output(client, "/usr/bin/chrt", "--pid 0")).contains("SCHED_OTHER");
    }
  }

  /** He may stop it, and give it a priority that it would keep. */
  @Test
  void aProcessOfTheUserNeverHasTheDaemonsLimits() throws Exception {
    List<String> runner = new KillRunner(List.of()).of(MALLORY, "/usr/bin/id");
    assertThat(runner).contains("/usr/bin/prlimit");
    assertThat(runner.subList(runner.indexOf(SETPRIV), runner.size()))
        .allMatch(word -> word.equals(SETPRIV) || word.startsWith("--"));
  }

  @Test
  void onlyProgramsRunAsRootThatAreRootsAndNamed() throws Exception {
    Path program = Files.writeString(dir.resolve("stop"), "");
    Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwxr-xr-x"));
    KillRunner runner = new KillRunner(List.of(dir + "/"));
    assertThat(runner.of(MALLORY, program.toString())).doesNotContain(SETPRIV);
    assertThat(runner.of(MALLORY, dir + "/../" + dir.getFileName() + "/stop")).contains(SETPRIV);
    assertThat(new KillRunner(List.of("/other")).of(MALLORY, program.toString())).contains(SETPRIV);
    Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwxrwxr-x"));
    assertThat(runner.of(MALLORY, program.toString())).contains(SETPRIV);
  }
}
