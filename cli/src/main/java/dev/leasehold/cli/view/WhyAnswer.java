// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.Printable;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.status.Headline.Level;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The answer of {@code why}, in the form that {@code --json} prints.
 *
 * @param remedy what to do now
 * @param also further reasons, and facts that go with the answer
 */
record WhyAnswer(Level level, String words, Optional<String> remedy, List<WhyAnswer> also) {

  private static WhyAnswer of(Level level, String words, String remedy) {
    return new WhyAnswer(level, words, Optional.of(remedy).filter(it -> !it.isEmpty()), List.of());
  }

  /** Returns a line of problems as {@code status} words it. */
  static WhyAnswer of(ProblemText.Line line) {
    return switch (line.problem().severity()) {
      case NOTICE, WARNING -> warning(line.labelled(), "");
      case UNKNOWN -> unknown(line.labelled(), "");
      case CRITICAL -> critical(line.labelled(), "");
    };
  }

  static WhyAnswer ok(String words, String remedy) {
    return of(Level.OK, words, remedy);
  }

  static WhyAnswer warning(String words, String remedy) {
    return of(Level.WARNING, words, remedy);
  }

  static WhyAnswer unknown(String words, String remedy) {
    return of(Level.UNKNOWN, words, remedy);
  }

  static WhyAnswer critical(String words, String remedy) {
    return of(Level.CRITICAL, words, remedy);
  }

  /** Combines at least one reason: the worst leads, and the others follow it. */
  static WhyAnswer worstFirst(List<WhyAnswer> reasons) {
    List<WhyAnswer> sorted =
        reasons.stream().sorted(Comparator.comparing(WhyAnswer::level).reversed()).toList();
    return sorted.getFirst().and(sorted.subList(1, sorted.size()));
  }

  /** Returns this answer with further lines, which do not change its level. */
  WhyAnswer and(List<WhyAnswer> more) {
    return new WhyAnswer(
        level, words, remedy, Stream.concat(also.stream(), more.stream()).toList());
  }

  boolean isOk() {
    return level == Level.OK;
  }

  boolean isAlarming() {
    return level.isAlarming();
  }

  /** Returns the words and the remedy, with control characters from the storage escaped. */
  String line() {
    return Printable.lines(words + remedy.map(it -> "; " + it).orElse(""));
  }

  /** Returns {@link #line}, followed by the further lines. */
  String lines() {
    StringBuilder text = new StringBuilder(line()).append('\n');
    also.forEach(more -> text.append("also: ").append(more.line()).append('\n'));
    return text.toString();
  }
}
