// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.PrivateCommands;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;

/**
 * {@code leasehold hide-commands}, which help does not list. The script {@code hide-secrets} runs
 * it to move commands out of {@code leasehold.conf}: see {@link PrivateCommands}.
 */
@Command(name = "hide-commands")
final class HideCommandsCommand extends Subcommand {
  @Override
  public int run(Terminal terminal) throws Failure {
    for (Key key : Key.values()) {
      if (key.isPrivate()) {
        move(key, terminal);
      }
    }
    return ExitCode.OK.number();
  }

  private static void move(Key key, Terminal terminal) throws Failure {
    Path ours = ConfigFiles.LEASEHOLD;
    Path hidden = ConfigFiles.privateFileOf(ours);
    try {
      PrivateCommands.Outcome outcome = PrivateCommands.move(ours, key);
      if (outcome != PrivateCommands.Outcome.NOTHING) {
        terminal.printError(
            "%s was moved from %s, which all users can read, to %s%s.\nIf it has a password, change that password."
                .formatted(
                    key.text(),
                    ours,
                    hidden,
                    outcome == PrivateCommands.Outcome.OVERRIDDEN
                        ? ". It is a comment there, because that file overrides it"
                        : ""));
      }
    } catch (ConfException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "%s cannot be moved out of %s, which all users can read: %s\nMove that line to %s."
              .formatted(key.text(), ours, Reason.of(e), hidden),
          e);
    }
  }
}
