// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.console.disk.StateDirectory;
import java.nio.file.Path;
import java.util.Map;

/**
 * What the environment variables of the original say (docs/spec/algorithms.md 7.3).
 *
 * @param runDirectory of the lock file and the socket
 * @param privileged whether limits are raised and the user is changed
 * @param variables all of them
 */
public record Environment(Path runDirectory, boolean privileged, Map<String, String> variables) {
  private static final String DEFAULT_RUN_DIRECTORY = "/run/sanlock";

  /** Copies the map. */
  public Environment {
    variables = Map.copyOf(variables);
  }

  /** Of {@code System.getenv()}, or a test's. */
  public static Environment of(Map<String, String> variables) {
    String directory = variables.getOrDefault("SANLOCK_RUN_DIR", DEFAULT_RUN_DIRECTORY);
    return new Environment(
        Path.of(directory).toAbsolutePath(),
        variables.getOrDefault("SANLOCK_PRIVILEGED", "1").equals("1"),
        variables);
  }

  /** What outlives a boot of this host: where it was, which host id it had. */
  public Path stateDirectory() {
    String named = variables.getOrDefault("LEASEHOLD_STATE_DIR", "");
    return named.startsWith("/") ? Path.of(named) : StateDirectory.path();
  }

  /**
   * Whether what is in {@link #stateDirectory} is about this daemon: one with a run directory of
   * its own may run beside the host's daemon, and must not take itself for that one.
   */
  boolean ownsState() {
    return runDirectory.equals(Path.of(DEFAULT_RUN_DIRECTORY))
        || variables.containsKey("LEASEHOLD_STATE_DIR");
  }

  /**
   * Where the events of this daemon are kept: over a boot for the host's own one. One with a run
   * directory of its own has them there, so that they do not mix.
   */
  public Path events() {
    return runDirectory.equals(Path.of(DEFAULT_RUN_DIRECTORY))
        ? stateDirectory().resolve("daemon").resolve("events")
        : runDirectory.resolve("leasehold.events");
  }

  /** Whether this daemon takes the place of one that was killed, see {@link DaemonGuard}. */
  boolean isSubstitute() {
    return variables.containsKey(DaemonGuard.SUBSTITUTE);
  }

  /** Whether standard error is the journal of systemd. */
  public boolean logsToJournal() {
    return variables.containsKey("JOURNAL_STREAM");
  }
}
