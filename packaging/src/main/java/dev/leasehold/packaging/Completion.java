// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import dev.leasehold.console.args.CommandSpec;
import dev.leasehold.console.args.Option;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Generates the completion scripts for bash and zsh from the commands' specifications. They start a
 * process only for the names of guests and hosts.
 *
 * @param specs the commands
 * @param scripts the directory with the templates of the scripts
 */
public record Completion(List<CommandSpec> specs, Path scripts) {
  private static final Pattern NO_WORD = Pattern.compile("[^|]*[^a-z|-][^|]*");

  /**
   * How a value is completed.
   *
   * @param bash the arguments of {@code _leasehold_offer}
   * @param zsh an action
   */
  private record Values(String bash, String zsh) {}

  private static Values values(String name) {
    if (name.contains("DIR")) {
      return new Values("-d", "_files -/");
    }
    if (name.matches("\\[?(GUEST|HOST)]?")) {
      String kind = name.contains("GUEST") ? "guests" : "hosts";
      return new Values(kind, "_leasehold_" + kind);
    }
    if (name.equals("DISK|GUEST")) {
      return new Values("guests -f", "_leasehold_guests_or_files");
    }
    if (name.matches("\\[?(PATH|FILE|DISK).*")) {
      return new Values("-f", "_files");
    }
    String words = NO_WORD.matcher(name).replaceAll("").replace('|', ' ').strip();
    return new Values("-W '" + words + "'", words.isEmpty() ? " " : "(" + words + ")");
  }

  private static Values operand(CommandSpec spec) {
    return values(spec.operands().isEmpty() ? "" : spec.operands().getFirst());
  }

  private String all(Function<CommandSpec, String> part) {
    return specs.stream().map(part).collect(Collectors.joining());
  }

  /** Returns the completion script for bash. */
  public String bash() throws IOException {
    return Files.readString(scripts.resolve("bash"))
        .replace("@NAMES@", all(spec -> spec.name() + " ").strip())
        .replace("    # @COMMANDS@\n", all(Completion::bash));
  }

  private static String bash(CommandSpec spec) {
    StringBuilder values = new StringBuilder();
    StringBuilder names = new StringBuilder();
    for (Option option : spec.options()) {
      names.append("--").append(option.name()).append(' ');
      if (option.value().isPresent()) {
        String offer = values(option.value().get()).bash();
        values.append(
            "    '%s --%s') _leasehold_offer %s ;;\n".formatted(spec.name(), option.name(), offer));
      }
    }
    names.append(spec.rest().isPresent() ? "--help --" : "--help");
    return values
        + "    '%s '*) _leasehold_option_or '%s' %s ;;\n"
            .formatted(spec.name(), names, operand(spec).bash());
  }

  /** Returns the completion script for zsh. */
  public String zsh() throws IOException {
    return Files.readString(scripts.resolve("zsh"))
        .replace(
            "@NAMES@", all(spec -> "    '%s:%s'\n".formatted(spec.name(), quoted(spec.summary()))))
        .replace("@COMMANDS@", all(Completion::zsh));
  }

  private static String zsh(CommandSpec spec) {
    StringBuilder arguments = new StringBuilder();
    for (Option option : spec.options()) {
      String times = option.repeatable() ? "*" : "";
      String help = quoted(option.help().replaceFirst("(?s)\\. .*", "."));
      String value =
          option.value().map(name -> ":" + quoted(name) + ":" + values(name).zsh()).orElse("");
      arguments.append("        '%s--%s[%s]%s' \\\n".formatted(times, option.name(), help, value));
    }
    if (!spec.operands().isEmpty()) {
      String operand = quoted(spec.operands().getFirst());
      arguments.append("        '1:%s:%s' \\\n".formatted(operand, operand(spec).zsh()));
    }
    if (spec.rest().isPresent()) {
      arguments.append("        '*::command:_normal' \\\n");
    }
    return """
        %s)
          _arguments -S \\
    %s        '--help[Show a help text.]'
          ;;
    """
        .formatted(spec.name(), arguments);
  }

  private static String quoted(String words) {
    return words.replaceAll("[\\\\\\[\\]:]", "\\\\$0").replace("'", "’");
  }
}
