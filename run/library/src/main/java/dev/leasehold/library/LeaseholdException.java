// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.library;

import java.io.IOException;
import java.io.Serial;

/**
 * A lease directory cannot be used, or a lease cannot be acquired or kept. The message is written
 * for people, and names the directory, file or host concerned.
 */
public sealed class LeaseholdException extends IOException
    permits LeaseBusyException, LeaseLostException {
  @Serial private static final long serialVersionUID = 1L;

  LeaseholdException(String message) {
    super(message);
  }

  LeaseholdException(String message, Throwable cause) {
    super(message, cause);
  }
}
