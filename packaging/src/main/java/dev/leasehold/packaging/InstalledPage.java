// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import java.nio.file.Path;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Adapts a document of {@code docs} for installation. A link to a file that is not installed would
 * lead nowhere, so it is replaced by the file's name.
 */
final class InstalledPage {
  /** A Markdown link: its text, its file, and an optional anchor. */
  static final Pattern LINK = Pattern.compile("\\[([^\\]]+)\\]\\(([^)#\\s]*)(#[^)\\s]*)?\\)");

  private static final Path DOCS = Path.of("docs");

  private InstalledPage() {}

  /**
   * Returns the text of a page as it is installed.
   *
   * @param page the page's path below {@code docs}
   * @param installed tells whether the target of a link, which is relative to the page, is
   *     installed
   */
  static String of(Path page, String text, Predicate<String> installed) {
    return LINK.matcher(text)
        .replaceAll(link -> Matcher.quoteReplacement(installed(page, link, installed)));
  }

  private static String installed(Path page, MatchResult link, Predicate<String> installed) {
    String target = link.group(2);
    if (target.isEmpty() || target.contains("://") || installed.test(target)) {
      return link.group();
    }
    String file = DOCS.resolve(page).resolveSibling(target).normalize() + " in the sources";
    return link.group(1).equals(target) ? file : link.group(1) + " (" + file + ")";
  }
}
