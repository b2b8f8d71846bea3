// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;
import static dev.leasehold.linux.ffi.NativeFunction.callLong;

import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;

/**
 * System calls for the names, sizes, owners and contents of files. Every result is zero or
 * positive, or the negative errno. Each call may block for ever.
 */
public final class FileSystemCalls {

  /** The {@link #fileSystemType} of NFS. */
  public static final long NFS = 0x6969;

  /** MAX_HANDLE_SZ: the most bytes that a {@link #fileHandle} has. */
  public static final int MAX_HANDLE_SIZE = 128;

  /** struct statfs begins with the type; it has 120 bytes on all 64-bit machines, or fewer. */
  private static final int STATFS_SIZE = 256;

  private static final int R_OK = 4;
  private static final int W_OK = 2;
  private static final int AT_EACCESS = 0x200;
  private static final int F_OFD_GETLK = 36;
  private static final int F_OFD_SETLK = 37;
  private static final int F_RDLCK = 0;
  private static final int F_WRLCK = 1;
  private static final int F_UNLCK = 2;
  private static final int AT_FDCWD = -100;
  private static final int RENAME_NOREPLACE = 1;
  private static final int RESOLVE_NO_SYMLINKS = 4;
  private static final int LOCK_SH = 1;
  private static final int LOCK_EX = 2;
  private static final int LOCK_NB = 4;

  /** The number of openat2(2), which is the same on x86_64 and aarch64. */
  private static final long SYS_OPENAT2 = 437;

  /** BLKSSZGET: the logical sector size of a block device. */
  private static final long BLKSSZGET = 0x1268;

  private FileSystemCalls() {}

  /** open(2). Returns the descriptor. */
  public static int open(String path, int flags, int mode) {
    return callInt("open", path, flags, mode);
  }

  /**
   * openat2(2), which fails with ELOOP if any part of the path is a symbolic link, and with ENOSYS
   * before Linux 5.6. Returns the descriptor.
   */
  public static int openWithoutLinks(String path, int flags) {
    long[] how = {flags, 0, RESOLVE_NO_SYMLINKS};
    return callInt("syscall", SYS_OPENAT2, AT_FDCWD, path, how, how.length * Long.BYTES);
  }

  /** fallocate(2) with mode 0: space for bytes 0 to {@code size}, which becomes the file's size. */
  public static int fallocate(int fd, long size) {
    return callInt("fallocate", fd, 0, 0, size);
  }

  /** ftruncate(2). */
  public static int ftruncate(int fd, long size) {
    return callInt("ftruncate", fd, size);
  }

  /** fchmod(2). */
  public static int fchmod(int fd, int mode) {
    return callInt("fchmod", fd, mode);
  }

  /** fstatfs(2): the type of the file system, such as {@link #NFS}. */
  public static long fileSystemType(int fd) {
    int[] statfs = new int[STATFS_SIZE / Integer.BYTES];
    int error = callInt("fstatfs", fd, statfs);
    return error < 0 ? error : Integer.toUnsignedLong(statfs[0]);
  }

  /**
   * name_to_handle_at(2), which follows no link at the end of the path.
   *
   * @param handle receives the handle; it has {@link #MAX_HANDLE_SIZE} bytes
   * @return the size of the handle
   */
  public static int fileHandle(String path, byte[] handle) {
    // struct file_handle has the size and the type, and then the bytes.
    int header = 2 * Integer.BYTES;
    ByteBuffer out = NativeFunction.struct(header + handle.length).putInt(0, handle.length);
    int error = callInt("name_to_handle_at", AT_FDCWD, path, out, new int[1], 0);
    out.get(header, handle);
    return error < 0 ? error : out.getInt(0);
  }

  /** fchown(2); -1 leaves an id as it is. */
  public static int fchown(int fd, int uid, int gid) {
    return callInt("fchown", fd, uid, gid);
  }

  /** fsync(2): data and metadata of a file, or the entries of a directory, to stable storage. */
  public static int fsync(int fd) {
    return callInt("fsync", fd);
  }

  /** link(2): a further name for an existing file; fails with EEXIST where the name is taken. */
  public static int link(String existing, String name) {
    return callInt("link", existing, name);
  }

  /** unlink(2). */
  public static int unlink(String path) {
    return callInt("unlink", path);
  }

  /** mkdir(2). */
  public static int mkdir(String path, int mode) {
    return callInt("mkdir", path, mode);
  }

  /** rmdir(2). */
  public static int rmdir(String path) {
    return callInt("rmdir", path);
  }

  /** rename(2). */
  public static int rename(String from, String to) {
    return callInt("rename", from, to);
  }

  /** renameat2(2) with RENAME_NOREPLACE: fails with EEXIST where the new name is taken. */
  public static int renameNoReplace(String from, String to) {
    return callInt("renameat2", AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
  }

  /** faccessat(2): whether this thread, with its present rights, may read and write a file. */
  public static int checkReadAndWrite(String path) {
    return callInt("faccessat", AT_FDCWD, path, R_OK | W_OK, AT_EACCESS);
  }

  /**
   * fcntl(2) with F_OFD_GETLK: whether anybody else has locked a part of the file; false on errors.
   */
  public static boolean hasRangeLock(int fd) {
    // struct flock begins with the type. Its other fields are zero, which means the whole file.
    int[] lock = {F_WRLCK, 0, 0, 0, 0, 0, 0, 0};
    return callInt("fcntl", fd, F_OFD_GETLK, lock) == 0 && (short) lock[0] != F_UNLCK;
  }

  /** Like {@link #hasRangeLock}, for one byte. */
  public static boolean hasByteLock(int fd, int offset) {
    int[] lock = byteLock(F_WRLCK, offset);
    return callInt("fcntl", fd, F_OFD_GETLK, lock) == 0 && (short) lock[0] != F_UNLCK;
  }

  /** fcntl(2) with F_OFD_SETLK: takes a shared lock on one byte, without waiting. */
  public static int lockByteShared(int fd, int offset) {
    return callInt("fcntl", fd, F_OFD_SETLK, byteLock(F_RDLCK, offset));
  }

  /** Undoes {@link #lockByteShared}. */
  public static int unlockByte(int fd, int offset) {
    return callInt("fcntl", fd, F_OFD_SETLK, byteLock(F_UNLCK, offset));
  }

  /** struct flock in little-endian words: type, padding, start and length of 64 bits, and pid. */
  private static int[] byteLock(int type, int offset) {
    return new int[] {type, 0, offset, 0, 1, 0, 0, 0};
  }

  /**
   * Removes the access control lists of a directory, which can give users more rights than its mode
   * does, also on the files that are created there. Does nothing if there are none.
   */
  public static void removeAccessLists(String directory) {
    int _ = callInt("removexattr", directory, "system.posix_acl_default");
    int _ = callInt("removexattr", directory, "system.posix_acl_access");
  }

  /**
   * getdents64(2): the next entries of an open directory, as {@code struct linux_dirent64}.
   *
   * @return bytes filled, 0 at the end
   */
  public static long getdents(int fd, MemorySegment buffer) {
    return callLong("getdents64", fd, buffer.address(), buffer.byteSize());
  }

  /**
   * pread(2). Returns the bytes read.
   *
   * @param into native memory that stays as it is until the call returns, filled as far as the file
   *     goes
   */
  public static long pread(int fd, MemorySegment into, long offset) {
    return callLong("pread", fd, into.address(), into.byteSize(), offset);
  }

  /**
   * pwrite(2). Returns the bytes written.
   *
   * @param from native memory that stays as it is until the call returns
   */
  public static long pwrite(int fd, MemorySegment from, long offset) {
    return callLong("pwrite", fd, from.address(), from.byteSize(), offset);
  }

  /** write(2) of one byte. */
  public static long write(int fd, byte value) {
    return callLong("write", fd, new byte[] {value}, 1);
  }

  /** close(2). The descriptor is gone whatever the result. */
  public static int close(int fd) {
    return callInt("close", fd);
  }

  /** Logical sector size of an open block device, in bytes. */
  public static long sectorSize(int blockDevice) {
    return ioctlInt(blockDevice, BLKSSZGET, 0);
  }

  /**
   * ioctl(2) with a pointer to an int, which the kernel may change.
   *
   * @return that int afterwards, or the negative errno
   */
  public static int ioctlInt(int fd, long request, int value) {
    int[] cell = {value};
    int result = callInt("ioctl", fd, request, cell);
    return result < 0 ? result : cell[0];
  }

  /**
   * flock(2), exclusive and without waiting: EAGAIN when another process, or another descriptor,
   * has the lock. The kernel releases the lock when the descriptor is closed, so also when the
   * process is killed.
   */
  public static int tryLock(int fd) {
    return callInt("flock", fd, LOCK_EX | LOCK_NB);
  }

  /**
   * Like {@link #tryLock}, but shared: fails only if another open file description holds the lock
   * exclusively.
   */
  public static int tryLockShared(int fd) {
    return callInt("flock", fd, LOCK_SH | LOCK_NB);
  }

  /** readlinkat(2) of a link that was opened with {@code O_PATH}: the length of its target. */
  public static int readLink(int link, byte[] target) {
    return callInt("readlinkat", link, "", target, target.length);
  }
}
