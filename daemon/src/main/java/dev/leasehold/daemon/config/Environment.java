// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.daemon.files.EventFile;
import java.nio.file.Path;
import java.util.Map;

/**
 * The settings that sanlock's daemon takes from environment variables (docs/spec/algorithms.md
 * 7.3).
 *
 * @param runDirectory the directory of the lock file and the socket
 * @param privileged whether limits are raised and the user is changed
 * @param variables all environment variables
 */
public record Environment(Path runDirectory, boolean privileged, Map<String, String> variables) {
  private static final String DEFAULT_RUN_DIRECTORY = "/run/sanlock";

  /** Copies the map. */
  public Environment {
    variables = Map.copyOf(variables);
  }

  /** Reads the given variables, which are {@code System.getenv()} outside of tests. */
  public static Environment of(Map<String, String> variables) {
    String directory = variables.getOrDefault("SANLOCK_RUN_DIR", DEFAULT_RUN_DIRECTORY);
    return new Environment(
        Path.of(directory).toAbsolutePath(),
        variables.getOrDefault("SANLOCK_PRIVILEGED", "1").equals("1"),
        variables);
  }

  /** Returns the directory of the state that survives a reboot, such as this host's id. */
  public Path stateDirectory() {
    String named = variables.getOrDefault("LEASEHOLD_STATE_DIR", "");
    return named.startsWith("/") ? Path.of(named) : StateDirectory.path();
  }

  /**
   * Whether {@link #stateDirectory} belongs to this daemon. A daemon with another run directory may
   * run beside the host's daemon, and must not use that daemon's state.
   */
  public boolean ownsState() {
    return runDirectory.equals(Path.of(DEFAULT_RUN_DIRECTORY))
        || variables.containsKey("LEASEHOLD_STATE_DIR");
  }

  /** Returns the path of the events file. */
  public Path events() {
    return EventFile.path(runDirectory, stateDirectory());
  }

  /** Whether standard error is the journal of systemd. */
  public boolean logsToJournal() {
    return variables.containsKey("JOURNAL_STREAM");
  }
}
