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
   * @param code what to exit with
   * @param message one or more lines without a newline at the end
   */
  public Failure(ExitCode code, String message) {
    super(message);
    this.code = code;
  }

  /** As the other, with what it came from, for debugging. */
  public Failure(ExitCode code, String message, Throwable cause) {
    super(message, cause);
    this.code = code;
  }

  /** The message. */
  public String words() {
    return String.valueOf(getMessage());
  }

  /** What is wrong, without what to do. */
  public String firstLine() {
    return words().lines().findFirst().orElse("");
  }

  /** What to exit with. */
  public ExitCode code() {
    return code;
  }
}
