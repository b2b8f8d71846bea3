// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.console.args.Arguments;
import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.args.UsageException;

/** One subcommand of {@code leasehold}. The class Main lists all subcommands. */
public interface Command {

  /** Describes the command's name and arguments. Its help text is generated from this. */
  CommandSpec spec();

  /**
   * Runs the command.
   *
   * @param arguments the arguments, already checked against {@link #spec}
   * @param terminal where to write
   * @return the exit code: an {@link ExitCode#number}, or that of a command that was run
   * @throws UsageException if an argument is not accepted
   * @throws Failure if the command cannot do its work
   */
  int run(Arguments arguments, Terminal terminal) throws Failure;
}
