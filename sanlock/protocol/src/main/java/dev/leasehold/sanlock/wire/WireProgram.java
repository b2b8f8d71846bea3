// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/**
 * The program of KILLPATH: 256 bytes (docs/spec/wire.md 4.3).
 *
 * @param path at most 127 bytes
 * @param arguments at most 127 bytes
 */
public record WireProgram(Octets path, Octets arguments) implements WirePart {
  /** Bytes of the structure. */
  public static final int SIZE = 256;

  /** The most bytes of the path, and of the arguments; a NUL follows each. */
  public static final int MAX_LENGTH = 127;

  static WireProgram read(Layout in) {
    Octets path = in.text(MAX_LENGTH);
    return new WireProgram(path, in.hole(1).text(MAX_LENGTH));
  }

  @Override
  public void write(Layout out) {
    out.octets(path, MAX_LENGTH + 1).octets(arguments, MAX_LENGTH + 1);
  }
}
