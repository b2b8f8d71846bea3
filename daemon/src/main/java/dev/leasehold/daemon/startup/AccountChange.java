// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.startup;

import dev.leasehold.console.HostPorts;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.files.NotedHolders;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.Scripts;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.Threads;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Checks a change of {@code uname} or {@code gname} while leases are in use. A daemon that cannot
 * open their files as the new user cannot renew the leases, and would have to stop the guests.
 *
 * <p>A child process does the check. A thread of the daemon that hung on the storage would block
 * the daemon's own change of groups, for which the C library waits for every thread.
 */
final class AccountChange {
  private static final int SECONDS = 5;

  /**
   * A shell script that prints the first file that the account cannot read and write. The path of a
   * lease on a block device is DEVICE/NAME, so the script checks the device in that case.
   */
  private static final String SCRIPT = Scripts.text(AccountChange.class, "first-inaccessible.sh");

  private AccountChange() {}

  /**
   * Checks that this account can read and write the files of the leases that are in use.
   *
   * @throws BadOptionException if it cannot, or if that cannot be found out in time
   */
  static void requireAccess(Account account, Environment environment) throws BadOptionException {
    if (!environment.privileged() || Account.current().uid() != Account.ROOT.uid()) {
      return; // only a privileged daemon that starts as root changes its account
    }
    List<String> line = new ArrayList<>();
    line.addAll(List.of("setpriv", "--reuid=" + account.uid(), "--regid=" + account.gid()));
    line.add(Account.ofUser(account.user()).isPresent() ? "--init-groups" : "--clear-groups");
    line.addAll(List.of("/bin/sh", "-c", SCRIPT, "leasehold-access"));
    line.addAll(
        NotedHolders.filesOfDaemon(
            environment.runDirectory().resolve("sanlock.sock"), HostPorts.processes()));
    Optional<List<String>> refused =
        Threads.supply(
                "leasehold-access",
                () -> SystemProgram.within(SECONDS).run(line.toArray(String[]::new)))
            .completeOnTimeout(Optional.empty(), SECONDS, TimeUnit.SECONDS)
            .join();
    String change = "uname or gname in sanlock.conf has changed, and ";
    String user = "user %s with group %d".formatted(account.user(), account.gid());
    if (refused.isEmpty()) {
      throw new BadOptionException(
          ("%ssetpriv could not find out within %d s whether %s may write the leases of running"
                  + " guests; restart the daemon when their storage answers, or undo the change")
              .formatted(change, SECONDS, user));
    }
    if (!refused.get().isEmpty()) {
      throw new BadOptionException(
          ("%s%s cannot read and write %s, which running guests need; undo the change, or give"
                  + " that user the lease directory with its files and restart the daemon")
              .formatted(change, user, refused.get().getFirst()));
    }
  }
}
