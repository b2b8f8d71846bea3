// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/** A text does not have the expected format. As in sanlock, only the error number is ever shown. */
public final class TextFormatException extends Exception {
  private static final long serialVersionUID = 1L;

  private final int code;

  TextFormatException(int code) {
    super("text fault " + code);
    this.code = code;
  }

  /** What libsanlock returns for this fault: -1, -2 or -6. */
  public int code() {
    return code;
  }
}
