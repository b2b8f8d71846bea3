// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.sanlock;

import dev.leasehold.linux.Account;
import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Decides as which user a client's kill program runs when its leases are lost: as the client, never
 * with more rights. Programs of root that the configuration lists run as root.
 *
 * @param rootPrograms files, or directories with a slash at the end
 */
record KillRunner(List<String> rootPrograms) {
  /**
   * Resets what the program must not inherit from the daemon: real-time priority, and protection
   * from the OOM killer.
   */
  private static final List<String> ORDINARY =
      List.of("/usr/bin/choom", "-n", "0", "--", "/usr/bin/chrt", "--other", "0");

  /** Clears the environment, because other users must not see root's variables. */
  private static final List<String> OWN_ENVIRONMENT =
      List.of("/usr/bin/env", "-i", "PATH=/usr/local/bin:/usr/bin:/bin");

  private static final String SETPRIV = "/usr/bin/setpriv";

  /**
   * Drops the daemon's unlimited locked memory and real-time priority. This comes before the change
   * of the user, who could otherwise stop the process and use the daemon's limits.
   */
  private static final List<String> LIMITED =
      List.of("/usr/bin/prlimit", "--rtprio=0", "--memlock=8388608", "--core=0", "--");

  private static final int WRITABLE_BY_OTHERS = 0022;

  /**
   * The command prefix that runs the program with the right user and limits.
   *
   * @return empty if the program runs as the daemon does, which is not root
   * @throws LeaseException EPERM if this daemon cannot act as the client
   */
  List<String> of(PeerProcess client, String program) throws LeaseException {
    int starter = Account.starter();
    if (client.uid() == 0 || client.uid() == starter || isTrustedProgram(program)) {
      return starter == 0 ? ORDINARY : List.of();
    }
    if (starter != 0) {
      throw new LeaseException(
          ErrorCode.EPERM,
          "the daemon of user " + starter + " cannot run programs as user " + client.uid());
    }
    List<String> arguments = new ArrayList<>(ORDINARY);
    arguments.addAll(LIMITED);
    arguments.addAll(OWN_ENVIRONMENT);
    arguments.add(SETPRIV);
    arguments.add("--reuid=" + Integer.toUnsignedString(client.uid()));
    arguments.add("--regid=" + Integer.toUnsignedString(client.gid()));
    arguments.add(
        client.groups().isEmpty()
            ? "--clear-groups"
            : "--groups="
                + client.groups().stream()
                    .map(Integer::toUnsignedString)
                    .collect(Collectors.joining(",")));
    arguments.add("--");
    return arguments;
  }

  /** Whether the program is on the list, and nobody but root can have written it. */
  private boolean isTrustedProgram(String program) {
    Path path = Path.of(program);
    boolean listed =
        path.equals(path.normalize())
            && rootPrograms.stream()
                .anyMatch(one -> one.endsWith("/") ? program.startsWith(one) : program.equals(one));
    try {
      return listed
          && Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS)
          && attribute(path, "unix:uid") == 0
          && (attribute(path, "unix:mode") & WRITABLE_BY_OTHERS) == 0;
    } catch (IOException e) {
      return false;
    }
  }

  private static int attribute(Path path, String name) throws IOException {
    return (int) Files.getAttribute(path, name, LinkOption.NOFOLLOW_LINKS);
  }
}
