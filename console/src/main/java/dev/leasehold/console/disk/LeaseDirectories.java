// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.Printable;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/** Finds the lease directory that a command line means. */
public final class LeaseDirectories {

  /** The help for {@code --lease-dir} of the commands that call {@link #toInspect}. */
  public static final String OPTION_HELP =
      "The lease directory. For root on a host whose daemon is configured, the default is"
          + " disk_lease_dir of /etc/leasehold/leasehold.conf or /etc/libvirt/qemu-sanlock.conf"
          + " (/var/lib/libvirt/sanlock if neither sets it). Otherwise the command shows each"
          + " \"leasehold run\" of this machine that uses no lease directory.";

  /**
   * Directories in which all users may create files, and in which only root and its owner can
   * remove a file.
   */
  private static final List<Path> OF_MACHINE = List.of(Path.of("/run/lock"), Path.of("/tmp"));

  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final int ENOENT = 2;
  private static final int ENOTDIR = 20;

  private LeaseDirectories() {}

  /**
   * Returns the directories in which each {@code leasehold run} of this machine leaves its record.
   * A new record goes into the first directory that this user may write to.
   */
  public static List<Path> ofMachine() {
    return StateDirectory.absolute("LEASEHOLD_LOCK_DIR").map(List::of).orElse(OF_MACHINE);
  }

  /** Returns the placeholder that stands for "no lease directory". */
  public static LeaseDirectory none() {
    return new LeaseDirectory(ofMachine().getFirst().toString(), true);
  }

  /**
   * Returns the directory that {@code --lease-dir} names, or {@link #none}. No file is accessed.
   */
  public static LeaseDirectory named(Optional<String> option) throws UsageException {

    if (option.isEmpty()) {
      return none();
    }
    String path = option.get();
    if (path.isEmpty() || path.codePoints().anyMatch(Character::isISOControl)) {
      throw new UsageException(
          "--lease-dir \"" + Printable.line(path) + "\" is no path of a directory");
    }
    return new LeaseDirectory(Path.of(path).toAbsolutePath().toString(), false);
  }

  /**
   * Returns the directory that a read-only command inspects: the named one, else (for root) that of
   * this host's daemon, else {@link #none}. A daemon counts as configured if one of its files sets
   * anything, or if its lockspace exists.
   *
   * @param daemon tells whether this host's daemon has its leases in a directory. It is asked
   *     before the storage, which may hang
   * @throws Failure if the daemon's configuration is invalid
   */
  public static LeaseDirectory toInspect(Optional<String> option, Predicate<LeaseDirectory> daemon)
      throws Failure {
    LeaseDirectory named = named(option);
    if (!named.isDefault() || !OwnDirectory.isRoot() || StateDirectory.isNamed()) {
      return named;
    }
    return ofDaemon(daemon).orElse(named);
  }

  /**
   * Like {@link #toInspect}, for commands that show hosts.
   *
   * @throws Failure if there is no lease directory
   */
  public static LeaseDirectory withHosts(Optional<String> option, Predicate<LeaseDirectory> daemon)
      throws Failure {
    LeaseDirectory directory = toInspect(option, daemon);
    if (directory.isDefault()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "no lease directory is named, and this host's daemon has none\nName one with --lease-dir;"
              + " runs without one are shown by: leasehold status");
    }
    return directory;
  }

  private static Optional<LeaseDirectory> ofDaemon(Predicate<LeaseDirectory> daemon)
      throws Failure {
    try {
      ConfigFiles files = ConfigFiles.readUsualWithoutOwner();
      LeaseDirectory found = LeaseDirectory.ofDaemon(files.config().diskLeaseDir());
      boolean isConfigured =
          files.setAnything() || daemon.test(found) || Files.exists(Path.of(found.lockspacePath()));
      return isConfigured ? Optional.of(found) : Optional.empty();
    } catch (ConfException e) {
      Optional<LeaseDirectory> last =
          LastStart.readUsual()
              .map(files -> LeaseDirectory.ofDaemon(files.config().diskLeaseDir()))
              .filter(daemon);
      if (last.isPresent()) {
        return last; // the daemon uses its last valid configuration, and reports that
      }
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          e.message() + "\nFix that, or name the lease directory with --lease-dir.",
          e);
    }
  }

  /**
   * Lists the names of the files in a lease directory.
   *
   * @throws Failure if it does not exist, cannot be read, or the storage does not answer
   */
  public static List<String> list(LeaseDirectory directory, Storage storage) throws Failure {
    try {
      return storage.list(directory.path(), TIMEOUT);
    } catch (StorageException e) {
      if (e.errno() != ENOENT && e.errno() != ENOTDIR) {
        throw Faults.of(e);
      }
      throw new Failure(ExitCode.NO_INPUT, missing(directory, e), e);
    }
  }

  private static String missing(LeaseDirectory directory, StorageException e) {
    LeaseStore store = directory.store();
    if (e.errno() == ENOTDIR) {
      return "lease directory " + directory.displayPath() + " is not a directory\nCheck the path.";
    }
    if (!store.supports(LeaseStore.Use.WITHOUT_DAEMON)) {
      return Printable.line(store.absence().orElse(String.valueOf(e.getMessage())));
    }
    String remedy =
        directory.origin() == LeaseDirectory.Origin.DAEMON
            ? "This host's daemon is configured to use it (disk_lease_dir): check that its file"
                + " system is mounted, or name another one with --lease-dir."
            : "Check the path and that its file system is mounted, or make the directory on storage"
                + " that all hosts share.";
    return "lease directory " + directory.displayPath() + " does not exist\n" + remedy;
  }
}
