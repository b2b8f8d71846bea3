// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.TerminalCalls;
import java.util.Optional;

/**
 * The terminal of this process while a full-screen command runs: keys are read one by one, without
 * echo. Closing restores the settings, which must also be done when a signal ends the process.
 * Thread-safe.
 *
 * @param before the earlier settings; empty if standard input is not a terminal
 */
public record LiveTerminal(Optional<byte[]> before) implements AutoCloseable {
  private static final int INPUT = 0;
  private static final int OUTPUT = 1;

  /**
   * How large a terminal is.
   *
   * @param rows lines, at least 1
   * @param columns characters, at least 1
   */
  public record Size(int rows, int columns) {}

  /** The size of the terminal at standard output; empty if that is not a terminal. */
  public static Optional<Size> size() {
    return TerminalCalls.size(OUTPUT).map(found -> new Size(found[0], found[1]));
  }

  /** Switches to reading single keys, if standard input is a terminal. */
  public static LiveTerminal open() {
    Optional<byte[]> before = TerminalCalls.settings(INPUT);
    before.ifPresent(settings -> TerminalCalls.set(INPUT, TerminalCalls.keyByKey(settings)));
    return new LiveTerminal(before);
  }

  /** Whether standard input is a terminal, so that keys can be read. */
  public boolean hasKeys() {
    return before.isPresent();
  }

  /** Restores the terminal's settings. Idempotent. */
  @Override
  public void close() {
    before.ifPresent(settings -> TerminalCalls.set(INPUT, settings));
  }
}
