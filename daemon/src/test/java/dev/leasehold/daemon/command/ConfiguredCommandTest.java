// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.command;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Waiting;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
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
  }

  @Test
  void whatItIsToldIsNeverACommand() throws Exception {
    assertThat(run("printf %s \"$WORDS\"", 300)).isEqualTo(result(0, WORDS));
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
        "cd %s; timeout --foreground 300 sh -c 'until [ -e go ]; do sleep 0.1; done; touch sent' &";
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
    Process script = new ConfiguredCommand(UNIT, command, Map.of()).process();
    script.outputWriter().append("600\n").flush();
    while (!Files.exists(pid) || Files.size(pid) == 0) {
      Thread.sleep(20); // nothing else tells
    }
    long number = Long.parseLong(Files.readString(pid).strip());
    ProcessHandle sleeping = ProcessHandle.of(number).orElseThrow();
    script.outputWriter().close(); // as when the daemon is killed
    sleeping.onExit().join();
    assertThat(script.waitFor()).isZero();
    assertThat(script.inputReader().readAllLines()).isEmpty();
  }
}
