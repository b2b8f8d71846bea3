// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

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
  private static final Path DEFAULT_PATH = Path.of("/run/sanlock/sanlock.sock");

  private DaemonSocket() {}

  /**
   * Returns the socket in SANLOCK_RUN_DIR, else at the usual path, else where leasehold.conf says.
   * If the usual socket exists, no configuration is read, which keeps read-only commands fast.
   */
  public static Path of(Map<String, String> environment) {
    Optional<String> directory = Optional.ofNullable(environment.get("SANLOCK_RUN_DIR"));
    if (directory.isPresent()) {
      return Path.of(directory.get(), "sanlock.sock");
    }
    return Files.exists(DEFAULT_PATH) || !Files.exists(ConfigFiles.LEASEHOLD)
        ? DEFAULT_PATH
        : configured();
  }

  /**
   * Returns this process's environment, with SANLOCK_RUN_DIR taken from the configuration unless it
   * is set already.
   */
  public static Map<String, String> environment(LeaseholdConfig config) {
    Map<String, String> variables = new HashMap<>(System.getenv());
    Optional<Path> place = config.sanlockSocket().map(socket -> Path.of(socket).getParent());
    place.ifPresent(directory -> variables.putIfAbsent("SANLOCK_RUN_DIR", directory.toString()));
    return variables;
  }

  /**
   * Checks that the listener at a socket is a daemon. While none runs, another user might create a
   * socket there and claim that a disk is free.
   *
   * @throws IOException if nobody listens, or the listener is not root, this user or the user
   *     sanlock
   */
  public static void requireDaemon(Path socket, Duration limit) throws IOException {
    requireDaemonUser(UnixSockets.userOfListener(socket, limit));
  }

  /** Refuses a listener whose user cannot be that of the daemon. */
  public static void requireDaemonUser(int user) throws IOException {
    boolean believed =
        user == 0
            || user == OwnDirectory.userId()
            // sanlock's daemon switches to this user before it listens.
            || Account.ofUser("sanlock").filter(account -> account.uid() == user).isPresent();
    if (!believed) {
      throw new IOException(
          "a process of user " + Account.name(user) + " listens in place of the daemon");
    }
  }

  private static Path configured() {
    try {
      return ConfigFiles.readUsualWithoutOwner()
          .config()
          .sanlockSocket()
          .map(Path::of)
          .orElse(DEFAULT_PATH);
    } catch (ConfException e) {
      return DEFAULT_PATH; // no daemon can have started with an invalid configuration
    }
  }
}
