// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import java.io.Serial;

/**
 * A command cannot do what it was asked to. The message is for people: it names the file, host,
 * guest or option concerned, what is wrong and what to do next.
 */
public class Failure extends Exception {
  @Serial private static final long serialVersionUID = 1L;

  private final ExitCode code;

  /**
   * Creates a failure.
   *
   * @param code the exit code
   * @param message one or more lines without a newline at the end
   */
  public Failure(ExitCode code, String message) {
    super(message);
    this.code = code;
  }

  /** Creates a failure with its cause, which is shown only for debugging. */
  public Failure(ExitCode code, String message, Throwable cause) {
    super(message, cause);
    this.code = code;
  }

  /** Returns the message, which is never null. */
  public String message() {
    return String.valueOf(getMessage());
  }

  /** Returns the first line of the message, which says what is wrong but not what to do. */
  public String firstLine() {
    return message().lines().findFirst().orElse("");
  }

  /** Returns the exit code. */
  public ExitCode code() {
    return code;
  }
}
