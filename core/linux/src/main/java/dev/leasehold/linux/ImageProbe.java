// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.Statx;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Finds what keeps a QEMU from an image although no lease does: the image's permissions, and file
 * locks. It neither reads nor changes the image. Each method blocks for as long as the storage
 * does, and must be called on a platform thread.
 */
public final class ImageProbe {
  private ImageProbe() {}

  /** Whether a user is denied to read or to write a file. False if that cannot be found out. */
  public static boolean isDenied(String path, FileRights user) {
    return user.get(
        () -> {
          Statx.refreshPermissions(path);
          return FileSystemCalls.checkReadAndWrite(path) == -Errno.EACCES;
        },
        false);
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
              || FileRights.ofOwner(handle)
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
