// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.process;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileStatus;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.ScopedFd;
import dev.leasehold.linux.ffi.SpawnCalls;
import dev.leasehold.linux.ffi.StatResult;
import dev.leasehold.linux.ffi.Statx;
import dev.leasehold.linux.ffi.Statx.Freshness;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Map;

/**
 * A world-readable file that is locked (flock(2)) from the moment it gets its name. The lock lasts
 * until every process that inherited it from this one has exited. Such a file is never locked a
 * second time.
 *
 * @param file the file, which its owner may write to
 * @param descriptor the locked descriptor, for programs that are to inherit it
 */
public record InheritedLock(Path file, int descriptor) implements AutoCloseable {
  private static final int OWN = 0600;
  private static final int READABLE = 0644;

  /** The flags for opening a file that may belong to any user. */
  private static final int SAFE_OPEN_FLAGS =
      OpenFlags.NO_FOLLOW | OpenFlags.NON_BLOCKING | OpenFlags.CLOSE_ON_EXEC;

  /**
   * Makes a new file with its whole content.
   *
   * @throws IOException if that cannot be done, or the name is taken
   */
  public static InheritedLock create(Path file, byte[] content) throws IOException {
    Path hidden = file.resolveSibling("." + file.getFileName());
    // Not for writing: the command inherits it, and may give up the rights of this user.
    int flags =
        OpenFlags.READ_ONLY | OpenFlags.CREATE | OpenFlags.EXCLUSIVE | OpenFlags.CLOSE_ON_EXEC;
    int fd = Errno.check(FileSystemCalls.open("" + hidden, flags, OWN), "" + file.getParent());
    InheritedLock lock = new InheritedLock(file, fd);
    try {
      // Lock the file before making it readable, or another user could lock it first.
      if (FileSystemCalls.tryLock(fd) < 0 || FileSystemCalls.fchmod(fd, READABLE) < 0) {
        throw new IOException(hidden + " cannot be locked");
      }
      Files.write(hidden, content);
      Files.move(hidden, file, StandardCopyOption.ATOMIC_MOVE);
      return lock;
    } catch (IOException e) {
      lock.close();
      Files.deleteIfExists(hidden);
      throw e;
    }
  }

  /**
   * Whether any process holds the lock of a file; a file that cannot be tested counts as locked.
   */
  public static boolean isHeld(Path file) {

    int fd = FileSystemCalls.open(file.toString(), SAFE_OPEN_FLAGS, 0);
    if (fd < 0) {
      return fd != -Errno.ENOENT;
    }
    int result = FileSystemCalls.tryLockShared(fd);
    FileSystemCalls.close(fd);
    return result < 0;
  }

  /**
   * Reads a lock file. Any user may have created it, so nothing is waited for: neither the other
   * end of a FIFO that was put there a moment ago, nor an owner whose file lease makes the kernel
   * delay every open (F_SETLEASE, fcntl(2)).
   *
   * @param owner the user to whom the file must belong
   * @param max the maximum size of the file, in bytes
   * @throws IOException if the file is no regular file, has another owner, is too long, or cannot
   *     be read at once
   */
  public static byte[] read(Path file, int owner, int max) throws IOException {

    int fd = Errno.check(FileSystemCalls.open("" + file, SAFE_OPEN_FLAGS, 0), "" + file);
    try (Arena arena = Arena.ofConfined()) {
      if (!(Statx.ofDescriptor(fd, Freshness.CACHED) instanceof StatResult.Ok(FileStatus status))
          || !status.isRegularFile()
          || status.size() > max
          || !Files.getAttribute(ScopedFd.handleOf(fd), "unix:uid").equals(owner)) {
        throw new IOException(file + " is no run's");
      }
      MemorySegment bytes = arena.allocate(status.size());
      int got = Errno.check((int) FileSystemCalls.pread(fd, bytes, 0), "" + file);
      return bytes.asSlice(0, got).toArray(ValueLayout.JAVA_BYTE);
    } finally {
      FileSystemCalls.close(fd);
    }
  }

  /**
   * Turns this process into another program, which holds the lock together with all processes that
   * it starts. The program has the standard descriptors, and the lock as the first free number from
   * 30 on.
   *
   * @param command searched for as a shell does it
   * @throws IOException if it could not be done
   */
  public void become(List<String> command) throws IOException {
    List<byte[]> argv = ChildProgram.bytes(command);
    List<Integer> others = ChildProgram.openOthers(Map.of());
    int result = SpawnCalls.become(argv, ChildProgram.environment(), descriptor, others);
    throw new IOException(Errno.describe(-result));
  }

  /** Removes the file. */
  @Override
  public void close() throws IOException {
    try {
      Files.deleteIfExists(file);
    } finally {
      FileSystemCalls.close(descriptor);
    }
  }
}
