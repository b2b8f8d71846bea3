// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.AccountCalls;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.Statx;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Finds what keeps a QEMU from an image although no lease does: the image's permissions, its
 * removal, and file locks. It neither reads nor changes the image. Each method blocks for as long
 * as the storage does, and must be called on a platform thread.
 */
public final class ImageProbe {
  /** The {@link ImageAccess#inode} of a name that leads to no file. */
  public static final long MISSING = -Errno.ENOENT;

  private static final int MAX_DESCRIPTORS = 4096;

  private ImageProbe() {}

  /**
   * What a user finds at the path of an image.
   *
   * @param inode the inode number, {@link ImageProbe#MISSING}, or another negative errno
   * @param isDenied whether the user is denied to read or to write it; false if that is not known
   */
  public record ImageAccess(long inode, boolean isDenied) {}

  /** Returns what a user finds at a path now. */
  public static ImageAccess access(String path, FileCredentials user) {
    Supplier<ImageAccess> probe =
        () -> {
          // NFS caches names until it sees that their directory has changed.
          long _ = Statx.refresh(path.substring(0, path.lastIndexOf('/') + 1));
          long inode = Statx.refresh(path);
          return new ImageAccess(inode, FileSystemCalls.checkReadAndWrite(path) == -Errno.EACCES);
        };
    // Only root can take the rights of a user, even if that user is the process's own.
    return user.uid() != 0 && user.uid() == AccountCalls.effectiveUser()
        ? probe.get()
        : user.get(probe, new ImageAccess(-Errno.EPERM, false));
  }

  /**
   * Whether a path, with its present inode number, leads to a regular file that a process does not
   * have open. False if that cannot be found out, as for a process that has ended.
   */
  public static boolean isOtherFile(String path, long inode, int pid) {
    try (Stream<Path> listed = Files.list(ProcFile.of(pid).resolve("fd"))) {
      List<Path> descriptors = listed.limit(MAX_DESCRIPTORS).toList();
      return descriptors.size() < MAX_DESCRIPTORS
          && descriptors.stream().noneMatch(it -> Statx.refresh(it.toString()) == inode)
          && descriptors.stream().anyMatch(it -> Statx.refresh(it.toString()) >= 0)
          && !isSpecial(path);
    } catch (IOException | UncheckedIOException e) {
      return false;
    }
  }

  /**
   * Whether a path is known to lead to a device or a directory. QEMU has its own nodes of devices,
   * and keeps no directory open.
   */
  public static boolean isSpecial(String path) {
    try {
      return !Files.readAttributes(Path.of(path), BasicFileAttributes.class).isRegularFile();
    } catch (IOException | InvalidPathException e) {
      return false;
    }
  }

  /**
   * Whether a regular file has a byte-range lock, of this host or at its file server. False if that
   * cannot be found out.
   */
  public static boolean isLocked(String path) {
    int found = FileSystemCalls.open(path, OpenFlags.PATH | OpenFlags.CLOSE_ON_EXEC, 0);
    if (found < 0) {
      return false;
    }
    try {
      Path handle = OpenDirectory.handleOf(found);
      // A device is not opened, because that can have effects. The second try is made as the
      // file's owner, because a server that squashes root may refuse the first.
      return Files.isRegularFile(handle)
          && (hasLock(handle)
              || FileCredentials.ofOwner(handle)
                  .map(it -> it.get(() -> hasLock(handle), false))
                  .orElse(false));
    } finally {
      FileSystemCalls.close(found);
    }
  }

  private static boolean hasLock(Path file) {
    int flags = OpenFlags.READ_ONLY | OpenFlags.NON_BLOCKING | OpenFlags.CLOSE_ON_EXEC;
    int fd = FileSystemCalls.open(file.toString(), flags, 0);
    if (fd < 0) {
      return false;
    }
    try {
      return FileSystemCalls.hasRangeLock(fd);
    } finally {
      FileSystemCalls.close(fd);
    }
  }
}
