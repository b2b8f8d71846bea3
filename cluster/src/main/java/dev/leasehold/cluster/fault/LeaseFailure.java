// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.io.Serial;

/** An operation on a lease or a store has failed. The message says why, and what to do. */
public final class LeaseFailure extends Exception {
  @Serial private static final long serialVersionUID = 1L;

  /** The kinds of failure that callers tell apart. */
  public enum Kind {
    /** Another holder has the lease. */
    BUSY,
    /** The operation is not possible with this set-up, or not at the moment. */
    UNAVAILABLE,
    /** The storage does not answer. */
    HANGS,
    /** A directory that a person has named does not exist. */
    MISSING
  }

  private final Kind kind;

  /** Creates a failure with a message for the administrator. */
  public LeaseFailure(Kind kind, String message) {
    super(message);
    this.kind = kind;
  }

  /** A failure of the kind {@link Kind#UNAVAILABLE}. */
  public static LeaseFailure unavailable(String message) {
    return new LeaseFailure(Kind.UNAVAILABLE, message);
  }

  /**
   * A fault of the engine or the storage.
   *
   * @param subject what the message begins with
   */
  public static LeaseFailure unavailable(String subject, LeaseException e) {
    return new LeaseFailure(
        e.code() == ErrorCode.AIO_TIMEOUT ? Kind.HANGS : Kind.UNAVAILABLE, describe(subject, e));
  }

  /**
   * Returns the subject, a colon, and the description of the error. A remedy is added only if the
   * error's code has one cause. For the others, the code that has found the fault gives the advice.
   */
  public static String describe(String subject, LeaseException e) {
    String remedy =
        switch (e.code()) {
          case HOSTID_BUSY -> "; give this host another host id, or stop the other host";
          case ADDLS_INVALID_HOSTID -> "; give this host a lower host id";
          case LEADER_CHECKSUM, DBLOCK_CHECKSUM -> "; check the storage, and who else writes to it";
          default -> "";
        };
    return subject + ": " + (e.detail().isEmpty() ? e.code().sentence() : e.detail()) + remedy;
  }

  /** Returns the kind of this failure. */
  public Kind kind() {
    return kind;
  }

  /** Returns the message, which is never null. */
  public String message() {
    return String.valueOf(getMessage());
  }
}
