// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.linux.Account;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.Optional;
import picocli.CommandLine.Command;

/** {@code leasehold test-notify}: has the daemon send a test notification. */
@Command(
    name = "test-notify",
    header = "send a test notification",
    description =
        """
        Makes the daemon of this host run its notify_command, in the same way as for
        an alarm, with the event "test" and the level "warning". Run this as root.
        The daemon reads notify_command at its start, so restart it after a change.

        The exit code is 0 if notify_command has succeeded, and 1 if it has not.
        """,
    footer =
        """
          leasehold test-notify
              Afterwards, check that the notification has arrived.
        """)
public final class TestNotifyCommand extends Subcommand {
  @Override
  public int run(Terminal terminal) throws Failure {
    if (Account.current().uid() != Account.ROOT.uid()) {
      throw new Failure(ExitCode.NO_PERMISSION, "only root may send a test notification");
    }
    Optional<String> failure;
    try {
      failure = StatusSocket.testNotification(DaemonSocket.of(System.getenv())).failure();
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "the daemon of this host cannot be asked for a test: %s\n\"leasehold status\" says whether it runs."
              .formatted(Reason.of(e)),
          e);
    }
    if (failure.isPresent()) {
      throw new Failure(
          ExitCode.NO,
          "no notification was sent: %s\nCheck notify_command in /etc/leasehold/leasehold.conf.private. After a change, run: systemctl restart leasehold"
              .formatted(Printable.line(failure.get())));
    }
    terminal.print("notify_command has succeeded. Check that the notification has arrived.\n");
    return ExitCode.OK.number();
  }
}
