// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.ScopedFd;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * The file lock by which one QEMU forbids all others to write to an image
 * (docs/spec/libvirt-lockd.md 7.9). It binds the processes of this host even on a share that passes
 * no locks on. Each method blocks for as long as the storage does, and must be called on a platform
 * thread.
 */
public final class ImageWriteLock implements AutoCloseable {
  private static final int NO_OTHER_WRITER = 201;

  private final int fd;

  private ImageWriteLock(int fd) {
    this.fd = fd;
  }

  /**
   * Locks an image.
   *
   * @return empty if another process has that lock already, or if the image is no regular file.
   *     QEMU has its own nodes of devices, and would not see a lock on those of the host
   */
  public static Optional<ImageWriteLock> take(String path) throws IOException {
    int found = FileSystemCalls.open(path, OpenFlags.PATH | OpenFlags.CLOSE_ON_EXEC, 0);
    try (ScopedFd file = new ScopedFd(Errno.check(found, path))) {
      if (!Files.isRegularFile(file.handle())) {
        return Optional.empty();
      }
      int fd = Errno.check(openForReading(file.handle()), path);
      if (FileSystemCalls.hasByteLock(fd, NO_OTHER_WRITER)) {
        FileSystemCalls.close(fd);
        return Optional.empty();
      }
      int locked = FileSystemCalls.lockByteShared(fd, NO_OTHER_WRITER);
      if (locked < 0) {
        FileSystemCalls.close(fd);
        throw new IOException(path + ": " + Errno.describe(-locked));
      }
      return Optional.of(new ImageWriteLock(fd));
    }
  }

  /** A server that squashes root may let only the file's owner read it. */
  private static int openForReading(Path file) {
    int flags = OpenFlags.READ_ONLY | OpenFlags.NON_BLOCKING | OpenFlags.CLOSE_ON_EXEC;
    Supplier<Integer> open = () -> FileSystemCalls.open(file.toString(), flags, 0);
    int fd = open.get();
    return fd >= 0 ? fd : FileCredentials.ofOwner(file).map(it -> it.get(open, fd)).orElse(fd);
  }

  /** Unlocks the image. Call this only once. */
  @Override
  public void close() {
    // A program that is just being started has a copy of the descriptor, which would keep the lock.
    int _ = FileSystemCalls.unlockByte(fd, NO_OTHER_WRITER);
    FileSystemCalls.close(fd);
  }
}
