// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.command;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Waiting;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Only a command that ended by itself may say that it did its work: a host is off then. */
class ConfiguredCommandTest {
  private static final String UNIT = "leasehold-test";
  private static final String WORDS = "guest \"$(echo a)\" 'b' `c` $HOME \\ %n";

  @TempDir Path dir;

  private static ConfiguredCommand.Result run(String command, long seconds) throws Exception {
    try (ConfiguredCommand process = new ConfiguredCommand(UNIT, command, Map.of("WORDS", WORDS))) {
      return process.run(seconds, () -> false);
    }
  }

  @Test
  void itsExitCodeAndItsLastLineAreTold() throws Exception {
    assertThat(run("echo one; echo two; exit 0", 300)).isEqualTo(result(0, "two"));
    assertThat(run("printf 'no switch'; exit 3", 300)).isEqualTo(result(3, "no switch"));
    assertThat(run("true", 300).succeeded()).isTrue();
    assertThat(run("no-such-agent", 300).failure()).contains("exit code 127", "no-such-agent");
  }

  @Test
  void whatItIsToldIsNeverACommand() throws Exception {
    assertThat(run("printf %s \"$WORDS\"", 300)).isEqualTo(result(0, WORDS));
  }

  /** The fence command gets its variables in the same way as the notification. */
  @Test
  void noCharacterAndNoSizeOfAVariableKeepsItFromRunning() throws Exception {
    String forged = "\0 \ud800 \uffff \ufdd0 \udbff\udfff \n \u0101\u0108\ud83d\ude00";
    Map<String, String> variables =
        Map.of("FORGED", forged, "HUGE", "begin" + "\ud83d\ude00".repeat(1 << 20) + "end");
    String command = "cd %s; printenv FORGED >forged; printenv HUGE >huge".formatted(dir);
    try (ConfiguredCommand process = new ConfiguredCommand(UNIT, command, variables)) {
      assertThat(process.run(300, () -> false).succeeded()).isTrue();
    }
    assertThat(Files.readAllLines(dir.resolve("forged")))
        .containsExactly("\\u0000 \\ud800 \\uffff \\ufdd0 \\u10ffff \\n \u0101\u0108\ud83d\ude00");
    String huge = Files.readString(dir.resolve("huge")).strip();
    assertThat(huge).matches("begin\ud83d\ude00+ \\[\\.{3}] \ud83d\ude00+end");
    assertThat(huge.codePoints().count()).isLessThanOrEqualTo(ConfiguredCommand.MAX_VALUE_LENGTH);
  }

  @Test
  void itsOutputMayBeAnything() throws Exception {
    assertThat(run("head -c 1000000 /dev/zero; printf '\\377\\nlast\\n\\n'; exit 4", 300))
        .isEqualTo(result(4, "last"));
  }

  /** A file would need room on a disk. */
  @Test
  void itsInputAndItsOutputArePipes() throws Exception {
    String command = "test -p /dev/stdin && test -p /dev/stdout && test -p /dev/stderr";
    assertThat(run(command, 300).succeeded()).isTrue();
    assertThat(runNotification(command, 300).succeeded()).isTrue();
  }

  @Test
  void noProcessHasItsTextAmongItsArguments() throws Exception {
    // The pattern does not match itself.
    assertThat(
            run(": token-4711; cat /proc/[0-9]*/cmdline 2>/dev/null | grep -ac 'token-471[1]'", 300)
                .output())
        .isEqualTo("0");
  }

  private static ConfiguredCommand.Result result(int code, String said) {
    return new ConfiguredCommand.Result(Optional.of(code), said, false);
  }

  @Test
  void aCommandThatWasStoppedHasNotSucceeded() throws Exception {
    assertThat(run("kill $PPID; sleep 30", 20).succeeded()).isFalse();
    assertThat(run("sleep 30", 1).succeeded()).isFalse();
  }

  @Test
  void aChildOfAFenceCommandDoesNotOutliveIt() throws Exception {
    String pid = run("trap '' TERM; sleep 600 & echo $!", 300).output();
    Waiting.until(
        "the end of the child",
        Duration.ofMinutes(1),
        () -> ProcessHandle.of(Long.parseLong(pid)).flatMap(it -> it.info().command()).isEmpty());
  }

  private static ConfiguredCommand.Result runNotification(String command, long seconds)
      throws Exception {
    try (ConfiguredCommand process =
        new ConfiguredCommand(
            UNIT + seconds, command, Map.of(), ConfiguredCommand.Children.MAY_FINISH)) {
      return process.run(seconds, () -> false);
    }
  }

  @Test
  void aChildOfANotificationFinishesInTheBackground() throws Exception {
    String mail =
        "cd %s; timeout --foreground 300 sh -c 'until [ -e go ]; do sleep 0.1; done; seq 100000 &&"
            + " touch sent' &";
    assertThat(runNotification(mail.formatted(dir), 300).succeeded()).isTrue();
    Files.createFile(dir.resolve("go"));
    Waiting.until("the delivery", Duration.ofMinutes(1), () -> Files.exists(dir.resolve("sent")));
  }

  @Test
  void aNotificationHasATimeLimit() throws Exception {
    assertThat(runNotification("sleep 600", 1).failure()).isEqualTo("it was stopped");
  }

  /** Nobody could call it off any more. */
  @Test
  void itEndsWithWhoeverHasStartedIt() throws Exception {
    Path pid = dir.resolve("pid");
    String command = "echo $$ >" + pid + "; exec sleep 600";
    try (ConfiguredCommand process = new ConfiguredCommand(UNIT, command, Map.of())) {
      FutureTask<ConfiguredCommand.Result> result =
          new FutureTask<>(() -> process.run(600, () -> false));
      Thread.ofVirtual().start(result);
      Waiting.until(
          "the start", Duration.ofMinutes(1), () -> Files.exists(pid) && Files.size(pid) > 0);
      long number = Long.parseLong(Files.readString(pid).strip());
      ProcessHandle sleeping = ProcessHandle.of(number).orElseThrow();
      process.process().getOutputStream().close(); // as when the daemon is killed
      sleeping.onExit().join();
      assertThat(process.process().waitFor()).isZero();
      assertThat(result.get().code()).isEmpty();
    }
  }
}
