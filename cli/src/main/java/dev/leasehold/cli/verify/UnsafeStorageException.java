// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

/** The storage has violated a property that leases rely on. */
final class UnsafeStorageException extends Exception {
  private static final long serialVersionUID = 1L;

  private final Check check;

  /**
   * @param check the property that does not hold
   * @param message what was observed
   */
  UnsafeStorageException(Check check, String message) {
    super(message);
    this.check = check;
  }

  Check check() {
    return check;
  }
}
