// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.startup;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.console.Failure;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.DaemonAccount;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.files.NotedHolders;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.linux.Account;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;

/**
 * The configuration files of a daemon, and copies of them from the last start. While guests of an
 * earlier daemon need a new one, a mistake in a file does not keep the daemon from starting: it
 * uses the copies. A change with which those guests would lose their leases counts as a mistake.
 * Not thread-safe.
 */
public final class ConfigurationFiles {
  private final Settings.Source source;
  private final List<Path> files;
  private final Settings settings;
  private final Optional<String> error;
  private int seen;
  private Optional<String> currentError;

  private ConfigurationFiles(
      Settings.Source source, List<Path> files, Settings settings, Optional<String> error) {
    this.source = source;
    this.files = files;
    this.settings = settings;
    this.error = error;
    this.seen = content(files);
    this.currentError = error;
  }

  /**
   * Reads the files, or their copies if necessary.
   *
   * @param files the files that the source reads; some may be missing
   * @throws BadOptionException if there is a mistake in them, and no guest needs the daemon
   */
  public static ConfigurationFiles read(Settings.Source source, List<Path> files)
      throws BadOptionException {
    Optional<Settings> now = Optional.empty();
    BadOptionException error;
    try {
      now = Optional.of(source.read(UnaryOperator.identity()));
      Settings right = checked(now.get());
      requireKeepsLeases(right, source);
      return new ConfigurationFiles(source, files, right, Optional.empty());
    } catch (BadOptionException e) {
      error = e;
    }
    Optional<Settings> last = ofNeededDaemon(source);
    if (last.isPresent()) {
      return new ConfigurationFiles(source, files, last.get(), Optional.of(error.message()));
    }
    // If the files could be parsed, their settings are returned despite the mistake. The start then
    // fails later, with a more specific message.
    return new ConfigurationFiles(source, files, now.orElseThrow(() -> error), Optional.empty());
  }

  /**
   * Refuses settings with which guests would lose the leases that the previous daemon acquired for
   * them.
   */
  private static void requireKeepsLeases(Settings now, Settings.Source source)
      throws BadOptionException {
    Optional<Settings> last = ofNeededDaemon(source);
    if (last.isEmpty()) {
      return;
    }
    // In another run directory the journal would not be found, and the guard of the last daemon
    // would start a second daemon with the same host lease.
    Path directory = last.get().environment().runDirectory();
    if (!directory.equals(now.environment().runDirectory())) {
      throw new BadOptionException(
          "sanlock_socket is in %s, and guests have leases of the daemon in %s:"
                  .formatted(now.environment().runDirectory(), directory)
              + " end them, then restart the daemon");
    }
    Account account = account(now);
    if (!account.equals(account(last.get()))) {
      AccountChange.requireAccess(account, now.environment());
    }
  }

  /** Checks what can be checked before the start: that the configured user and group exist. */
  private static Settings checked(Settings settings) throws BadOptionException {
    Account _ = account(settings);
    return settings;
  }

  private static Account account(Settings settings) throws BadOptionException {
    try {
      return DaemonAccount.of(settings.options());
    } catch (IOException e) {
      throw new BadOptionException(FailureMessages.describe(e));
    }
  }

  /** Returns the settings of the last daemon, if {@linkplain #isNeeded it needs a successor}. */
  private static Optional<Settings> ofNeededDaemon(Settings.Source source) {
    try {
      // Unless this user alone can write the directory, anybody could have written the copies.
      OwnDirectory.check(LastStart.directory());
      return Optional.of(checked(source.read(LastStart::copyOf)))
          .filter(it -> isNeeded(it.environment()));
    } catch (IOException | Failure | BadOptionException e) {
      return Optional.empty();
    }
  }

  /**
   * Whether live guests have leases of the last daemon in this run directory, or the watchdog
   * resets this host unless a daemon resumes its lockspaces.
   */
  public static boolean isNeeded(Environment environment) {
    Processes processes = HostPorts.processes();
    return NotedHolders.read(environment.runDirectory().resolve("sanlock.sock"), processes)
        .filter(noted ->
            noted.isAnyAlive(processes) || (noted.guarded() && !noted.lockspacePaths().isEmpty()))
        .isPresent();
  }

  /** The settings of the files, or of their copies if the files have a mistake. */
  public Settings settings() {
    return settings;
  }

  /** The mistake because of which the files are ignored, with its file and line number. */
  public Optional<String> error() {
    return error;
  }

  /** Copies the files for the next daemon, unless they are ignored. */
  public void keep() throws IOException {
    if (error.isPresent()) {
      return;
    }
    for (Path file : files) {
      Path copy = LastStart.copyOf(file, files);
      if (Files.isRegularFile(file)) {
        try {
          OwnDirectory.make(LastStart.directory());
        } catch (Failure e) {
          throw new IOException(e.getMessage(), e);
        }
        // The copy is a plain file and not a state record, because the parsers of the original
        // files read it.
        AtomicFile.replaceWithoutFlush(copy, Files.readAllBytes(file), 0600).close();
      } else {
        Files.deleteIfExists(copy);
      }
    }
  }

  /** The mistake that the files have now. They are parsed again only if they have changed. */
  public Optional<String> currentError() {
    int now = content(files);
    if (now != seen) {
      seen = now;
      try {
        requireKeepsLeases(checked(source.read(UnaryOperator.identity())), source);
        currentError = Optional.empty();
      } catch (BadOptionException e) {
        currentError = Optional.of(e.message());
      }
    }
    return currentError;
  }

  /** A hash of the files' contents. */
  public static int content(List<Path> files) {
    int all = 0;
    for (Path file : files) {
      try {
        all = 31 * all + Arrays.hashCode(ConfFile.bytesOf(file));
      } catch (IOException e) {
        all = 31 * all;
      }
    }
    return all;
  }
}
