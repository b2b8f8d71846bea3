// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.IOException;

/** Sends signals through the shell, because a bare Debian has no program {@code kill}. */
public final class Kill {
  private Kill() {}

  /**
   * Sends a signal, and returns whether a process has got it.
   *
   * @param name the signal without its prefix, such as {@code STOP}
   * @param pid a process, or a process group if it is negative
   */
  public static boolean send(String name, long pid) throws IOException {
    Process kill = new ProcessBuilder("sh", "-c", "kill -s %s -- %d".formatted(name, pid)).start();
    return kill.onExit().join().exitValue() == 0;
  }
}
