// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.ffi.Descriptor;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileStatus;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.StatResult;
import dev.leasehold.linux.ffi.Statx.Freshness;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ToIntFunction;

/** Opens existing files and devices; every method may hang. Thread-safe. */
final class Opener {

  private static final int SMALL_UNIT = 512;
  private static final int LARGE_UNIT = 4096;

  /** The most symbolic links that are followed, as in Linux. */
  private static final int MAX_LINKS = 40;

  private static final String LINK = "unix:uid,ino,ctime";

  private final IoContext io;
  private final NfsSharing sharing;

  /**
   * Units found by probing, by device: over a network each probe costs as much as a lease's read.
   */
  private final Map<Long, Integer> probed = new ConcurrentHashMap<>();

  Opener(IoContext io, NfsSharing sharing) {
    this.io = io;
    this.sharing = sharing;
  }

  /** Which transfers a store is opened for. */
  enum Access {
    READ_WRITE(OpenFlags.READ_WRITE, "cannot be opened for reading and writing"),
    READ_ONLY(OpenFlags.READ_ONLY, "cannot be opened for reading");

    private final int flag;
    private final String messagePrefix;

    Access(int flag, String messagePrefix) {
      this.flag = flag;
      this.messagePrefix = messagePrefix;
    }

    /** The start of an error message for this kind of access. */
    String messagePrefix() {
      return messagePrefix;
    }
  }

  LinuxBlockStore open(String path, Access access) throws StorageException {
    // Check the type first: merely opening a device can have effects, such as arming a watchdog.
    requireFileOrDevice(path, FileErrors.statusOrThrow(lookUp(path), path, access.messagePrefix));
    int flags =
        access.flag
            | OpenFlags.DIRECT
            | OpenFlags.SYNC
            | OpenFlags.CLOSE_ON_EXEC
            | OpenFlags.NO_CTTY;
    int fd =
        mayOpenMore()
            ? followOwn(path, name -> io.calls().open(name, flags | OpenFlags.NO_FOLLOW, 0))
            : io.calls().open(path, flags, 0);
    if (fd < 0) {
      throw fd == -Errno.EINVAL
          ? FileErrors.noDirectIo(path)
          : FileErrors.failed(path, access.messagePrefix, -fd);
    }
    Descriptor file = io.own(fd);
    try {
      FileStatus opened = status(path, fd);
      int unit = ioUnit(path, fd, opened);
      if (access == Access.READ_WRITE) {
        sharing.prepare(fd, opened);
      }
      return new LinuxBlockStore(path, unit, opened.isBlockDevice() ? "" : opened.id(), file, io);
    } catch (StorageException | RuntimeException e) {
      file.close();
      throw e;
    }
  }

  /**
   * Looks a file up. NFS remembers a missing name until it sees that the directory has changed, so
   * that answer is checked with the server (docs/spec/nfs.md 5).
   */
  private StatResult lookUp(String path) {
    StatResult cached = io.calls().statusOf(path, Freshness.CACHED);
    if (!(cached instanceof StatResult.Failed(int errno) && errno == Errno.ENOENT)
        || !path.startsWith("/")) {
      return cached;
    }
    StatResult directory = io.calls().statusOf(LinuxStorage.directory(path), Freshness.FRESH);
    return directory instanceof StatResult.Ok
        ? io.calls().statusOf(path, Freshness.CACHED)
        : directory;
  }

  /**
   * Whether this thread accesses files as root, so that a symbolic link could lead it to a file
   * which the link's creator may not open.
   */
  static boolean mayOpenMore() {
    return FileCredentials.defaultUser() == 0 && FileCredentials.current().isEmpty();
  }

  /**
   * Opens a file as root, following only symbolic links that root owns. Otherwise any user who can
   * write to a lease directory could lead root to any file, or to the lease of another disk.
   *
   * @param opener opens a name and returns the descriptor or a negative errno, ELOOP for a link
   * @throws StorageException if a link belongs to another user
   */
  private static int followOwn(String path, ToIntFunction<String> opener) throws StorageException {
    String name = path;
    for (int i = 0; i < MAX_LINKS; i++) {
      int result = opener.applyAsInt(name);
      if (result != -Errno.ELOOP) {
        return result;
      }
      name = target(path, Path.of(name));
    }
    return -Errno.ELOOP;
  }

  private static String target(String path, Path link) throws StorageException {
    try {
      Map<String, Object> before = Files.readAttributes(link, LINK, LinkOption.NOFOLLOW_LINKS);
      Path target = Files.readSymbolicLink(link);
      boolean same = before.equals(Files.readAttributes(link, LINK, LinkOption.NOFOLLOW_LINKS));
      if (same && Integer.valueOf(0).equals(before.get("uid"))) {
        return link.resolveSibling(target).toString();
      }
      throw FileErrors.of(
          Errno.EPERM,
          path,
          ("is not opened: %s is a link that user %s has made, and root follows only links of"
                  + " root's; name the file itself")
              .formatted(link, before.get("uid")));
    } catch (IOException e) {
      throw FileErrors.of(Errno.EIO, path, "has a link that cannot be read: " + Reason.of(e));
    }
  }

  private static void requireFileOrDevice(String path, FileStatus status) throws StorageException {
    if (status.isDirectory()) {
      throw FileErrors.of(Errno.EISDIR, path, "is a directory: name a file or block device");
    }
    if (!status.isRegularFile() && !status.isBlockDevice()) {
      throw FileErrors.of(
          Errno.EINVAL, path, "is neither a file nor a block device: name one of these");
    }
  }

  private FileStatus status(String path, int fd) throws StorageException {
    return FileErrors.statusOrThrow(
        io.calls().status(fd, Freshness.CACHED), path, "cannot be inspected");
  }

  /**
   * Smallest transfer that an open file or device takes, in bytes.
   *
   * @throws StorageException if it takes no direct transfers, or only larger ones than lease areas
   *     are made of
   */
  int ioUnit(String path, int fd) throws StorageException {
    return ioUnit(path, fd, status(path, fd));
  }

  private int ioUnit(String path, int fd, FileStatus status) throws StorageException {
    requireFileOrDevice(path, status);
    long unit = status.isBlockDevice() ? sectorSize(path, fd) : alignment(path, fd, status);
    if (unit > LARGE_UNIT) {
      throw FileErrors.of(
          Errno.EINVAL,
          path,
          "takes direct transfers of "
              + unit
              + " bytes only, but sectors of leases have 512 or 4096: use another file system");
    }
    return unit <= SMALL_UNIT ? SMALL_UNIT : LARGE_UNIT;
  }

  private long sectorSize(String path, int fd) throws StorageException {
    long size = io.calls().sectorSize(fd);
    if (size < 0) {
      throw FileErrors.failed(path, "does not tell its sector size", (int) -size);
    }
    return size;
  }

  private long alignment(String path, int fd, FileStatus status) throws StorageException {
    if (status.directAlign() == 0) {
      throw FileErrors.noDirectIo(path);
    }
    if (status.directAlign() != FileStatus.UNKNOWN) {
      return status.directAlign();
    }
    Integer known = probed.get(status.device());
    return known == null ? probe(path, fd, status.device()) : known;
  }

  /**
   * Finds the smallest direct read that works. Kernels before 6.1, and some file systems, do not
   * report it.
   */
  private int probe(String path, int fd, long device) throws StorageException {
    for (int unit : new int[] {SMALL_UNIT, LARGE_UNIT}) {
      long result = read(fd, unit);
      if (result >= 0) {
        if (result == unit) { // A read of an empty file proves nothing about the unit.
          probed.put(device, unit);
        }
        return unit;
      }
      if (result != -Errno.EINVAL) {
        throw FileErrors.failed(path, "cannot be read", (int) -result);
      }
    }
    throw FileErrors.noDirectIo(path);
  }

  private long read(int fd, int length) {
    try (PooledBlock block = io.pool().lend(length)) {
      return io.calls().pread(fd, block.bytes(), 0);
    }
  }
}
