// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import java.io.Serial;

/** The command line cannot be understood; the message says what is wrong and what is expected. */
public final class UsageException extends Failure {
  @Serial private static final long serialVersionUID = 1L;

  /**
   * Creates the exception.
   *
   * @param message what is wrong with which argument, and what is accepted
   */
  public UsageException(String message) {
    super(ExitCode.USAGE, message);
  }
}
