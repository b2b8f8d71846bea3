// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import java.io.ByteArrayOutputStream;
import java.io.IOException;

/**
 * Finds out whether a daemon has a command before it is sent. Sanlock's daemon never answers a
 * command that it does not have, and takes the body for further commands (docs/spec/wire.md 1.5);
 * commands 35 to 40 and 41 to 44 are not in all of its versions. Our own daemon has all of them.
 */
public final class CommandProbe {
  /** What is asked for to find out. */
  public static final int NO_COMMAND = 0;

  private CommandProbe() {}

  /** Whether the question is to be asked before this command. */
  public static boolean isNeeded(WireCommand command) {
    return command.number() > WireCommand.RENEWAL.number();
  }

  /**
   * What is sent first, on a connection of its own: a command that does not exist, without a body,
   * and one that every daemon answers. Who answers the first one answers everything.
   */
  public static byte[] question() {
    ByteArrayOutputStream both = new ByteArrayOutputStream();
    both.writeBytes(Header.of(NO_COMMAND).encode());
    both.writeBytes(Header.request(WireCommand.VERSION, 0, 0, 0, 0).encode());
    return both.toByteArray();
  }

  /**
   * Reads the answer.
   *
   * @throws IOException of the source, or if what comes is no answer
   */
  public static boolean hasCommand(WireCommand command, ByteSource source) throws IOException {
    Header first = Header.read(source);
    if (first.command() == NO_COMMAND) {
      return true;
    }
    boolean isFive = first.data2() >>> 24 >= 5;
    boolean isIndex = command.number() <= WireCommand.REBUILD_RINDEX.number();
    return isFive != isIndex;
  }
}
