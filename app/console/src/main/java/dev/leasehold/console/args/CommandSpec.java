// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The name of a command and the arguments that it takes.
 *
 * @param name the name as the user types it
 * @param summary one line for the list of commands, without a full stop
 * @param description paragraphs for its help
 * @param options all options except {@code --help}, which every command has
 * @param operands names of the operands, e.g. {@code DISK}; an operand in brackets may be left out
 * @param rest what follows {@code --}, e.g. {@code COMMAND [ARG...]}; empty if nothing may follow
 * @param examples command lines with the sentence that says what they do
 * @param obsolete the names of former flags, which are accepted from old scripts but left out of
 *     the help
 */
public record CommandSpec(
    String name,
    String summary,
    List<String> description,
    List<Option> options,
    List<String> operands,
    Optional<String> rest,
    List<Example> examples,
    List<String> obsolete) {

  /** A command line that works as it is, and what it does. */
  public record Example(String line, String meaning) {}

  /** Returns the specification of a command without options or operands. */
  public static CommandSpec of(String name, String summary) {
    return new CommandSpec(
        name, summary, List.of(), List.of(), List.of(), Optional.empty(), List.of(), List.of());
  }

  /** Returns a copy with these paragraphs for the help. */
  public CommandSpec described(String... paragraphs) {
    return new CommandSpec(
        name, summary, List.of(paragraphs), options, operands, rest, examples, obsolete);
  }

  /** Returns a copy with these options. */
  public CommandSpec with(Option... all) {
    return new CommandSpec(
        name, summary, description, List.of(all), operands, rest, examples, obsolete);
  }

  /** Returns a copy that still accepts these former flags. */
  public CommandSpec stillAccepting(String... flags) {
    return new CommandSpec(
        name, summary, description, options, operands, rest, examples, List.of(flags));
  }

  /** Returns a copy with these operands. */
  public CommandSpec taking(String... names) {
    return new CommandSpec(
        name, summary, description, options, List.of(names), rest, examples, obsolete);
  }

  /** Returns a copy that takes arguments after {@code --}, which the help calls {@code what}. */
  public CommandSpec followedBy(String what) {
    return new CommandSpec(
        name, summary, description, options, operands, Optional.of(what), examples, obsolete);
  }

  /** Returns a copy with one more example. */
  public CommandSpec example(String line, String meaning) {
    List<Example> more = new ArrayList<>(examples);
    more.add(new Example(line, meaning));
    return new CommandSpec(
        name, summary, description, options, operands, rest, List.copyOf(more), obsolete);
  }

  /** Returns the usage line, with which the help begins. */
  public String usage() {
    StringBuilder line = new StringBuilder("leasehold ").append(name);
    if (!options.isEmpty()) {
      line.append(" [OPTION]...");
    }
    for (String operand : operands) {
      line.append(' ').append(operand);
    }
    rest.ifPresent(what -> line.append(" -- ").append(what));
    return line.toString();
  }
}
