// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ondisk.SafeText;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Makes {@link Disk}s of the options {@code --disk} and {@code --disk-exact}.
 *
 * @param directory the absolute directory against which relative paths are resolved
 */
public record DiskArguments(Path directory, DiskNames names) {
  /** The limit of a path's length in bytes. Linux allows 4096, including the final NUL. */
  private static final int MAX_PATH_LENGTH = 4095;

  private static final int MAX_NAME_LENGTH = 255;

  /**
   * Creates a reader that obeys {@code --identity} and {@code --create}, and resolves relative
   * paths from the working directory. Without a lease directory any name of a disk is accepted,
   * because no other host has to agree on it.
   */
  public static DiskArguments ofCommandLine(
      Optional<Identity> identity, boolean create, LeaseDirectory leases) {
    Identity usual = leases.isDefault() ? Identity.CANONICAL : Identity.ONLY;
    return new DiskArguments(workingDirectory(), new DiskNames(identity.orElse(usual), create));
  }

  /**
   * The working directory as the shell names it ($PWD). If that path has a symbolic link, other
   * hosts may know the disks by that path.
   */
  private static Path workingDirectory() {
    Path real = Path.of("").toAbsolutePath();
    Path shells = StateDirectory.absolute("PWD").orElse(real);
    try {
      return Files.isSameFile(shells, real) ? shells : real;
    } catch (IOException e) {
      return real;
    }
  }

  /**
   * The disks of a command line, in the order given ({@code --disk} before {@code --disk-exact}).
   *
   * @throws UsageException if a disk is given twice, or a path is invalid
   * @throws Failure if a disk cannot be resolved
   */
  public List<Disk> of(List<String> withSuffixes, List<String> exactPaths) throws Failure {
    List<Disk> disks = new ArrayList<>();
    for (String argument : withSuffixes) {
      disks.add(withSuffix(argument));
    }
    for (String path : exactPaths) {
      disks.add(disk("--disk-exact", path, DiskMode.EXCLUSIVE));
    }
    rejectDuplicates(disks);
    return disks;
  }

  /** Splits off {@code :shared} or {@code :ro}. Any other colon is part of the path. */
  private Disk withSuffix(String argument) throws Failure {
    DiskMode mode =
        argument.endsWith(":shared")
            ? DiskMode.SHARED
            : argument.endsWith(":ro") ? DiskMode.READ_ONLY : DiskMode.EXCLUSIVE;
    int end = mode == DiskMode.EXCLUSIVE ? argument.length() : argument.lastIndexOf(':');
    return disk("--disk", argument.substring(0, end), mode);
  }

  /** Gives disks the leases of their identities in a directory, as a guest's disks have them. */
  public static List<Disk> leasedIn(LeaseDirectory directory, List<Disk> disks) throws Failure {
    List<Disk> leased = new ArrayList<>();
    for (Disk disk : disks) {
      try {
        leased.add(disk.mode() == DiskMode.READ_ONLY ? disk : disk.leasedIn(directory));
      } catch (IOException e) {
        throw DiskNames.unseen(disk.path(), e);
      }
    }
    rejectDuplicates(leased);
    return leased;
  }

  private static void rejectDuplicates(List<Disk> disks) throws UsageException {
    for (int i = 1; i < disks.size(); i++) {
      Disk disk = disks.get(i);
      for (Disk other : disks.subList(0, i)) {
        if (disk.isSameAs(other)) {
          throw new UsageException(
              "disk %s is named twice (%s and %s): name each disk once"
                  .formatted(disk.displayPath(), other.mode().text(), disk.mode().text()));
        }
      }
    }
  }

  /**
   * Returns every name under which {@code leasehold run} may have leased a disk, for read-only
   * commands.
   *
   * @param operand the name of the operand, for messages
   */
  public static List<String> allNames(String operand, String path) throws UsageException {
    DiskNames names = new DiskNames(Identity.PATH, true);
    String absolute = new DiskArguments(workingDirectory(), names).absolute(operand, path);
    return TimedFileAccess.call(() -> names.all(absolute), List.of(absolute));
  }

  private Disk disk(String option, String path, DiskMode mode) throws Failure {
    String absolute = absolute(option, path);
    if (NetworkDisks.is(absolute)) {
      return new Disk(NetworkDisks.ofTyped(absolute), mode, Optional.empty());
    }
    return path.startsWith("/")
        ? names.disk(absolute, mode)
        : names.diskBelow(directory, absolute, mode);
  }

  /**
   * The path as it is written, completed with the working directory.
   *
   * @param option for messages, e.g. {@code --disk}
   */
  private String absolute(String option, String path) throws UsageException {
    if (path.isEmpty()) {
      throw new UsageException(option + ": the path is empty");
    }
    if (path.codePoints().anyMatch(Character::isISOControl)) {
      throw new UsageException(
          ("%s %s: the path has a line break or another control character; rename the disk, or give"
                  + " it a symbolic link without one")
              .formatted(option, Printable.line(path)));
    }
    String absolute = path.startsWith("/") || NetworkDisks.is(path) ? path : under(path);
    if (SafeText.size(absolute) > MAX_PATH_LENGTH
        || Stream.of(absolute.split("/", -1))
            .anyMatch(name -> SafeText.size(name) > MAX_NAME_LENGTH)) {
      throw new UsageException(
          "%s %s...: the path is longer than Linux allows: 4095 bytes, 255 for a name in it"
              .formatted(option, absolute.substring(0, 57)));
    }
    return absolute;
  }

  /**
   * Resolves a path against the working directory. It drops "." and doubled slashes, but keeps
   * "..", which may follow a symbolic link.
   */
  private String under(String relative) {
    StringBuilder absolute = new StringBuilder(directory.toString());
    for (String name : relative.split("/", -1)) {
      if (!name.isEmpty() && !name.equals(".")) {
        absolute.append(absolute.length() == 1 ? "" : "/").append(name);
      }
    }
    return absolute.toString();
  }
}
