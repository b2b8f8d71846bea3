// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.util.stream.Stream;

/**
 * Quotes names for use in shell commands. Administrators copy the commands that our messages
 * suggest, and anyone who can write to the storage can choose the names of hosts and guests in
 * those commands.
 */
public final class ShellWord {
  private static final String PLAIN = "[\\w./@:+-]+";

  /** A host name that cannot be mistaken for an option or a host id. */
  private static final String PLAIN_HOST = "(?!-|\\d+$)[\\w.-]+";

  private ShellWord() {}

  /** The text as one shell word, quoted only if necessary. */
  public static String of(String text) {
    return text.matches(PLAIN) ? text : quoted(text);
  }

  /** The text as one shell word, always in single quotes. */
  public static String quoted(String text) {
    return "'" + text.replace("'", "'\\''") + "'";
  }

  /**
   * A shell word for a host: its name, or its host id if the name has unusual characters or does
   * not belong to exactly one host id. A host may leave a host id behind at each power cut.
   *
   * @param names the host name of each host id that is in use
   */
  public static String ofHost(String name, long hostId, Stream<String> names) {
    boolean isUnique = names.filter(name::equalsIgnoreCase).count() == 1;
    return isUnique && isHost(name) ? name : Long.toString(hostId);
  }

  /** Whether the name is a plain host name, which needs no quoting. */
  public static boolean isHost(String name) {
    return name.matches(PLAIN_HOST);
  }
}
