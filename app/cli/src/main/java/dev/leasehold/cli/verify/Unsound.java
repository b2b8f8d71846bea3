// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

/** The storage did something that leases cannot live with. */
final class Unsound extends Exception {
  private static final long serialVersionUID = 1L;

  private final Check check;

  /**
   * @param check what does not hold
   * @param message what was seen
   */
  Unsound(Check check, String message) {
    super(message);
    this.check = check;
  }

  Check check() {
    return check;
  }
}
