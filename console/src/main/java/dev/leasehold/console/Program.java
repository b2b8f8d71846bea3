// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.linux.Readiness;
import dev.leasehold.storage.Reason;

/**
 * What every entry point does: it runs a command, prints what went wrong, and exits with the right
 * code.
 */
public final class Program {
  private Program() {}

  /** The work of a program. */
  @FunctionalInterface
  public interface Body {
    /** Does the work, and returns the exit code. */
    int run() throws Failure;
  }

  /** Runs the body and ends the process with its exit code. */
  public static void main(Terminal terminal, Body body) {
    int code = ExitCode.INTERNAL.number();
    try {
      code = exitCode(terminal, body);
      terminal.flush();
      Readiness.endBeforeHalt();
    } finally {
      // Use halt and not exit, because a signal may have started the JVM's shutdown already, and
      // then exit would hang.
      Runtime.getRuntime().halt(code);
    }
  }

  /** Runs the body and returns its exit code. An exception is printed and becomes an exit code. */
  public static int exitCode(Terminal terminal, Body body) {
    try {
      return body.run();
    } catch (Failure e) {
      terminal.printError(e.message());
      debug(e);
      return e.code().number();
    } catch (RuntimeException | Error e) {
      terminal.printError(
          Reason.of(e)
              + "\n"
              + "This is a bug in Leasehold. Please report it with the output of the same command"
              + " under LEASEHOLD_DEBUG=1.");
      debug(e);
      return ExitCode.INTERNAL.number();
    }
  }

  /** Prints the stack trace if LEASEHOLD_DEBUG is set. */
  static void debug(Throwable e) {
    if (System.getenv("LEASEHOLD_DEBUG") != null) {
      e.printStackTrace();
    }
  }
}
