// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.FileSystemException;
import java.nio.file.Path;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The channel works on any descriptor, so a local file stands in for a file on NFS. */
class DirectNfsChannelTest {
  @TempDir private Path directory;

  private DirectNfsChannel open(int access) throws IOException {
    Path file = directory.resolve("record");
    int flags = access | OpenFlags.CREATE | OpenFlags.CLOSE_ON_EXEC;
    int fd = FileSystemCalls.open(file.toString(), flags, 0600);
    return new DirectNfsChannel(OpenDirectory.checked(fd, file), file);
  }

  @Test
  void aLargeFileIsWrittenAndReadInParts() throws IOException {
    byte[] content = new byte[(1 << 20) + 7];
    new Random(1).nextBytes(content);
    try (DirectNfsChannel channel = open(OpenFlags.READ_WRITE)) {
      ByteBuffer from = ByteBuffer.wrap(content);
      assertThat(channel.write(from)).isEqualTo(1 << 20);
      assertThat(channel.write(from)).isEqualTo(7);
    }
    assertThat(directory.resolve("record")).hasBinaryContent(content);

    try (DirectNfsChannel channel = open(OpenFlags.READ_ONLY)) {
      ByteBuffer into = ByteBuffer.allocate(content.length + 1);
      assertThat(channel.read(ByteBuffer.allocate(0))).as("no room is no end of file").isZero();
      assertThat(channel.read(into)).isEqualTo(1 << 20);
      assertThat(channel.read(into)).isEqualTo(7);
      assertThat(channel.read(into)).isEqualTo(-1);
      assertThat(into.flip().mismatch(ByteBuffer.wrap(content))).isEqualTo(-1);
    }
  }

  @Test
  void aFailedWriteNamesTheFileAndConsumesNothing() throws IOException {
    try (DirectNfsChannel channel = open(OpenFlags.READ_ONLY)) {
      ByteBuffer from = ByteBuffer.allocate(3);
      assertThatThrownBy(() -> channel.write(from))
          .isInstanceOf(FileSystemException.class)
          .hasMessageContaining("record");
      assertThat(from.remaining()).isEqualTo(3);
    }
  }

  /** The kernel gives the number of a closed descriptor to the next file. */
  @Test
  void aClosedChannelLeavesItsFormerDescriptorAlone() throws IOException {
    DirectNfsChannel closed = open(OpenFlags.READ_WRITE);
    closed.close();
    try (DirectNfsChannel next = open(OpenFlags.READ_WRITE)) {
      ByteBuffer buffer = ByteBuffer.allocate(1);
      closed.close();
      assertThat(closed.isOpen()).isFalse();
      assertThatThrownBy(() -> closed.read(buffer)).isInstanceOf(ClosedChannelException.class);
      assertThatThrownBy(() -> closed.write(buffer)).isInstanceOf(ClosedChannelException.class);
      assertThat(next.write(buffer)).isEqualTo(1);
    }
  }
}
