// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.Main;
import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

/** A reader who has the package and no sources can follow every link of the installed manual. */
@Slow
class InstalledDocumentsTest {
  private static final Path DOCUMENTS = Tool.TARGET.resolve("root/usr/share/doc/leasehold");
  private static final Pattern NAMED = Pattern.compile("docs/([a-z/-]+\\.md)");

  @Test
  void everyLinkLeadsToAnInstalledFileAndHeading() throws Exception {
    int links = 0;
    for (Path page : pages()) {
      for (MatchResult link :
          InstalledPage.LINK.matcher(Files.readString(page)).results().toList()) {
        String file = link.group(2);
        if (file.contains("://")) {
          continue;
        }
        links++;
        Path target = file.isEmpty() ? page : page.resolveSibling(file);
        assertThat(target).as("%s: %s", page, link.group()).isRegularFile();
        if (link.group(3) != null) {
          assertThat(LinksTest.anchors(target))
              .as("%s: %s", page, link.group())
              .contains(link.group(3));
        }
      }
    }
    assertThat(links).isGreaterThan(20);
  }

  private static List<Path> pages() throws Exception {
    try (Stream<Path> all = Files.walk(DOCUMENTS)) {
      List<Path> pages = all.filter(file -> file.toString().endsWith(".md")).sorted().toList();
      assertThat(pages).hasSizeGreaterThan(10);
      return pages;
    }
  }

  @Test
  void theIndexTheGuideAndTheReferenceAreInstalled() throws Exception {
    assertThat(pages().stream().map(page -> "docs/" + DOCUMENTS.relativize(page)))
        .contains("docs/README.md")
        .containsAll(DocumentsTest.manual());
  }

  @Test
  void helpTextsNameInstalledDocuments() throws Exception {
    List<String> texts = new ArrayList<>();
    for (CommandLine command : Main.model().getSubcommands().values()) {
      texts.add(command.setUsageHelpWidth(1000).getUsageMessage());
    }
    texts.add(Files.readString(Tool.SOURCES.resolve("cluster/src/main/conf/leasehold.conf")));
    List<String> named =
        NAMED.matcher(String.join("\n", texts)).results().map(found -> found.group(1)).toList();
    assertThat(named).isNotEmpty().allSatisfy(name -> assertThat(DOCUMENTS.resolve(name)).exists());
  }

  @Test
  void aLinkToWhatIsNotInstalledBecomesItsName() {
    String page =
        "See [b.md](b.md), [the\nmargin](c/d.md#margin), [c/d.md](c/d.md), [code](../../m/A.java),"
            + " [up](#up), [site](https://a.invalid/x.md), ![view](i/v.png).";
    assertThat(InstalledPage.of(Path.of("guide/a.md"), page, Set.of("b.md", "i/v.png")::contains))
        .isEqualTo(
            "See [b.md](b.md), the\n"
                + "margin (docs/guide/c/d.md in the sources), docs/guide/c/d.md in the sources,"
                + " code (m/A.java in the sources), [up](#up), [site](https://a.invalid/x.md),"
                + " ![view](i/v.png).");
  }
}
