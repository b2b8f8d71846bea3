// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * A command that a person has run, as the {@link StatusSocket} carries it to the daemon's events.
 * Its texts must have no control characters.
 *
 * @param typed the command line
 * @param guests the guests that the command line names
 * @param exitCode empty when the command begins; present when it has failed
 */
public record UserCommand(String user, String typed, List<String> guests, OptionalInt exitCode) {
  private static final String REQUEST = "command";
  private static final String SEPARATOR = "\0";

  /** Returns the sentence for the history. */
  public String message() {
    return exitCode.isEmpty()
        ? "user %s ran: %s".formatted(user, typed)
        : "a command of user %s failed with exit code %d: %s"
            .formatted(user, exitCode.getAsInt(), typed);
  }

  /** Returns the line that the command sends. */
  public String line() {
    String code = exitCode.isEmpty() ? "" : Integer.toString(exitCode.getAsInt());
    return String.join(SEPARATOR, REQUEST, user, typed, String.join("\t", guests), code, "\n");
  }

  /** Parses a {@link #line}; empty if the text is no such line, or is incomplete. */
  public static Optional<UserCommand> parse(String line) {
    String[] fields = line.split(SEPARATOR, -1);
    if (fields.length != 6
        || !fields[0].equals(REQUEST)
        || !fields[4].matches("[0-9]{0,3}")
        || !fields[5].equals("\n")) {
      return Optional.empty();
    }
    List<String> guests = fields[3].isEmpty() ? List.of() : List.of(fields[3].split("\t", -1));
    OptionalInt exitCode =
        fields[4].isEmpty() ? OptionalInt.empty() : OptionalInt.of(Integer.parseInt(fields[4]));
    return Optional.of(new UserCommand(fields[1], fields[2], guests, exitCode));
  }
}
