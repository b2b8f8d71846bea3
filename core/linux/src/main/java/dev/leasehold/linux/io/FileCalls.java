// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.IoProgress;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.ScsiCalls;
import dev.leasehold.linux.ffi.StatResult;
import dev.leasehold.linux.ffi.Statx;
import dev.leasehold.linux.ffi.Statx.Freshness;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.function.Supplier;

/**
 * The system calls of this package; a test overrides some, to let them hang, fail and be late. Each
 * may block for ever; each result is zero or positive, or the negative errno. Calls that need
 * permissions are made with the rights of the current work ({@link FileCredentials}).
 */
class FileCalls {
  /**
   * The timeout of a SCSI command. It is shorter than the usual io timeout, so that a command that
   * the kernel aborts has a known outcome.
   */
  private static final int SCSI_SECONDS = 8;

  int open(String path, int flags, int mode) {
    return withRights(() -> FileSystemCalls.open(path, flags, mode));
  }

  int close(int fd) {
    return answered(FileSystemCalls.close(fd));
  }

  long pread(int fd, MemorySegment into, long offset) {
    return answered(FileSystemCalls.pread(fd, into, offset));
  }

  long pwrite(int fd, MemorySegment from, long offset) {
    return answered(FileSystemCalls.pwrite(fd, from, offset));
  }

  /**
   * Writes the second half of {@code pair} if the disk has the content of the first half; returns
   * the length of the pair. See {@code ScsiCalls}.
   */
  long compareAndWrite(int fd, MemorySegment pair, long offset, int unit) {
    String device = Statx.deviceOf(fd);
    ScsiDisk place;
    try {
      place = ScsiDisk.of(Path.of("/sys/dev/block"), SystemProgram.REAL, device, offset);
    } catch (IOException e) {
      return -Errno.EOPNOTSUPP;
    }
    boolean itself = place.device().equals(device);
    // The command needs no write access, and udev rescans a disk that was opened for writing.
    int flags = OpenFlags.READ_ONLY | OpenFlags.CLOSE_ON_EXEC;
    int disk = itself ? fd : open("/dev/block/" + place.device(), flags, 0);
    if (disk < 0) {
      return disk;
    }
    int blocks = (int) (pair.byteSize() / 2 / unit);
    int result = ScsiCalls.compareAndWrite(disk, pair, place.offset() / unit, blocks, SCSI_SECONDS);
    if (!itself) {
      int _ = close(disk);
    }
    return result == 0 ? pair.byteSize() : result;
  }

  /** The status of an open file. */
  StatResult status(int fd, Freshness freshness) {
    return answered(Statx.ofDescriptor(fd, freshness));
  }

  /** The status of the file at a path. */
  StatResult statusOf(String path, Freshness freshness) {
    return answered(
        FileCredentials.reach(
            () -> Statx.ofPath(path, freshness), new StatResult.Failed(Errno.EPERM)));
  }

  /** Logical sector size of an open block device. */
  long sectorSize(int fd) {
    return FileSystemCalls.sectorSize(fd);
  }

  /** The type of the file system that an open file is on, such as 0x6969 for NFS. */
  long fileSystemType(int fd) {
    return answered(FileSystemCalls.fileSystemType(fd));
  }

  int fallocate(int fd, long size) {
    return withRights(() -> FileSystemCalls.fallocate(fd, size));
  }

  int setMode(int fd, int mode) {
    return withRights(() -> FileSystemCalls.fchmod(fd, mode));
  }

  /** Sets the owner and group of an open file; -1 leaves an id as it is. */
  int setOwner(int fd, int uid, int gid) {
    return withRights(() -> FileSystemCalls.fchown(fd, uid, gid));
  }

  int sync(int fd) {
    return answered(FileSystemCalls.fsync(fd));
  }

  int link(String existing, String name) {
    return withRights(() -> FileSystemCalls.link(existing, name));
  }

  int unlink(String path) {
    return withRights(() -> FileSystemCalls.unlink(path));
  }

  int renameNoReplace(String from, String to) {
    return withRights(() -> FileSystemCalls.renameNoReplace(from, to));
  }

  /** Next entries of an open directory as {@code struct linux_dirent64}; 0 at the end. */
  long entries(int fd, MemorySegment buffer) {
    return answered(
        FileCredentials.reach(() -> FileSystemCalls.getdents(fd, buffer), (long) -Errno.EPERM));
  }

  /** Makes a call that needs permissions. Its result is EPERM if the rights cannot be taken. */
  private static int withRights(Supplier<Integer> call) {
    return answered(FileCredentials.reach(call, -Errno.EPERM));
  }

  private static <T> T answered(T result) {
    IoProgress.noteAnswer();
    return result;
  }
}
