// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;
import static dev.leasehold.linux.ffi.NativeFunction.struct;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;

/** SCSI commands to an open block device, by ioctl SG_IO. Each call may block for long. */
public final class ScsiCalls {
  private static final long SG_IO = 0x2285;

  /** sizeof(struct sg_io_hdr) where pointers have 64 bits. */
  private static final int HEADER = 88;

  private static final int TO_DEVICE = -2;
  private static final int SENSE = 32;
  private static final int COMPARE_AND_WRITE = 0x89;

  /** Force unit access: the command completes only when the blocks are on the medium. */
  private static final int FUA = 0x8;

  /** Disable page out: the blocks need not stay in the cache. Some devices refuse this flag. */
  private static final int DPO = 0x10;

  private static final int CHECK_CONDITION = 2;
  private static final int ILLEGAL_REQUEST = 5;
  private static final int UNIT_ATTENTION = 6;
  private static final int MISCOMPARE = 0xE;
  private static final int TIMED_OUT = 3;

  private ScsiCalls() {}

  /**
   * COMPARE AND WRITE.
   *
   * @param pair the expected content of the blocks, followed by their new content; native memory
   *     that must not change until the call returns
   * @param block the first block, counted from the start of the whole disk
   * @param blocks the number of blocks
   * @param seconds the timeout after which the kernel aborts the command
   * @return 0, or the negative errno: EILSEQ if the blocks have other content; EOPNOTSUPP if the
   *     device does not know the command; EINTR if the device has not begun the command, so that
   *     the caller should retry
   */
  public static int compareAndWrite(
      int fd, MemorySegment pair, long block, int blocks, int seconds) {
    int result = compareAndWrite(fd, pair, block, blocks, seconds, DPO | FUA);
    return result == -Errno.EOPNOTSUPP
        ? compareAndWrite(fd, pair, block, blocks, seconds, FUA)
        : result;
  }

  private static int compareAndWrite(
      int fd, MemorySegment pair, long block, int blocks, int seconds, int flags) {
    ByteBuffer command = ByteBuffer.allocate(16); // big endian
    command.put(0, (byte) COMPARE_AND_WRITE).put(1, (byte) flags);
    command.putLong(2, block).put(13, (byte) blocks);
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment sense = arena.allocate(SENSE);
      ByteBuffer header = struct(HEADER);
      header.putInt(0, 'S');
      header.putInt(4, TO_DEVICE);
      header.put(8, (byte) command.capacity());
      header.put(9, (byte) SENSE);
      header.putInt(12, (int) pair.byteSize());
      header.putLong(16, pair.address());
      header.putLong(24, arena.allocateFrom(JAVA_BYTE, command.array()).address());
      header.putLong(32, sense.address());
      header.putInt(40, seconds * 1000);
      int result = callInt("ioctl", fd, SG_IO, header);
      // Not a SCSI device, or a device mapping that does not pass commands through.
      return result == -Errno.ENOTTY || result == -Errno.EINVAL
          ? -Errno.EOPNOTSUPP
          : result < 0 ? result : outcome(header, sense);
    }
  }

  private static int outcome(ByteBuffer header, MemorySegment sense) {
    int status = header.get(64);
    int host = header.getShort(68);
    if (host != 0) {
      return host == TIMED_OUT ? -Errno.ETIMEDOUT : -Errno.EIO;
    }
    if (status != CHECK_CONDITION) {
      return status == 0 ? 0 : -Errno.EIO;
    }
    // The sense data has either the fixed or the descriptor format.
    boolean fixed = (sense.get(JAVA_BYTE, 0) & 0x7F) < 0x72;
    return switch (sense.get(JAVA_BYTE, fixed ? 2 : 1) & 0xF) {
      case MISCOMPARE -> -Errno.EILSEQ;
      case ILLEGAL_REQUEST -> -Errno.EOPNOTSUPP;
      case UNIT_ATTENTION -> -Errno.EINTR;
      default -> -Errno.EIO;
    };
  }
}
