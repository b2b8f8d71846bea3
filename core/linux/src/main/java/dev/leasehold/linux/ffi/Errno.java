// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.Map;

/** The error numbers of Linux that the adapters handle, with their names. */
public final class Errno {

  public static final int EPERM = 1;
  public static final int ENOENT = 2;
  public static final int ESRCH = 3;
  public static final int EINTR = 4;
  public static final int EIO = 5;
  public static final int EBADF = 9;
  public static final int EAGAIN = 11;
  public static final int ENOMEM = 12;
  public static final int EACCES = 13;
  public static final int EEXIST = 17;
  public static final int ENOTDIR = 20;
  public static final int EISDIR = 21;
  public static final int EINVAL = 22;
  public static final int ENFILE = 23;
  public static final int EMFILE = 24;
  public static final int ENOTTY = 25;
  public static final int EFBIG = 27;
  public static final int ENOSPC = 28;
  public static final int EROFS = 30;
  public static final int ENAMETOOLONG = 36;
  public static final int ENOSYS = 38;
  public static final int ELOOP = 40;
  public static final int EILSEQ = 84;
  public static final int ENOPROTOOPT = 92;
  public static final int EOPNOTSUPP = 95;
  public static final int ETIMEDOUT = 110;
  public static final int ECONNREFUSED = 111;
  public static final int ESTALE = 116;
  public static final int EDQUOT = 122;

  private static final Map<Integer, String> NAMES =
      Map.ofEntries(
          Map.entry(EPERM, "EPERM, not permitted"),
          Map.entry(ENOENT, "ENOENT, no such file or directory"),
          Map.entry(ESRCH, "ESRCH, no such process"),
          Map.entry(EINTR, "EINTR, interrupted"),
          Map.entry(EIO, "EIO, input/output error"),
          Map.entry(6, "ENXIO, no such device"),
          Map.entry(EBADF, "EBADF, bad file descriptor"),
          Map.entry(EAGAIN, "EAGAIN, try again"),
          Map.entry(ENOMEM, "ENOMEM, out of memory"),
          Map.entry(EACCES, "EACCES, permission denied"),
          Map.entry(16, "EBUSY, busy"),
          Map.entry(EEXIST, "EEXIST, exists already"),
          Map.entry(19, "ENODEV, no such device"),
          Map.entry(ENOTDIR, "ENOTDIR, not a directory"),
          Map.entry(EISDIR, "EISDIR, is a directory"),
          Map.entry(EINVAL, "EINVAL, invalid argument"),
          Map.entry(ENFILE, "ENFILE, too many open files in the system"),
          Map.entry(EMFILE, "EMFILE, too many open files"),
          Map.entry(26, "ETXTBSY, text file busy"),
          Map.entry(EFBIG, "EFBIG, file too large"),
          Map.entry(ENOSPC, "ENOSPC, no space left"),
          Map.entry(EROFS, "EROFS, read-only file system"),
          Map.entry(31, "EMLINK, too many links"),
          Map.entry(ENAMETOOLONG, "ENAMETOOLONG, file name too long"),
          Map.entry(ENOSYS, "ENOSYS, not implemented"),
          Map.entry(ELOOP, "ELOOP, too many symbolic links"),
          Map.entry(EILSEQ, "EILSEQ, invalid character"),
          Map.entry(90, "EMSGSIZE, short transfer"),
          Map.entry(EOPNOTSUPP, "EOPNOTSUPP, not supported"),
          Map.entry(107, "ENOTCONN, not connected"),
          Map.entry(ETIMEDOUT, "ETIMEDOUT, timed out"),
          Map.entry(ESTALE, "ESTALE, stale file handle"),
          Map.entry(EDQUOT, "EDQUOT, disk quota exceeded"),
          Map.entry(Reason.CUT_OFF_ERRNO, Reason.CUT_OFF));

  private Errno() {}

  /**
   * Name and meaning for messages, e.g. "EIO, input/output error".
   *
   * @param errno positive
   */
  public static String describe(int errno) {
    return NAMES.getOrDefault(errno, "errno " + errno);
  }

  /**
   * Returns the result of a system call, or throws if it is a negative errno.
   *
   * @param otherwise the start of the exception's message
   */
  public static int check(int result, String otherwise) throws IOException {
    if (result < 0) {
      throw new IOException(otherwise + ": " + describe(-result));
    }
    return result;
  }
}
