// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.args;

import java.util.ArrayList;
import java.util.List;
import java.util.SequencedMap;

/** Help texts made from {@link CommandSpec}s, at most 80 columns wide. */
public final class Help {
  private static final int WIDTH = 80;
  private static final int OPTION_INDENT = 6;

  private Help() {}

  /** The help of one command. */
  public static String of(CommandSpec spec) {
    StringBuilder text = new StringBuilder("usage: ").append(spec.usage()).append("\n");
    for (String paragraph : spec.description()) {
      text.append('\n');
      wrap(text, paragraph, 0);
    }
    text.append("\nOptions:\n");
    List<Option> options = new ArrayList<>(spec.options());
    options.add(Option.flag("help", "Show this text."));
    for (Option option : options) {
      text.append("  ").append(option.usage()).append('\n');
      wrap(text, option.help(), OPTION_INDENT);
    }
    if (!spec.examples().isEmpty()) {
      text.append("\nExamples:\n");
    }
    for (CommandSpec.Example example : spec.examples()) {
      text.append("  ").append(example.line()).append('\n');
      wrap(text, example.meaning(), OPTION_INDENT);
    }
    return text.toString();
  }

  /** Returns the list of all commands, each group under its heading. */
  public static String overview(String purpose, SequencedMap<String, List<CommandSpec>> groups) {
    StringBuilder text = new StringBuilder("usage: leasehold COMMAND [ARG]...\n\n");
    wrap(text, purpose, 0);
    int widest =
        groups.values().stream()
            .flatMap(List::stream)
            .mapToInt(spec -> spec.name().length())
            .max()
            .orElse(0);
    groups.forEach(
        (heading, specs) -> {
          text.append('\n').append(heading).append(":\n");
          for (CommandSpec spec : specs) {
            text.append("  ").append(spec.name());
            text.repeat(' ', widest - spec.name().length() + 2).append(spec.summary()).append('\n');
          }
        });
    text.append("\n\"leasehold help COMMAND\" shows the options of a command with examples.\n");
    text.append("\"leasehold --version\" shows the version.\n");
    return text.toString();
  }

  private static void wrap(StringBuilder text, String paragraph, int indent) {
    String margin = " ".repeat(indent);
    text.append(broken(margin + paragraph, WIDTH, margin)).append('\n');
  }

  /**
   * Breaks a line between words.
   *
   * @param margin what each further line begins with
   */
  public static String broken(String line, int width, String margin) {
    int cut = line.length() <= width ? 0 : line.lastIndexOf(' ', width);
    return cut <= margin.length()
        ? line
        : line.substring(0, cut).stripTrailing()
            + "\n"
            + broken(margin + line.substring(cut).strip(), width, margin);
  }
}
