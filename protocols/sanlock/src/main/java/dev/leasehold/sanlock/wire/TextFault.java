// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/** A text that is none of what it should be. Only its number is ever shown, as by the original. */
public final class TextFault extends Exception {
  private static final long serialVersionUID = 1L;

  private final int code;

  TextFault(int code) {
    super("text fault " + code);
    this.code = code;
  }

  /** What libsanlock returns for it: -1, -2 or -6. */
  public int code() {
    return code;
  }
}
