// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;

/** Converts the errors of the lower modules into exit codes and messages. */
public final class Faults {
  private Faults() {}

  /** Returns the failure for a file that could not be opened or created. */
  public static Failure of(StorageException e) {
    ErrorCode code = e.toLeaseException().code();
    ExitCode exit =
        switch (code) {
          case ENOSPC, EDQUOT -> ExitCode.CANNOT_CREATE;
          case EAGAIN, EBUSY, EEXIST ->
              ExitCode.IO_ERROR; // here these errors are about a file, not about a busy lease
          default -> exitCode(code);
        };
    return new Failure(exit, Printable.lines(String.valueOf(e.getMessage())), e);
  }

  /**
   * Returns the failure for a lease operation that failed.
   *
   * @param subject what the operation was about, e.g. a path; must be safe to print
   */
  public static Failure of(String subject, LeaseException e) {
    return new Failure(exitCode(e.code()), message(subject, e.code(), e.detail()), e);
  }

  /**
   * Returns a message of two lines: what is wrong, and what to do. The subject and the remedy are
   * said once, also if the detail has them already.
   */
  public static String message(String subject, ErrorCode code, String detail) {
    String what = detail.isEmpty() ? code.sentence() : Printable.lines(detail);
    String prefix = what.startsWith(subject + ": ") ? "" : subject + ": ";
    String cause = what.replace("; " + code.remedy(), "");
    return prefix + cause + "\n" + code.remedy() + " (" + code + ")";
  }

  /** Returns the exit code for an operation that ended with this error. */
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

  /** Describes a Linux error number (errno) in words. */
  public static String errno(int errno) {
    return ErrorCode.ofNumber(-errno)
        .map(code -> code.sentence() + " (" + code + ")")
        .orElse(errno == Reason.CUT_OFF_ERRNO ? Reason.CUT_OFF : "error number " + errno);
  }
}
