// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;

/** The directory in which this user's state is kept across reboots. */
public final class StateDirectory {
  private StateDirectory() {}

  /**
   * Returns {@code $LEASEHOLD_STATE_DIR} if that is set. Otherwise it returns {@code
   * /var/lib/leasehold} for root, and {@code $XDG_STATE_HOME/leasehold} or {@code
   * $HOME/.local/state/leasehold} for other users.
   */
  public static Path path() {
    return absolute("LEASEHOLD_STATE_DIR").orElseGet(StateDirectory::defaultPath);
  }

  /** Whether {@code $LEASEHOLD_STATE_DIR} names the directory. */
  public static boolean isNamed() {
    return absolute("LEASEHOLD_STATE_DIR").isPresent();
  }

  private static Path defaultPath() {
    return OwnDirectory.isRoot() ? Path.of("/var/lib/leasehold") : ofUser(System.getenv());
  }

  /**
   * The state directory of a user. The home in passwd is used only if the environment names none.
   */
  static Path ofUser(Map<String, String> environment) {
    return absolute(environment, "XDG_STATE_HOME")
        .orElseGet(() ->
            absolute(environment, "HOME")
                .orElseGet(() -> Path.of("/").resolve(System.getProperty("user.home")))
                .resolve(".local/state"))
        .resolve("leasehold");
  }

  /**
   * Returns the directory that an environment variable names. A relative path is ignored, as the
   * XDG specification demands.
   */
  public static Optional<Path> absolute(String variable) {
    return absolute(System.getenv(), variable);
  }

  private static Optional<Path> absolute(Map<String, String> environment, String variable) {
    return Optional.ofNullable(environment.get(variable))
        .filter(path -> path.startsWith("/"))
        .map(Path::of);
  }
}
