// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.Threads;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;

/** {@code leasehold bug-report}: prints what a bug report needs, without secrets. */
@Command(
    name = "bug-report",
    header = "collect what a bug report needs, without secrets",
    description =
        """
        Prints this host's versions, configuration, mounts, status, checks, events and
        log as one text. It sends nothing, and also works while the storage hangs or
        the daemon is down. Needs root.

        The text has neither the cluster key nor the definitions of guests, and neither
        fence_command and notify_command nor their output. It does have the names and
        addresses of hosts, guests and disks, so read it before you publish it.
        """,
    footer =
        """
          leasehold bug-report >kvm1.txt
              Run this on each host that was involved.
        """)
final class BugReportCommand extends Subcommand {
  /** The seconds that each section may take. */
  private static final int LIMIT = 60;

  private static final String OMITTED = "(omitted)";

  private static final List<String> OWN_COMMANDS =
      List.of("--version", "status --all --no-wait", "check", "settings", "events --since 7d");

  /**
   * The programs whose output the report includes. libvirt's logs are left out, because they quote
   * QEMU's arguments, which may have secrets.
   */
  private static final List<String> PROGRAMS =
      List.of(
          "date --iso-8601=seconds",
          "uname -a",
          "grep PRETTY_NAME /etc/os-release",
          "virsh --readonly version",
          "cat /proc/mounts",
          "systemctl list-units --all --no-legend leasehold* libvirt* virt* sanlock* wdmd*",
          "journalctl --output=short-iso --lines=2000 --unit=leasehold.service",
          "journalctl --output=short-iso --lines=200 --unit=leasehold-watchdog@*",
          "journalctl --output=short-iso --lines=200 --priority=notice _TRANSPORT=kernel");

  private static final Set<String> PUBLIC_KEYS =
      Stream.of(Key.values())
          .filter(key -> !key.isPrivate())
          .map(Key::text)
          .collect(Collectors.toUnmodifiableSet());

  /** What each of these patterns matches after its first group may be a secret. */
  private static final List<Pattern> SECRETS =
      List.of(
          // The daemon logs the last line that a failed command has printed.
          Pattern.compile("((?:fence|notify)_command\\b.*? failed[^:\\n]*: )[^\\n]*"),
          Pattern.compile("(a notification has failed: )[^\\n]*"),
          Pattern.compile("(://[^\\s/:@]*:)[^\\s/]+(?=@)"),
          Pattern.compile("(?i)((?:pass(?:word|wd)?|secret|token)=)[^\\s,&\"]+"));

  @Override
  public int run(Terminal terminal) throws Failure {
    OwnDirectory.requireRoot("collect a bug report");
    for (String command : OWN_COMMANDS) {
      printSection(terminal, "leasehold " + command, () -> outputOfOwn(command));
    }
    Path ours = ConfigFiles.LEASEHOLD;
    for (Path file : List.of(ours, ConfigFiles.privateFileOf(ours), ConfigFiles.QEMU_SANLOCK)) {
      printSection(terminal, file.toString(), () -> settingsIn(file));
    }
    for (String program : PROGRAMS) {
      printSection(terminal, program, () -> outputOf(program));
    }
    return ExitCode.OK.number();
  }

  private static void printSection(Terminal terminal, String title, Supplier<String> content) {
    terminal.progress("collecting " + title);
    String text =
        Threads.supply("leasehold-bug-report", content)
            .completeOnTimeout("(no answer within " + LIMIT + " s)", LIMIT, TimeUnit.SECONDS)
            .join();
    terminal.endProgress();
    terminal.print("## " + title + "\n" + withoutSecrets(text.strip()) + "\n\n");
  }

  private static String outputOfOwn(String command) {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    PrintStream both = new PrintStream(bytes, true, StandardCharsets.UTF_8);
    int code = Main.run(List.of(command.split(" ", -1)), new Terminal(both, both, false));
    return bytes.toString(StandardCharsets.UTF_8) + (code == 0 ? "" : "(exit code " + code + ")");
  }

  private static String outputOf(String program) {
    return SystemProgram.within(LIMIT)
        .run(program.split(" ", -1))
        .map(lines -> String.join("\n", lines))
        .orElse("(this program is missing, or has failed)");
  }

  /**
   * Lists the settings of a file. Comments and the values of unknown keys are left out, because
   * they may be a former or a mistyped {@code fence_command}.
   */
  static String settingsIn(Path file) {
    try {
      StringJoiner lines = new StringJoiner("\n");
      for (var setting : ConfFile.readOwnOrEmpty(file).settings()) {
        boolean isPublic = PUBLIC_KEYS.contains(setting.key());
        lines.add(setting.key() + " = " + (isPublic ? setting.value().shown() : OMITTED));
      }
      return lines.toString();
    } catch (ConfException e) {
      return e.message();
    }
  }

  /** Returns a text without control characters, and without the parts that may be secrets. */
  static String withoutSecrets(String text) {
    String rest = Printable.lines(text);
    for (Pattern secret : SECRETS) {
      rest = secret.matcher(rest).replaceAll("$1" + OMITTED);
    }
    return rest;
  }
}
