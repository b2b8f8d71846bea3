// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.hostdaemon;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/** Where the daemon of this host listens for sanlock's clients. */
public final class DaemonSocket {
  private static final Path USUAL = Path.of("/run/sanlock/sanlock.sock");

  private DaemonSocket() {}

  /**
   * By SANLOCK_RUN_DIR, else the usual place, else where leasehold.conf says. Nothing is read where
   * the usual one is there: a command that only looks is to be quick.
   */
  public static Path of(Map<String, String> environment) {
    Optional<String> directory = Optional.ofNullable(environment.get("SANLOCK_RUN_DIR"));
    if (directory.isPresent()) {
      return Path.of(directory.get(), "sanlock.sock");
    }
    return Files.exists(USUAL) || !Files.exists(ConfigFiles.LEASEHOLD) ? USUAL : configured();
  }

  /** The environment, in which a configuration names the place; the variable has the last word. */
  public static Map<String, String> environment(LeaseholdConfig config) {
    Map<String, String> variables = new HashMap<>(System.getenv());
    Optional<Path> place = config.sanlockSocket().map(socket -> Path.of(socket).getParent());
    place.ifPresent(directory -> variables.putIfAbsent("SANLOCK_RUN_DIR", directory.toString()));
    return variables;
  }

  /**
   * Makes sure that a daemon listens there. Where none runs, others may be able to make a socket in
   * its place, and say that a disk is free.
   *
   * @throws IOException if nobody listens, or somebody whom root has not started
   */
  public static void requireDaemon(Path socket, Duration limit) throws IOException {
    requireDaemonUser(UnixSockets.userOfListener(socket, limit));
  }

  /** Refuses a listener whose user cannot be that of the daemon. */
  static void requireDaemonUser(int user) throws IOException {
    boolean believed =
        user == 0
            || user == OwnDirectory.userId()
            // The original acts as this user from before it listens.
            || Account.ofUser("sanlock").filter(account -> account.uid() == user).isPresent();
    if (!believed) {
      throw new IOException(
          "a process of user " + Account.name(user) + " listens in place of the daemon");
    }
  }

  private static Path configured() {
    try {
      return ConfigFiles.readUsual().config().sanlockSocket().map(Path::of).orElse(USUAL);
    } catch (ConfException e) {
      return USUAL; // no daemon could have been started with it
    }
  }
}
