// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.command.ConfiguredCommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code leasehold check} must never cut a host's power. */
class FenceCheckTest {
  @TempDir Path directory;
  private Path agent;

  @BeforeEach
  void installAgent() throws IOException {
    agent =
        Files.writeString(directory.resolve("fence_ipmilan"), "#!python\nfrom fencing import *\n");
  }

  @ParameterizedTest
  @ValueSource(strings = {"--action=off", "--action off", "-o  off"})
  void theActionIsReplaced(String action) {
    assertThat(FenceAgent.statusCommand(agent + " --ip=\"$LEASEHOLD_HOST\"-ipmi " + action + " -P"))
        .contains(agent + " --action=status --ip=\"$LEASEHOLD_HOST\"-ipmi -P");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "AGENT --ip=a",
        "AGENT --action=reboot",
        "AGENT --action=offline",
        "AGENT --action=off --action=off",
        "AGENT --action=off --act=$ACTION",
        "AGENT --action=off -Poreboot",
        "AGENT --action=off || pdu-cut $LEASEHOLD_HOST",
        "AGENT --action=off; pdu-cut",
        "AGENT --action=off\npdu-cut",
        "AGENT --action=off --plug=$(pdu-cut)",
        "AGENT --action=off --plug=`pdu-cut`",
        "AGENT --password-script='get --action=off x'",
        "AGENT # --action=off",
        "sleep 30; AGENT --action=off",
        "ssh switch AGENT --action=off",
        ""
      })
  void anyOtherCommandIsNotRun(String command) {
    assertThat(FenceAgent.statusCommand(command.replace("AGENT", agent.toString()))).isEmpty();
  }

  @Test
  void aSitesOwnScriptIsNotRunBecauseItMayIgnoreItsArguments() throws IOException {
    Files.writeString(agent, "#!/bin/sh\nipmitool -H $LEASEHOLD_HOST-ipmi power off\n");
    assertThat(FenceAgent.statusCommand(agent + " --action=off")).isEmpty();
  }

  private static CheckResult judge(int code, String output, boolean answersPing) {
    return FenceCheck.judge(
        "kvm2", new ConfiguredCommand.Result(Optional.of(code), output, false), answersPing);
  }

  @Test
  void aRunningHostThatTheAgentCallsOffIsUnsafe() {
    assertThat(judge(0, "Status: ON", true)).isInstanceOf(CheckResult.Passed.class);
    assertThat(((Problem) judge(2, "Status: OFF", true)).severity())
        .isEqualTo(Problem.Severity.CRITICAL);
    assertThat(((Problem) judge(2, "Status: OFF", false)).severity())
        .isEqualTo(Problem.Severity.WARNING);
  }

  @Test
  void aFailureOfTheAgentIsAWarningThatQuotesNoSecret() {
    assertThat(((Problem) judge(1, "login with hunter2 failed", true)).get(Problem.Field.CAUSE))
        .contains("cannot read the power state of host kvm2 (exit code 1)")
        .doesNotContain("hunter2");
  }
}
