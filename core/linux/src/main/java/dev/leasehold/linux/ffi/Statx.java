// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;
import static dev.leasehold.linux.ffi.NativeFunction.struct;

import java.nio.ByteBuffer;

/** statx(2): its struct is the same on every processor, unlike that of fstat. */
public final class Statx {

  private static final int AT_FDCWD = -100;
  private static final int AT_EMPTY_PATH = 0x1000;

  private static final int STATX_BASIC_STATS = 0x7FF;
  private static final int STATX_MODE_UID_GID_INO = 0x11A;
  private static final int STATX_DIOALIGN = 0x2000;

  private static final int SIZE = 256;

  private Statx() {}

  /** How old an answer may be on a network file system. */
  public enum Freshness {
    /** As with stat(2), cached attributes are good enough. */
    CACHED(0),
    /** AT_STATX_FORCE_SYNC: the server is asked. */
    FRESH(0x2000);

    private final int flag;

    Freshness(int flag) {
      this.flag = flag;
    }
  }

  /** The status of an open file. */
  public static StatResult ofDescriptor(int fd, Freshness freshness) {
    return statx(fd, "", AT_EMPTY_PATH | freshness.flag);
  }

  /** The status of the file at a path, following symbolic links. */
  public static StatResult ofPath(String path, Freshness freshness) {
    return statx(AT_FDCWD, path, freshness.flag);
  }

  /**
   * Has the kernel fetch the owner, the mode and the inode number of a file from its server. It
   * asks for no times, for which NFS would first flush the file.
   *
   * @return the inode number without its highest bit, or the negative errno
   */
  public static long refresh(String path) {
    ByteBuffer out = struct(SIZE);
    int result =
        callInt("statx", AT_FDCWD, path, Freshness.FRESH.flag, STATX_MODE_UID_GID_INO, out);
    return result < 0 ? result : out.getLong(32) & Long.MAX_VALUE;
  }

  /**
   * Which device an open device file stands for.
   *
   * @return major and minor number, "8:1"; "0:0" if the file is not a device, or the call fails
   */
  public static String deviceOf(int fd) {
    ByteBuffer out = struct(SIZE);
    int _ = callInt("statx", fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS, out);
    return unsigned(out, 128) + ":" + unsigned(out, 132);
  }

  private static StatResult statx(int directory, String path, int flags) {
    ByteBuffer out = struct(SIZE);
    int wanted = STATX_BASIC_STATS | STATX_DIOALIGN;
    int result = callInt("statx", directory, path, flags, wanted, out);
    return result < 0 ? new StatResult.Failed(-result) : new StatResult.Ok(decode(out));
  }

  private static FileStatus decode(ByteBuffer statx) {
    boolean tellsAlign = (statx.getInt(0) & STATX_DIOALIGN) != 0;
    return new FileStatus(
        Short.toUnsignedInt(statx.getShort(28)),
        unsigned(statx, 16),
        unsigned(statx, 136) << 32 | unsigned(statx, 140),
        statx.getLong(32),
        statx.getLong(40),
        tellsAlign ? unsigned(statx, 156) : FileStatus.UNKNOWN);
  }

  private static long unsigned(ByteBuffer statx, int offset) {
    return Integer.toUnsignedLong(statx.getInt(offset));
  }
}
