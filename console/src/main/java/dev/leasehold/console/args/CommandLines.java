// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import dev.leasehold.cluster.config.Nearest;
import dev.leasehold.cluster.config.Values;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Program;
import dev.leasehold.console.Terminal;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine;
import picocli.CommandLine.Help.Ansi;
import picocli.CommandLine.Model.UsageMessageSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.TypeConversionException;

/** Runs commands with picocli, with the same settings for all of them. */
public final class CommandLines {
  private CommandLines() {}

  /** Builds picocli's model of a command. */
  public static CommandLine of(Subcommand command) {
    CommandLine line =
        new CommandLine(command)
            .setExpandAtFiles(false) // A disk, or an argument of "run", may begin with @.
            .setPosixClusteredShortOptionsAllowed(false)
            .setCaseInsensitiveEnumValuesAllowed(true)
            .registerConverter(Duration.class, CommandLines::duration);
    line.getHelpSectionMap().remove(UsageMessageSpec.SECTION_KEY_HEADER);
    line.getHelpSectionMap().remove(UsageMessageSpec.SECTION_KEY_PARAMETER_LIST);
    return line;
  }

  private static Duration duration(String text) {
    String mistake = "expected seconds (or a number with s, m, h or d) but was '" + text + "'";
    return Values.duration(text).orElseThrow(() -> new TypeConversionException(mistake));
  }

  /**
   * Fills the fields of a command from the arguments that follow its name.
   *
   * @throws UsageException if the command does not take these arguments
   */
  public static CommandLine parse(Subcommand command, List<String> args) throws UsageException {
    CommandLine line = of(command).setCommandName("leasehold " + command.commandName());
    try {
      line.parseArgs(args.toArray(String[]::new));
      return line;
    } catch (ParameterException e) {
      throw new UsageException(
          "%s\n\"%s --help\" shows the usage, with examples."
              .formatted(
                  unknownOption(line).orElse(String.valueOf(e.getMessage())),
                  line.getCommandName()));
    }
  }

  /** Runs a command with these arguments, or shows its help, and returns the exit code. */
  public static int run(Subcommand command, List<String> args, Terminal terminal) throws Failure {
    return run(command, args, terminal, () -> command.run(terminal));
  }

  /** Like {@link #run(Subcommand, List, Terminal)}, with a body that runs the parsed command. */
  public static int run(Subcommand command, List<String> args, Terminal terminal, Program.Body body)
      throws Failure {
    CommandLine line = parse(command, args);
    if (line.isUsageHelpRequested()) {
      terminal.print(line.getUsageMessage(Ansi.OFF));
      return ExitCode.OK.number();
    }
    return body.run();
  }

  /**
   * Describes a mistyped option. picocli would first report an error that follows from the typo,
   * and suggests only options with the same prefix.
   */
  private static Optional<String> unknownOption(CommandLine line) {
    List<String> known = List.copyOf(line.getCommandSpec().optionsMap().keySet());
    return line.getUnmatchedArguments().stream()
        .filter(arg -> arg.startsWith("-"))
        .findFirst()
        .map(arg -> arg.split("=", 2)[0])
        .map(typed ->
            line.getCommandName()
                + " has no option "
                + typed
                + Nearest.of(typed, known).map(it -> "; did you mean " + it + "?").orElse(""));
  }
}
