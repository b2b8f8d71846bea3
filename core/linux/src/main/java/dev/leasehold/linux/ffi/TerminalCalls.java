// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;
import static dev.leasehold.linux.ffi.NativeFunction.struct;

import java.nio.ByteBuffer;
import java.util.OptionalInt;

/** System calls for the terminal at a file descriptor. */
public final class TerminalCalls {
  private static final int TIOCGWINSZ = 0x5413;

  private TerminalCalls() {}

  /** The number of columns; empty if this is not a terminal or its size is unknown. */
  public static OptionalInt columns(int descriptor) {
    ByteBuffer window = struct(8);
    // The size stays zero if the call fails.
    int _ = callInt("ioctl", descriptor, TIOCGWINSZ, window);
    int columns = Short.toUnsignedInt(window.getShort(2));
    return columns == 0 ? OptionalInt.empty() : OptionalInt.of(columns);
  }
}
