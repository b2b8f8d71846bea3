// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import java.io.Serial;

/**
 * Under the configured {@code lease_identity}, hosts could derive different lease names for one
 * disk. The message says why, and what to do.
 */
public final class UnsafeIdentityException extends Exception {
  @Serial private static final long serialVersionUID = 1L;

  /** Creates the exception with a message for the administrator. */
  public UnsafeIdentityException(String message) {
    super(message);
  }
}
