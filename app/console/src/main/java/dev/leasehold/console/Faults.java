// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.StorageException;

/** Which exit code belongs to which fault of the rooms below, and in what words it is told. */
public final class Faults {
  private Faults() {}

  /** A file could not be opened or made. */
  public static Failure of(StorageException e) {
    ErrorCode code = e.toLeaseException().code();
    ExitCode exit =
        switch (code) {
          case ENOSPC, EDQUOT -> ExitCode.CANNOT_CREATE;
          case EAGAIN, EBUSY, EEXIST -> ExitCode.IO_ERROR; // of a file, not of a lease
          default -> exitCode(code);
        };
    return new Failure(exit, Printable.lines(String.valueOf(e.getMessage())), e);
  }

  /**
   * A lease operation failed.
   *
   * @param subject what it was about, e.g. a path; safe to show
   */
  public static Failure of(String subject, LeaseException e) {
    return new Failure(exitCode(e.code()), words(subject, e.code(), e.detail()), e);
  }

  /** One sentence with what is wrong and one with what to do. */
  public static String words(String subject, ErrorCode code, String detail) {
    String what = detail.isEmpty() ? code.sentence() : Printable.lines(detail);
    return subject + ": " + what + "\n" + code.remedy() + " (" + code + ")";
  }

  /** What to exit with when an operation ended with this code. */
  public static ExitCode exitCode(ErrorCode code) {
    if (code.isInUse()) {
      return ExitCode.LEASE_BUSY;
    }
    return switch (code) {
      case LEADER_MAGIC,
          LEADER_VERSION,
          LEADER_SECTORSIZE,
          LEADER_LOCKSPACE,
          LEADER_RESOURCE,
          LEADER_CHECKSUM,
          LEADER_DIFF,
          DBLOCK_CHECKSUM,
          ADDLS_SIZES,
          EMSGSIZE ->
          ExitCode.BAD_DATA;
      case HOSTID_BUSY, RENEW_OWNER, RENEW_DIFF, ERROR -> ExitCode.JOIN_FAILED;
      case LEADER_NUMHOSTS, ADDLS_INVALID_HOSTID, WD_ERROR, EINVAL, EOPNOTSUPP ->
          ExitCode.BAD_CONFIGURATION;
      case EACCES, EROFS, EPERM -> ExitCode.NO_PERMISSION;
      case ENOENT, ENODEV, ENOTDIR, EISDIR, ENAMETOOLONG, ELOOP -> ExitCode.NO_INPUT;
      default -> ExitCode.IO_ERROR;
    };
  }

  /** An error number of Linux in words. */
  public static String errno(int errno) {
    return ErrorCode.ofNumber(-errno)
        .map(code -> code.sentence() + " (" + code + ")")
        .orElse("error number " + errno);
  }
}
