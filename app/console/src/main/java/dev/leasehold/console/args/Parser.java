// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import dev.leasehold.cluster.config.Nearest;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Reads the arguments of one command by its {@link CommandSpec}. */
public final class Parser {
  private final CommandSpec spec;
  private final Map<String, List<String>> options = new LinkedHashMap<>();
  private final List<String> operands = new ArrayList<>();

  private Parser(CommandSpec spec) {
    this.spec = spec;
  }

  /**
   * Reads the arguments that follow the command's name. {@code --help} is accepted by every command
   * and ends the reading.
   *
   * @throws UsageException if they are not what the command takes
   */
  public static Arguments parse(CommandSpec spec, List<String> args) throws UsageException {
    return new Parser(spec).parse(args);
  }

  private Arguments parse(List<String> args) throws UsageException {
    Deque<String> left = new ArrayDeque<>(args);
    boolean separated = false;
    while (!left.isEmpty() && !separated) {
      String arg = left.remove();
      if (arg.equals("--help") || arg.equals("-h")) {
        return new Arguments(Map.of("help", List.of("")), List.of(), List.of());
      }
      separated = arg.equals("--");
      if (!separated && arg.length() > 1 && arg.startsWith("-")) {
        option(arg, left);
      } else if (!separated) {
        operands.add(arg);
      }
    }
    List<String> rest = List.copyOf(left);
    checkOperands(separated, rest);
    return new Arguments(options, List.copyOf(operands), rest);
  }

  /** Takes one option, and its value if that is the next argument. */
  private void option(String arg, Deque<String> left) throws UsageException {
    int equals = arg.indexOf('=');
    String dashed = equals < 0 ? arg : arg.substring(0, equals);
    Option option = find(dashed);
    String value = equals < 0 ? "" : arg.substring(equals + 1);
    if (option.value().isEmpty() && equals >= 0) {
      throw new UsageException(dashed + " takes no value");
    }
    if (option.value().isPresent() && equals < 0) {
      if (left.isEmpty() || left.element().equals("--")) {
        throw new UsageException(dashed + " needs a value: " + option.usage());
      }
      value = left.remove();
    }
    List<String> values = options.computeIfAbsent(option.name(), name -> new ArrayList<>());
    if (!values.isEmpty() && !option.repeatable()) {
      throw new UsageException(dashed + " is given more than once");
    }
    values.add(value);
  }

  private Option find(String dashed) throws UsageException {
    for (Option option : spec.options()) {
      if (dashed.equals("--" + option.name())) {
        return option;
      }
    }
    for (String flag : spec.obsolete()) {
      if (dashed.equals("--" + flag)) {
        return Option.flag(flag, "");
      }
    }
    List<String> names = spec.options().stream().map(option -> "--" + option.name()).toList();
    throw new UsageException(
        "leasehold "
            + spec.name()
            + " has no option "
            + dashed
            + Nearest.of(dashed, names).map(name -> "; did you mean " + name + "?").orElse(""));
  }

  private void checkOperands(boolean separated, List<String> rest) throws UsageException {
    List<String> wanted = spec.operands();
    if (operands.size() < wanted.stream().filter(name -> !name.startsWith("[")).count()) {
      throw new UsageException(wanted.get(operands.size()) + " is missing: " + spec.usage());
    }
    Optional<String> what = spec.rest();
    if (operands.size() > wanted.size()) {
      String surplus = operands.get(wanted.size());
      throw new UsageException(
          what.isPresent()
              ? "\"" + surplus + "\" must stand after \"--\": " + spec.usage()
              : "\"" + surplus + "\" is one argument too many: " + spec.usage());
    }
    if (what.isPresent() && rest.isEmpty()) {
      throw new UsageException("the command is missing: " + spec.usage());
    }
    if (what.isEmpty() && separated && !rest.isEmpty()) {
      throw new UsageException("\"--\" has no meaning here: " + spec.usage());
    }
  }
}
