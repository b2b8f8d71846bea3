// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.console.Printable;
import java.io.PrintStream;

/**
 * The output stream of the actions. Names and paths come from disks and from other users, so
 * characters that could move the cursor of a terminal or fake another line are printed as escapes.
 */
final class SafeOutput extends PrintStream {
  SafeOutput(PrintStream out) {
    super(out, false, out.charset());
  }

  @Override
  public void print(String text) {
    super.print(Printable.lines(text));
  }

  /** Prints one line, with any line breaks in it escaped. */
  @Override
  public void println(String line) {
    super.println(Printable.line(line));
  }

  @Override
  public void println(Object line) {
    println(String.valueOf(line));
  }

  /** Prints the result code of an action, and returns it. */
  int done(String what, int result) {
    println(what + " done " + result);
    return result;
  }
}
