// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireMessage;
import java.util.Optional;

/** The daemon answered a request with an error code. */
public final class SanlockException extends Exception {
  private static final long serialVersionUID = 1L;

  private final int number;

  SanlockException(WireCommand command, int number) {
    super(message(command, number));
    this.number = number;
  }

  /** Returns the reply, or throws if its result is an error. */
  static WireMessage check(WireCommand command, WireMessage reply) throws SanlockException {
    if (reply.result() < 0) {
      throw new SanlockException(command, reply.result());
    }
    return reply;
  }

  private static String message(WireCommand command, int number) {
    String sentence =
        ErrorCode.ofNumber(number)
            .map(code -> code.sentence() + " " + code.remedy() + " (" + code + ", " + number + ")")
            .orElse("Result " + number + ".");
    return "sanlock " + command + ": " + sentence;
  }

  /**
   * Returns the result code, which is a negated errno, or one of sanlock's own codes below -200.
   */
  public int number() {
    return number;
  }

  /** The result as one of the known codes. */
  public Optional<ErrorCode> code() {
    return ErrorCode.ofNumber(number);
  }

  /** Whether the result is this code. */
  public boolean is(ErrorCode code) {
    return number == code.number();
  }
}
