// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;
import static dev.leasehold.linux.ffi.NativeFunction.struct;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Optional;

/** System calls for the terminal at a file descriptor. */
public final class TerminalCalls {

  /** The C library's struct termios, the same on x86_64 and aarch64. */
  private static final int TERMIOS = 60;

  private static final int LFLAG = 12;
  private static final int CONTROL_CHARACTERS = 17;
  private static final int VTIME = 5;
  private static final int VMIN = 6;
  private static final int ISIG = 1;
  private static final int ICANON = 2;
  private static final int ECHO = 8;
  private static final int TCSADRAIN = 1;
  private static final int TIOCGWINSZ = 0x5413;

  private TerminalCalls() {}

  /**
   * The settings of the terminal, to be given back to {@link #set}; empty if the descriptor is not
   * a terminal.
   */
  public static Optional<byte[]> settings(int descriptor) {
    byte[] termios = new byte[TERMIOS];
    return callInt("tcgetattr", descriptor, termios) < 0 ? Optional.empty() : Optional.of(termios);
  }

  /** Changes the terminal's settings; returns the negative errno if that fails. */
  public static int set(int descriptor, byte[] settings) {
    return callInt("tcsetattr", descriptor, TCSADRAIN, settings);
  }

  /**
   * Returns a copy of the settings in which each key is read at once, has no echo, and sends no
   * signal.
   */
  public static byte[] keyByKey(byte[] settings) {
    byte[] changed = settings.clone();
    ByteBuffer termios = ByteBuffer.wrap(changed).order(ByteOrder.nativeOrder());
    termios.putInt(LFLAG, termios.getInt(LFLAG) & ~(ISIG | ICANON | ECHO));
    termios.put(CONTROL_CHARACTERS + VMIN, (byte) 1);
    termios.put(CONTROL_CHARACTERS + VTIME, (byte) 0);
    return changed;
  }

  /**
   * The rows and columns, both at least 1; empty if this is not a terminal or its size is unknown.
   */
  public static Optional<int[]> size(int descriptor) {
    ByteBuffer window = struct(8);
    // The size stays zero if the call fails.
    int _ = callInt("ioctl", descriptor, TIOCGWINSZ, window);
    int rows = Short.toUnsignedInt(window.getShort(0));
    int columns = Short.toUnsignedInt(window.getShort(2));
    return rows == 0 || columns == 0 ? Optional.empty() : Optional.of(new int[] {rows, columns});
  }
}
