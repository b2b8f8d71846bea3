// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fault;

import dev.leasehold.ondisk.ShellWord;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What an administrator can do about a problem. Only {@link #command} may be offered for copying,
 * because any other text may quote a name that the share's writer has chosen. Immutable.
 *
 * @param advice what to do, in words for people; may be empty
 * @param precondition what must be true before the command is run, as a clause that follows "if"
 * @param command a line for the shell, whose operands are quoted
 */
public record Remedy(String advice, Optional<String> precondition, Optional<String> command) {
  /** The remedy that says nothing. */
  public static final Remedy NONE = of("");

  /** Returns advice without a command. */
  public static Remedy of(String advice) {
    return new Remedy(advice, Optional.empty(), Optional.empty());
  }

  /**
   * Returns this remedy with a command, which follows any command that it has.
   *
   * @param call the program with its options, which is not quoted and so must be a constant
   */
  public Remedy run(String call, String... operands) {
    String line =
        Stream.concat(Stream.of(call), Stream.of(operands).map(ShellWord::of))
            .collect(Collectors.joining(" "));
    return new Remedy(
        advice, precondition, Optional.of(command.map(it -> it + "; " + line).orElse(line)));
  }

  /** Returns this remedy with a precondition of its command. */
  public Remedy onlyIf(String clause) {
    return new Remedy(advice, Optional.of(clause), command);
  }

  /** Returns this remedy for a reader on another host than the one on which it is to be applied. */
  public Remedy on(String host) {
    return advice.contains(" on " + host)
        ? this
        : new Remedy("on " + host + ": " + advice, precondition, command);
  }

  /** Returns the advice, the precondition and the command as the end of a sentence. */
  public String text() {
    String lead = advice;
    if (precondition.isPresent()) {
      lead += (advice.isEmpty() ? "if " : "; if ") + precondition.get();
    }
    return lead + command.map(": "::concat).orElse("");
  }
}
