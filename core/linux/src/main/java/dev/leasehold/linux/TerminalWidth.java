// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.TerminalCalls;
import java.util.OptionalInt;

/** The width of this process's terminal, at which messages are wrapped. */
public final class TerminalWidth {
  private static final int OUTPUT = 1;

  private TerminalWidth() {}

  /** The number of columns at standard output; empty if that is not a terminal. */
  public static OptionalInt ofOutput() {
    return TerminalCalls.columns(OUTPUT);
  }
}
