// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Who looks for a message in docs/guide/troubleshooting.md finds it in the words that he has read.
 */
class QuotedMessagesTest {
  private static final Path ROOT = Path.of(System.getProperty("leasehold.root"));

  /** At the beginning of a paragraph in bold, or of a row. */
  private static final Pattern QUOTED = Pattern.compile("(?:\\*\\*|\n\\| )`([^`]+)`");

  @Test
  void messagesAreQuotedAsTheProgramHasThem() throws IOException {
    String page = Files.readString(ROOT.resolve("docs/guide/troubleshooting.md"));
    String ours = page.substring(page.indexOf("\n## What Leasehold says\n"));
    String sources = sources();
    List<MatchResult> quoted = QUOTED.matcher(ours).results().toList();
    assertThat(quoted).hasSizeGreaterThan(20);
    assertThat(quoted)
        .flatExtracting(message -> List.of(message.group(1).split("…")))
        .allMatch(part -> sources.contains(part.strip()));
  }

  /** Of all modules; a text that goes over several lines is in one piece. */
  private static String sources() throws IOException {
    StringBuilder all = new StringBuilder();
    try (Stream<Path> modules = Files.walk(ROOT, 2)) {
      for (Path main : modules.map(module -> module.resolve("src/main/java")).toList()) {
        if (Files.isDirectory(main)) {
          append(main, all);
        }
      }
    }
    return all.toString();
  }

  private static void append(Path main, StringBuilder all) throws IOException {
    try (Stream<Path> files = Files.walk(main)) {
      for (Path file : files.filter(path -> path.toString().endsWith(".java")).toList()) {
        all.append(Files.readString(file).replaceAll("\"\\s*\\+ \"", ""));
      }
    }
  }
}
