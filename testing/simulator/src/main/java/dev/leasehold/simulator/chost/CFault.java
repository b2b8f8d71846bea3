// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.chost;

import java.io.Serial;

/**
 * An error result of the modelled sanlock daemon, which is a negative number
 * (docs/spec/algorithms.md A).
 */
public final class CFault extends Exception {

  @Serial private static final long serialVersionUID = 1L;

  static final int TIMEOUT = -202;

  private final int result;

  CFault(int result) {
    super("result " + result);
    this.result = result;
  }

  /** Returns sanlock's result code, which is negative. */
  public int result() {
    return result;
  }
}
