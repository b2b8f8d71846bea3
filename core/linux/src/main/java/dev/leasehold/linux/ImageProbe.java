// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.AccountCalls;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.ScopedFd;
import dev.leasehold.linux.ffi.Statx;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Finds what keeps a QEMU from an image although no lease does: the image's permissions, its
 * removal, and file locks. It also finds storage that fails. It never changes an image. Each method
 * blocks for as long as the storage does, and must be called on a platform thread.
 */
public final class ImageProbe {
  /** The {@link ImageAccess#inode} of a name that leads to no file. */
  public static final long MISSING = -Errno.ENOENT;

  private static final int MAX_DESCRIPTORS = 4096;

  private static final int MAX_LINKS = 40;

  /** The size and alignment of a direct read, which suit every sector size. */
  private static final int READ_BYTES = 4096;

  /**
   * The errors that mean a fault of the storage. The numbers are ENXIO, ENODEV, ENOLINK, ENOTCONN,
   * ESHUTDOWN, EHOSTDOWN, EHOSTUNREACH and EREMOTEIO. Any other error may concern only the probe,
   * as a missing permission, a lack of direct I/O or the SCSI reservation of another guest does.
   */
  private static final Set<Integer> STORAGE_ERRORS =
      Set.of(
          Errno.EIO,
          Errno.ESTALE,
          Errno.ETIMEDOUT,
          Errno.EROFS,
          6,
          19,
          67,
          107,
          108,
          112,
          113,
          121);

  private ImageProbe() {}

  /**
   * What a user finds at the path of an image.
   *
   * @param inode the inode number, {@link ImageProbe#MISSING}, or another negative errno
   * @param writeCheck 0 if the user may read and write it, or else the negative errno
   */
  public record ImageAccess(long inode, int writeCheck) {
    /** Whether the user is denied to read or to write the image; false if that is not known. */
    public boolean isDenied() {
      return writeCheck == -Errno.EACCES;
    }
  }

  /** Describes the result of a call if it means a fault of the storage. */
  public static Optional<String> storageError(long result) {
    return result < 0 && STORAGE_ERRORS.contains((int) -result)
        ? Optional.of(Errno.describe((int) -result))
        : Optional.empty();
  }

  /**
   * Resolves the symbolic links in a path as far as this process can.
   *
   * @param progress is told the whole path, as far as it is resolved, before each step that may
   *     hang
   */
  public static void resolve(Path path, Consumer<Path> progress) {
    Path resolved = path;
    for (int names = 1, links = 0; names <= resolved.getNameCount() && links < MAX_LINKS; names++) {
      progress.accept(resolved.normalize());
      Path part = Path.of("/").resolve(resolved.subpath(0, names));
      try {
        resolved =
            part.resolveSibling(Files.readSymbolicLink(part)).resolve(part.relativize(resolved));
        names = 0;
        links++;
      } catch (IOException e) {
        // This part of the path is no link, or cannot be examined.
      }
    }
  }

  /**
   * Reads the first block of a regular file with a user's rights, or of a block device, past the
   * page cache. Do not call this for a file on NFS: while this process has such a file open, an
   * outage of the server keeps it from starting programs (docs/spec/late-writes.md 7).
   *
   * @param answered is run after each answer of the storage
   * @return a negative errno if the read fails
   */
  public static long read(String path, FileCredentials user, Runnable answered) {
    int found =
        as(
            user,
            () -> FileSystemCalls.open(path, OpenFlags.PATH | OpenFlags.CLOSE_ON_EXEC, 0),
            -Errno.EPERM);
    if (found < 0) {
      return found;
    }
    try (Arena arena = Arena.ofConfined()) {
      Path handle = ScopedFd.handleOf(found);
      Target target = Target.of(handle);
      answered.run();
      int flags =
          OpenFlags.READ_ONLY | OpenFlags.DIRECT | OpenFlags.NON_BLOCKING | OpenFlags.CLOSE_ON_EXEC;
      Supplier<Integer> open = () -> FileSystemCalls.open(handle.toString(), flags, 0);
      int fd =
          switch (target) {
            // libvirt gives QEMU's user only QEMU's own node of a device.
            case Target.Block _ -> open.get();
            case Target.Regular _ -> as(user, open, -Errno.EPERM);
            // To open another kind of device can have effects.
            case Target.Other _ -> -Errno.EINVAL;
          };
      if (fd < 0) {
        return fd;
      }
      answered.run();
      long read = FileSystemCalls.pread(fd, arena.allocate(READ_BYTES, READ_BYTES), 0);
      answered.run();
      FileSystemCalls.close(fd);
      return read;
    } catch (IOException e) {
      return Statx.refresh(path);
    } finally {
      FileSystemCalls.close(found);
    }
  }

  private static <T> T as(FileCredentials user, Supplier<T> call, T refused) {
    // Only root can take the rights of a user, even if that user is the process's own.
    return user.uid() != 0 && user.uid() == AccountCalls.effectiveUser()
        ? call.get()
        : user.get(call, refused);
  }

  /** Returns what a user finds at a path now. */
  public static ImageAccess access(String path, FileCredentials user) {
    return access(path, user, () -> {});
  }

  /** Like {@link #access(String, FileCredentials)}, and runs {@code answered} after each answer. */
  public static ImageAccess access(String path, FileCredentials user, Runnable answered) {
    Supplier<ImageAccess> probe =
        () -> {
          // NFS caches names until it sees that their directory has changed.
          long _ = Statx.refresh(path.substring(0, path.lastIndexOf('/') + 1));
          answered.run();
          long inode = Statx.refresh(path);
          answered.run();
          return new ImageAccess(inode, FileSystemCalls.checkReadAndWrite(path));
        };
    return as(user, probe, new ImageAccess(-Errno.EPERM, -Errno.EPERM));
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
    try (ScopedFd file = new ScopedFd(found)) {
      Path handle = file.handle();
      // A device is not opened, because that can have effects. The second try is made as the
      // file's owner, because a server that squashes root may refuse the first.
      return Files.isRegularFile(handle)
          && (hasLock(handle)
              || FileCredentials.ofOwner(handle)
                  .map(it -> it.get(() -> hasLock(handle), false))
                  .orElse(false));
    }
  }

  private static boolean hasLock(Path file) {
    int flags = OpenFlags.READ_ONLY | OpenFlags.NON_BLOCKING | OpenFlags.CLOSE_ON_EXEC;
    int fd = FileSystemCalls.open(file.toString(), flags, 0);
    if (fd < 0) {
      return false;
    }
    try (ScopedFd _ = new ScopedFd(fd)) {
      return FileSystemCalls.hasRangeLock(fd);
    }
  }
}
