// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

/**
 * Names as words of a command for a shell. People copy the commands that they are advised to run,
 * and whoever can write to the storage has chosen the names of hosts and guests in them.
 */
public final class ShellWord {
  private static final String PLAIN = "[\\w./@:+-]+";

  /** No option, and no host id. */
  private static final String PLAIN_HOST = "(?!-|\\d+$)[\\w.-]+";

  private ShellWord() {}

  /** In quotes if it needs them. */
  public static String of(String text) {
    return text.matches(PLAIN) ? text : quoted(text);
  }

  /** In quotes. */
  public static String quoted(String text) {
    return "'" + text.replace("'", "'\\''") + "'";
  }

  /** A host by its name for people, or by its host id if that is no usual name of a host. */
  public static String ofHost(String name, long hostId) {
    return isHost(name) ? name : Long.toString(hostId);
  }

  /** Whether it is a usual name of a host. */
  public static boolean isHost(String name) {
    return name.matches(PLAIN_HOST);
  }
}
