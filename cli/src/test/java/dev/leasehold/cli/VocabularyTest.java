// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Keeps home-made words out of what users read, where the field has a term of its own
 * (docs/reference/glossary.md). Only words that have no innocent meaning are listed.
 */
class VocabularyTest {
  private static final Path ROOT = Path.of(System.getProperty("leasehold.root"));

  private static final Pattern HOME_MADE =
      Pattern.compile(
          "(?i)\\b(signposts?|doors?|rehears\\w+|signs? of life|old memory|said to be off"
              + "|(further|lease) places?|silent (hosts?|since|for)|(is|was|are|been) silent"
              + "|(guests?|it|they) (runs?|ran) again|tend(s|ed)? (the|its))\\b");

  /** A comment, a character, or in group 1 a text block or a string. */
  private static final Pattern TOKEN =
      Pattern.compile(
          "(?s)/\\*.*?\\*/|//[^\n]*|'\\\\?.'|(\"\"\".*?\"\"\"|\"(?:[^\"\\\\\n]++|\\\\.)*+\")");

  private static List<String> homeMade(String text) {
    return HOME_MADE.matcher(text).results().map(MatchResult::group).toList();
  }

  /** The string literals of a source, each in one piece even if it goes over several lines. */
  private static String literals(String source) {
    return TOKEN
        .matcher(source.replaceAll("\"\\s*\\+ \"", ""))
        .results()
        .filter(token -> token.group(1) != null)
        .map(MatchResult::group)
        .collect(Collectors.joining("\n"));
  }

  /** The directories with messages, the status page, man pages, alerts and the manual. */
  private static List<Path> directories() throws IOException {
    List<Path> all = new ArrayList<>();
    Stream.of("docs/guide", "docs/reference", "README.md").map(ROOT::resolve).forEach(all::add);
    Stream.of("man", "monitoring")
        .map(ROOT.resolve("packaging/src/main/files")::resolve)
        .forEach(all::add);
    try (Stream<Path> modules = Files.walk(ROOT, 2)) {
      modules
          .filter(module -> !module.startsWith(ROOT.resolve("testing")))
          .flatMap(module ->
              Stream.of("java", "resources", "conf").map(module.resolve("src/main")::resolve))
          .filter(Files::isDirectory)
          .forEach(all::add);
    }
    return all;
  }

  @Test
  void usersReadTheTermsOfTheField() throws IOException {
    List<Path> files = new ArrayList<>();
    for (Path directory : directories()) {
      try (Stream<Path> below = Files.walk(directory)) {
        below
            .filter(Files::isRegularFile)
            .filter(it -> !it.toString().endsWith(".sh"))
            .forEach(files::add);
      }
    }
    assertThat(files).hasSizeGreaterThan(500);
    List<String> found = new ArrayList<>();
    for (Path file : files) {
      String text = Files.readString(file);
      homeMade(file.toString().endsWith(".java") ? literals(text) : text)
          .forEach(word -> found.add(ROOT.relativize(file) + ": " + word));
    }
    assertThat(found).isEmpty();
  }

  @Test
  void aWordIsFoundInAMessageOfSeveralLinesButNotInAComment() {
    String source = "// a door\nsay('\"', \"no sign of\"\n + \" life\"); /* a rehearsal */";
    assertThat(homeMade(literals(source))).containsExactly("sign of life");
  }
}
