// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import java.io.Serial;

/** A guest did not get what it wanted; the message says why and, where it can be, what to do. */
public final class LeaseFailure extends Exception {
  @Serial private static final long serialVersionUID = 1L;

  /** What to make of it. */
  public enum Kind {
    /** Somebody else has it. */
    BUSY,
    /** It cannot be had as things are set up, or not at the moment. */
    UNAVAILABLE,
    /** The same, because storage does not answer. */
    HANGS,
    /** The same, because the file is of another lockspace: the lease may have moved. */
    ELSEWHERE
  }

  private final Kind kind;

  LeaseFailure(Kind kind, String message) {
    super(message);
    this.kind = kind;
  }

  /** One that is not about who else has it. */
  public static LeaseFailure unavailable(String message) {
    return new LeaseFailure(Kind.UNAVAILABLE, message);
  }

  /** What to make of it. */
  public Kind kind() {
    return kind;
  }

  /** The message. */
  public String words() {
    return String.valueOf(getMessage());
  }
}
