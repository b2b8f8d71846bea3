// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Scripts;
import dev.leasehold.run.local.MarkedProcesses;
import java.io.BufferedReader;
import java.io.Writer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** guard.sh on a host whose file server is silent. */
class GuardScriptTest {
  /** Signals end nobody, as if all hung in the kernel. */
  private static final String HANGING = "echo $PPID; kill() { :; }\n";

  /** The supervisor is not waited for, and the guard's input stays open after its end. */
  private static final String FAMILY =
      "exec 5<&0 6>&1; sh -c '\"$@\" <&5 & exec sleep 300' sh \"$@\" & exec sleep 300";

  @ParameterizedTest
  @ValueSource(strings = {"sh", "bash"})
  void theJobIsHandedOnAlthoughSupervisorAndCommandHang(String shell) throws Exception {
    String script = HANGING + Scripts.text(GuardScriptTest.class, "guard.sh");
    String reap = "echo \"$LEASEHOLD_GUARD_TOLD\" >&6";
    ProcessBuilder builder =
        new ProcessBuilder(
            "sh", "-c", FAMILY, "sh", shell, "-c", script, "guard", "kept", "sh", "-c", reap);
    builder
        .environment()
        .put(MarkedProcesses.GUARDED, MarkedProcesses.line(MarkedProcesses.newMark("x")));
    Process family = builder.start();
    List<ProcessHandle> all = List.of();
    try {
      BufferedReader said = family.inputReader();
      long supervisor = Long.parseLong(said.readLine());
      all = family.descendants().toList();
      int pid = (int) family.pid();
      String command = pid + " " + ProcFile.startTicks(pid).orElseThrow();
      Writer input = family.outputWriter();
      input.write("child " + command + "\n");
      input.flush();
      ProcessHandle.of(supervisor).orElseThrow().destroyForcibly();
      CompletableFuture<String> told =
          CompletableFuture.supplyAsync(() -> said.lines().findFirst().orElse(""));
      assertThat(told.get(2, TimeUnit.MINUTES)).isEqualTo(command + " 0 0");
    } finally {
      all.forEach(ProcessHandle::destroyForcibly);
      family.destroyForcibly();
    }
  }
}
