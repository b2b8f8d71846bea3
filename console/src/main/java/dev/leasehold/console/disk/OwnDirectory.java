// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Set;

/** Directories that belong to this user alone. */
public final class OwnDirectory {
  private static final Set<PosixFilePermission> PRIVATE =
      PosixFilePermissions.fromString("rwx------");

  private static final int WRITABLE_BY_OTHERS = 0022;

  private OwnDirectory() {}

  /** Whether this process runs as root. */
  public static boolean isRoot() {
    return userId() == 0;
  }

  /**
   * Fails unless this process runs as root.
   *
   * @param action completes the words "only root can"
   */
  public static void requireRoot(String action) throws Failure {
    if (!isRoot()) {
      throw new Failure(
          ExitCode.NO_PERMISSION, "only root can " + action + "\nRun this with sudo.");
    }
  }

  /** The user id that new files of this process get. */
  public static int userId() {
    try {
      return (int) Files.getAttribute(Path.of("/proc/self"), "unix:uid");
    } catch (IOException e) {
      throw new IllegalStateException("/proc is not mounted", e);
    }
  }

  /**
   * Creates a directory and its missing parents, for this user alone (mode 0700).
   *
   * @throws Failure if the directory cannot be created, or if it exists and belongs to another user
   *     or may be written by others, who could then put in files of their own
   */
  public static void make(Path directory) throws Failure {
    try {
      Path parent = directory.getParent();
      if (parent != null && !Files.isDirectory(parent)) {
        Files.createDirectories(parent, PosixFilePermissions.asFileAttribute(PRIVATE));
      }
      try {
        Files.createDirectory(directory, PosixFilePermissions.asFileAttribute(PRIVATE));
      } catch (FileAlreadyExistsException e) {
        // check() examines the existing file.
      }
      check(directory);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.CANNOT_CREATE,
          ("directory %s cannot be created: %s\n"
               + "Check who owns the directory above it, that $HOME is this user's, and whether the"
               + " disk is full.")
              .formatted(Printable.line(directory.toString()), Printable.line(Reason.of(e))),
          e);
    }
  }

  /**
   * Checks that a path is a directory (not a link) of this user that nobody else may write to.
   *
   * @throws Failure if it is not
   */
  public static void check(Path directory) throws IOException, Failure {
    int mode = (int) Files.getAttribute(directory, "unix:mode", LinkOption.NOFOLLOW_LINKS);
    int uid = (int) Files.getAttribute(directory, "unix:uid", LinkOption.NOFOLLOW_LINKS);
    boolean own = uid == userId();
    boolean isDirectory = Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS);
    if (!own || !isDirectory || (mode & WRITABLE_BY_OTHERS) != 0) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          Printable.line(directory.toString())
              + (own
                  ? " is not a directory, or others may write to it"
                  : " belongs to another user")
              + "\nRemove it, or correct its owner and mode (0700).");
    }
  }
}
