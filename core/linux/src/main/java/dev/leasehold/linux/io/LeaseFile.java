// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileStatus;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.ScopedFd;
import dev.leasehold.linux.ffi.StatResult;
import dev.leasehold.linux.ffi.Statx.Freshness;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.storage.StorageException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Optional;
import java.util.Set;

/**
 * Changes the owner and mode of existing lease files. Whoever may write to a lease directory can
 * put a hard link there to any file of the same file system, and root would then change the owner
 * of that file. So a file is changed only through an open descriptor, and only if its content is a
 * lockspace or lease, it has a single link, and it is not executable.
 */
public final class LeaseFile {

  private static final String GIVE = "cannot be given to another user or group";
  private static final int SECTOR = 4096;
  private static final Set<Integer> MAGIC =
      Set.of(LeaderRecord.DELTA_MAGIC, LeaderRecord.PAXOS_MAGIC, LeaderRecord.CLEARED_MAGIC);

  private LeaseFile() {}

  /**
   * Gives a file to a user and group, with the rights of this process. May hang.
   *
   * @param uid the new owner, or -1 to keep it
   * @param gid the new group, or -1 to keep it
   * @param permissions permission bits to add
   */
  public static void give(String path, int uid, int gid, int permissions) throws StorageException {
    int flags =
        OpenFlags.READ_ONLY
            | OpenFlags.NO_FOLLOW
            | OpenFlags.NON_BLOCKING
            | OpenFlags.NO_CTTY
            | OpenFlags.CLOSE_ON_EXEC;
    try (ScopedFd fd = new ScopedFd(check(path, FileSystemCalls.open(path, flags, 0)))) {
      FileStatus file =
          changeable(new FileCalls(), fd.number())
              .orElseThrow(() ->
                  FileErrors.of(
                      Errno.EPERM,
                      path,
                      GIVE
                          + ": it is no lockspace or lease, or has a second name (hard link),"
                          + " or can be executed; inspect the file, and fix that"));
      check(path, FileSystemCalls.fchown(fd.number(), uid, gid));
      check(path, FileSystemCalls.fchmod(fd.number(), file.permissions() | permissions));
    }
  }

  private static int check(String path, int result) throws StorageException {
    if (result < 0) {
      throw FileErrors.of(
          -result,
          path,
          "%s (%s); let the daemon run as root, or change the owner on the file server"
              .formatted(GIVE, Errno.describe(-result)));
    }
    return result;
  }

  /** The status of an open file, if its owner and mode may be changed. */
  static Optional<FileStatus> changeable(FileCalls calls, int fd) {
    return calls.status(fd, Freshness.FRESH) instanceof StatResult.Ok(FileStatus file)
            && file.isRegularFile()
            && file.links() == 1
            && !file.isExecutable()
            && isLease(calls, fd)
        ? Optional.of(file)
        : Optional.empty();
  }

  private static boolean isLease(FileCalls calls, int fd) {
    try (Arena arena = Arena.ofConfined()) {
      // Aligned, because the file may be open for direct I/O.
      MemorySegment head = arena.allocate(SECTOR, SECTOR);
      return calls.pread(fd, head, 0) == SECTOR
          && MAGIC.contains(LeaderRecord.decode(head, 0).magic());
    }
  }
}
