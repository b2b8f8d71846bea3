// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.ScopedFd;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A channel that reads and writes a descriptor as it was opened. It exists for direct I/O on NFS,
 * which needs no alignment, while the JDK's channel would insist on it. Not thread-safe.
 */
final class DirectNfsChannel implements SeekableByteChannel {
  private static final int MAX_BYTES_AT_ONCE = 1 << 20;

  private final int fd;
  private final Path file;
  private long position;
  private boolean isOpen = true;

  /**
   * @param fd is closed with this channel
   * @param file names the file in messages
   */
  DirectNfsChannel(int fd, Path file) {
    this.fd = fd;
    this.file = file;
  }

  @Override
  public int read(ByteBuffer into) throws IOException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment bytes = allocateFor(into, arena);
      int count = advance(FileSystemCalls.pread(fd, bytes, position));
      into.put(bytes.asSlice(0, count).asByteBuffer());
      return count == 0 && into.hasRemaining() ? -1 : count;
    }
  }

  @Override
  public int write(ByteBuffer from) throws IOException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment bytes = allocateFor(from, arena);
      MemorySegment.copy(MemorySegment.ofBuffer(from), 0, bytes, 0, bytes.byteSize());
      int count = advance(FileSystemCalls.pwrite(fd, bytes, position));
      from.position(from.position() + count);
      return count;
    }
  }

  private MemorySegment allocateFor(ByteBuffer buffer, Arena arena) throws IOException {
    if (!isOpen) {
      throw new ClosedChannelException();
    }
    return arena.allocate(Math.min(buffer.remaining(), MAX_BYTES_AT_ONCE));
  }

  private int advance(long result) throws IOException {
    int count = OpenDirectory.checked(Math.toIntExact(result), file);
    position += count;
    return count;
  }

  @Override
  public long position() {
    return position;
  }

  @Override
  public SeekableByteChannel position(long next) {
    position = next;
    return this;
  }

  @Override
  public long size() throws IOException {
    return Files.size(ScopedFd.handleOf(fd));
  }

  @Override
  public SeekableByteChannel truncate(long size) {
    throw new UnsupportedOperationException("shared files are replaced, and never truncated");
  }

  @Override
  public boolean isOpen() {
    return isOpen;
  }

  @Override
  public void close() {
    if (isOpen) {
      isOpen = false;
      FileSystemCalls.close(fd);
    }
  }
}
