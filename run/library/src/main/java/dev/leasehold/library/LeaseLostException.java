// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.library;

import java.io.Serial;

/**
 * A lease is no longer held, so the work that it protects must stop. The message says why. {@link
 * HeldLease} describes what follows a loss.
 */
public final class LeaseLostException extends LeaseholdException {
  @Serial private static final long serialVersionUID = 1L;

  LeaseLostException(String message) {
    super(message);
  }
}
