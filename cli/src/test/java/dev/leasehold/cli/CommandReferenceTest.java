// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.Help.Ansi;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/** Generates the reference of commands from picocli's model, and checks the committed page. */
class CommandReferenceTest {
  private static final Path DOCUMENT =
      Path.of(System.getProperty("leasehold.root"), "docs/reference/commands.md");

  private static final String REGENERATE =
      "./mvnw test -pl cli -am -Dtest=CommandReferenceTest"
          + " -Dsurefire.failIfNoSpecifiedTests=false -Dleasehold.regenerate=true";

  private static final String INTRODUCTION =
      """
      # The commands

      <!-- CommandReferenceTest generates this page from the help. Do not edit it. -->

      `leasehold help COMMAND` shows the same text with examples. [cli.md](cli.md) has the exit
      codes, the JSON, and what to know before you rely on a command.
      """;

  /** The first command with each option, so that a shared option is explained only once. */
  private final Map<String, String> explainedAt = new HashMap<>();

  @Test
  void thePageSaysWhatTheHelpSays() throws IOException {
    StringBuilder page = new StringBuilder(INTRODUCTION);
    CommandLine root = Main.model().setColorScheme(Help.defaultColorScheme(Ansi.OFF));
    root.getSubcommands().values().forEach(command -> page.append(section(command)));
    if (Boolean.getBoolean("leasehold.regenerate")) {
      Files.writeString(DOCUMENT, page);
    }
    assertThat(Files.readString(DOCUMENT))
        .as("%s is stale; regenerate it with: %s", DOCUMENT, REGENERATE)
        .isEqualTo(page.toString());
  }

  private String section(CommandLine command) {
    CommandSpec spec = command.getCommandSpec();
    StringBuilder text = new StringBuilder("\n## `" + spec.name() + "`\n\n");
    String synopsis = command.getHelp().synopsis(0).strip().replaceFirst("^leasehold ", "");
    text.append("`" + synopsis + "`\n\n");
    text.append(markdown(spec.usageMessage().description())).append("\n\n");
    for (OptionSpec option : spec.options()) {
      if (!option.hidden() && !option.usageHelp()) {
        String value = option.arity().max() == 0 ? "" : "=" + option.paramLabel();
        text.append("* `" + String.join(", ", option.names()) + value + "`: ");
        String meaning = markdown(option.description());
        String first = explainedAt.putIfAbsent(option.longestName() + meaning, spec.name());
        text.append(first == null ? meaning : "See [`%s`](#%s).".formatted(first, first));
        text.append('\n');
      }
    }
    return text.toString().stripTrailing() + "\n";
  }

  /** Escapes what Markdown would take for markup, and turns the paths of documents into links. */
  private static String markdown(String[] help) {
    return String.join(" ", help)
        .replace("%n", "\n")
        .strip()
        .replaceAll("[*<]", "\\\\$0")
        .replaceAll("docs/([a-z]+/([a-z-]+\\.md))", "[$2](../$1)");
  }
}
