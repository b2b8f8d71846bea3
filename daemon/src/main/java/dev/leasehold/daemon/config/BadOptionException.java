// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

/** A value that cannot be used; the message says which, where, and what is expected. */
public final class BadOptionException extends Exception {
  private static final long serialVersionUID = 1L;

  /**
   * Creates the exception.
   *
   * @param message the message for an administrator
   */
  public BadOptionException(String message) {
    super(message);
  }

  /** Returns the message, which is never null. */
  public String message() {
    return String.valueOf(getMessage());
  }
}
