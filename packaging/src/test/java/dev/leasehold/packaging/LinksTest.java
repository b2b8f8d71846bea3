// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Every link in the Markdown of the sources, and every page that a comment names, exists. */
class LinksTest {
  private static final Path ROOT = Tool.SOURCES.toAbsolutePath().normalize();

  /** The name of a page, with as many of its directories as the writer gave. */
  private static final Pattern PAGE = Pattern.compile("(?<![\\w/.-])(\\w[\\w/-]*\\.md)\\b");

  @Test
  void everyLinkLeadsToAFileAndAHeading() throws IOException {
    List<String> broken = new ArrayList<>();
    int links = 0;
    for (Path page : files(ROOT, ".*\\.md")) {
      String prose = withoutFences(page).replaceAll("`[^`\\n]*`", "code");
      for (MatchResult link : InstalledPage.LINK.matcher(prose).results().toList()) {
        String file = link.group(2);
        if (file.contains("://")) {
          continue;
        }
        links++;
        Path target = file.isEmpty() ? page : page.resolveSibling(file);
        String anchor = link.group(3);
        if (!Files.exists(target) || (anchor != null && !anchors(target).contains(anchor))) {
          broken.add(ROOT.relativize(page) + ": " + link.group());
        }
      }
    }
    assertThat(broken).isEmpty();
    assertThat(links).isGreaterThan(200);
  }

  /** A bare name such as design.md will do, if a page of that name exists. */
  @Test
  void everyPageThatIsNamedExists() throws IOException {
    List<Path> pages = files(ROOT, ".*\\.md");
    List<String> missing = new ArrayList<>();
    for (Path file : files(ROOT, ".*\\.(md|java|sh|py|conf|yml|tla)")) {
      if (file.endsWith("InstalledDocumentsTest.java")) {
        continue; // It has invented pages as examples.
      }
      String text = Files.readString(file, StandardCharsets.ISO_8859_1);
      PAGE.matcher(text)
          .results()
          .map(MatchResult::group)
          .filter(name -> pages.stream().noneMatch(page -> page.endsWith(name)))
          .forEach(name -> missing.add(ROOT.relativize(file) + ": " + name));
    }
    assertThat(missing).isEmpty();
  }

  /** The anchors of a page's headings, each with its number sign. */
  static List<String> anchors(Path page) throws IOException {
    return withoutFences(page)
        .lines()
        .filter(line -> line.startsWith("#"))
        .map(line -> line.replaceFirst("^#+ ", "").toLowerCase(Locale.ROOT))
        .map(line -> "#" + line.replaceAll("[^a-z0-9_ -]", "").replace(' ', '-'))
        .toList();
  }

  private static String withoutFences(Path page) throws IOException {
    return Files.readString(page).replaceAll("(?ms)^```.*?^```$", "");
  }

  /** The files below a directory whose names match, without hidden and built ones. */
  private static List<Path> files(Path directory, String pattern) throws IOException {
    List<Path> found = new ArrayList<>();
    try (Stream<Path> entries = Files.list(directory)) {
      for (Path entry : entries.sorted().toList()) {
        String name = String.valueOf(entry.getFileName());
        if (name.startsWith(".") || name.equals("target")) {
          continue;
        }
        if (Files.isDirectory(entry)) {
          found.addAll(files(entry, pattern));
        } else if (name.matches(pattern)) {
          found.add(entry);
        }
      }
    }
    return found;
  }
}
