// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * One subcommand of {@code leasehold}. The class Main lists all subcommands.
 *
 * <p>In the {@link Command} annotation of a subclass, the header is the line for the list of
 * commands, the description explains the operands, and the footer has the examples. picocli formats
 * all help texts, so a percent sign must be doubled, and so must a dollar sign before a brace.
 */
@Command(
    abbreviateSynopsis = true,
    sortOptions = false,
    descriptionHeading = "%n",
    optionListHeading = "Options:%n",
    footerHeading = "%nExamples:%n")
public abstract class Subcommand {
  /** The help for {@code --json}. */
  protected static final String JSON_HELP = "Write JSON (its shape is in docs/reference/cli.md).";

  @Option(
      names = {"-h", "--help"},
      usageHelp = true,
      description = "Show the help.")
  boolean help;

  /** Returns the name that the user types, without the cost of building picocli's model. */
  public final String commandName() {
    return Objects.requireNonNull(getClass().getAnnotation(Command.class)).name();
  }

  /**
   * Runs the command, after picocli has filled its fields.
   *
   * @return the exit code: an ExitCode's number, or that of a command that was run
   * @throws UsageException if an argument is not accepted
   * @throws Failure if the command cannot do its work
   */
  public abstract int run(Terminal terminal) throws Failure;
}
