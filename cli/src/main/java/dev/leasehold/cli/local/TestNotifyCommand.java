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
        Makes the daemon of this host send a mail to notify_mail and run its
        notify_command, with the event "test" and the level "warning". Run this as root.

        The exit code is 1 if one of them has failed, or if neither is set.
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
          "the test has failed: %s\nMail needs a mailer, such as the package postfix, and an address: leasehold settings notify_mail ADDRESS\nAfter a change of notify_command in /etc/leasehold/private/leasehold.conf.private, run: systemctl restart leasehold"
              .formatted(Printable.line(failure.get())));
    }
    terminal.print("A test notification was sent. Check that it has arrived.\n");
    return ExitCode.OK.number();
  }
}
