// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.node;

import java.io.Serial;

/** A daemon's refusal. */
public final class NodeException extends Exception {

  @Serial private static final long serialVersionUID = 1L;

  private final int code;

  /**
   * Creates a refusal.
   *
   * @param code the negative result code that sanlock's clients would see
   */
  public NodeException(int code, String message) {
    super(message);
    this.code = code;
  }

  /** The negative result code that sanlock's clients would see. */
  public int code() {
    return code;
  }
}
