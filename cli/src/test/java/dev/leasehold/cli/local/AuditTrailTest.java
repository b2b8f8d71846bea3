// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.Main;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.CommandLines;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.report.status.UserCommand;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine.Command;

class AuditTrailTest {
  private final List<UserCommand> recorded = new ArrayList<>();

  @ParameterizedTest
  @CsvSource({
    "start web, [web]",
    "stop --force web, [web]",
    "migrate web kvm2, [web]",
    "migrate web --dry-run, no event",
    "drain --end, []",
    "drain --dry-run, no event",
    "home a b, '[a, b]'",
    "home --dry-run, no event",
    "ha, no event",
    "ha off, []",
    "ha web off, [web]",
    "ha web --apart g, [web]",
    "guests web --xml, no event",
    "guests --pause 1h, []",
    "guests web --forget, [web]",
    "guests web --firmware placed, [web]",
    "guests web --force-resume, [web]",
    "guests web --end-copy, [web]",
    "fenced kvm2, []",
    "retire kvm2, []",
    "mute no_watchdog, []",
    "maintenance storage 1h, []",
    "stores forget, []",
    "key import, []",
    "key export, no event",
    "key SECRET, no event",
    "settings, no event",
    "settings io_timeout 5, []",
    "settings fence_command SECRET, no event",
    "setup --remove, []",
    "setup /srv --dry-run, no event",
    "status, no event"
  })
  void onlyAChangeIsAnEventOfItsGuests(String typed, String expected) throws Failure {
    List<String> words = List.of(typed.split(" ", -1));
    Subcommand command =
        Main.commands().stream()
            .filter(it -> it.commandName().equals(words.getFirst()))
            .findFirst()
            .orElseThrow();
    var _ = CommandLines.parse(command, words.subList(1, words.size()));

    assertThat(
            command instanceof Audited audited && audited.asksForChange()
                ? audited.namedGuests().toString()
                : "no event")
        .isEqualTo(expected);
  }

  @Command(name = "break")
  private final class FailingCommand extends Subcommand implements Audited {
    private int recordsBeforeWork;

    @Override
    public int run(Terminal terminal) throws Failure {
      recordsBeforeWork = recorded.size();
      throw new Failure(ExitCode.NO, "refused");
    }
  }

  @Test
  void aCommandIsRecordedBeforeItsWorkAndAgainIfItFails() throws Failure {
    PrintStream nowhere =
        new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
    FailingCommand command = new FailingCommand();

    int exitCode =
        new AuditTrail(recorded::add)
            .run(command, List.of("--force", "a\nb"), new Terminal(nowhere, nowhere, false));

    assertThat(exitCode).isEqualTo(1);
    assertThat(command.recordsBeforeWork).isEqualTo(1);
    assertThat(recorded)
        .allMatch(it -> it.typed().equals("leasehold break --force 'a\\nb'"))
        .extracting(UserCommand::exitCode)
        .containsExactly(OptionalInt.empty(), OptionalInt.of(1));
  }

  @Test
  void theUserIsThePersonBehindRoot() {
    assertThat(AuditTrail.user("alice", 0)).isEqualTo("alice");
    assertThat(AuditTrail.user("", 987654)).isEqualTo("987654");
    assertThat(AuditTrail.user("root", 987654)).as("sudo in a shell of root").isEqualTo("987654");
  }
}
