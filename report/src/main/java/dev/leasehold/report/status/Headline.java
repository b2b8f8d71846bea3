// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.ProblemText.Line;
import dev.leasehold.report.Report;
import dev.leasehold.report.verdict.LeaseUsage;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The first line of {@code status} and of the status page, and the exit code that goes with it.
 *
 * <p>The line sums up the guests of the cluster. It quotes the most urgent problem instead if this
 * host knows only its own guests, or if that problem puts the leases themselves in doubt.
 *
 * @param line the text, which is safe to print
 * @param quotesProblem whether the line ends with the sentence of the first {@linkplain #ordered
 *     ordered} problem
 * @param isSuccess whether {@code status} exits with 0
 */
public record Headline(Level level, String line, boolean quotesProblem, boolean isSuccess) {
  private static final String PROTECTED = "protected";

  /** These kinds need not be alarms, but a host that has one is not called protected. */
  private static final Set<ProblemKind> LEASES_IN_DOUBT =
      Set.of(ProblemKind.NOT_READY, ProblemKind.RENEWAL_FAILED, ProblemKind.RUN_AT_RISK);

  /** The states of a Nagios plugin, the worst last. */
  public enum Level {
    OK(0),
    WARNING(1),
    UNKNOWN(3),
    CRITICAL(2);

    private final int number;

    Level(int number) {
      this.number = number;
    }

    /** Returns the exit code for a monitoring system. */
    public int number() {
      return number;
    }

    /** Whether guests are down or in danger, or none can be started, or that is not known. */
    public boolean isAlarming() {
      return this == UNKNOWN || this == CRITICAL;
    }
  }

  /** The member {@code verdict} of {@code status --json} and of the status page. */
  public record AsJson(Level level, String words, Optional<String> remedy, List<AsJson> also) {}

  /**
   * Derives the headline.
   *
   * @param cluster the report with all guests; empty if the lease store cannot be read now
   */
  public static Headline of(LeaseUsage usage, List<Problem> problems, Optional<Report> cluster) {
    List<Line> urgent =
        ordered(problems).stream().filter(it -> levelOf(it.problem()) != Level.OK).toList();
    Level level = urgent.isEmpty() ? Level.OK : levelOf(urgent.getFirst().problem());
    boolean isSuccess =
        !level.isAlarming()
            && problems.stream().noneMatch(it -> it.kind() == ProblemKind.NOT_READY);
    // A mute silences an alarm, but must not make the line call the disks protected.
    boolean hasMutedDoubt = problems.stream().anyMatch(it -> it.isMuted() && raisesDoubt(it));
    String state =
        hasMutedDoubt ? "an alarm is muted" : usage.isProtected() ? PROTECTED : usage.words();

    Optional<ClusterSummary> summary =
        cluster
            .filter(report -> usage.isProtected() && report.hasGuestRecords())
            .filter(_ -> urgent.stream().noneMatch(it -> raisesDoubt(it.problem())))
            .map(ClusterSummary::new)
            // The guests that are down may have no records.
            .filter(it -> !(level.isAlarming() && it.allRun()));
    if (summary.isPresent()) {
      String label =
          level.isAlarming()
              ? ProblemText.label(urgent.getFirst().problem())
              : state + warnings(urgent.size()) + ": ";
      return new Headline(level, label + summary.get().sentence(), false, isSuccess);
    }
    if (urgent.isEmpty()) {
      return new Headline(level, hasMutedDoubt ? state : usage.words(), false, isSuccess);
    }
    Line first = urgent.getFirst();
    String prefix = level.isAlarming() || raisesDoubt(first.problem()) ? "" : state + ", but ";
    return new Headline(level, prefix + first.labelled(), true, isSuccess);
  }

  /** Returns the lines of the problems, the most urgent first, and notices and muted ones last. */
  public static List<Line> ordered(List<Problem> problems) {
    Comparator<Problem> byUrgency =
        Comparator.comparing(Headline::levelOf).thenComparing(Headline::raisesDoubt);
    return ProblemText.lines(problems.stream().sorted(byUrgency.reversed()).toList());
  }

  private static boolean raisesDoubt(Problem problem) {
    return problem.isDanger() || LEASES_IN_DOUBT.contains(problem.kind());
  }

  private static Level levelOf(Problem problem) {
    if (!problem.needsAttention() && problem.kind() != ProblemKind.NOT_READY) {
      return Level.OK;
    }
    return switch (problem.severity()) {
      case NOTICE, WARNING -> Level.WARNING;
      case UNKNOWN -> Level.UNKNOWN;
      case CRITICAL -> Level.CRITICAL;
    };
  }

  private static String warnings(int count) {
    return count == 0 ? "" : count == 1 ? ", with 1 warning" : ", with " + count + " warnings";
  }

  /**
   * Returns the line together with the most urgent problem, for a reader who gets no other line.
   *
   * @param problems those from which this headline was derived
   */
  public String lineWithCause(List<Problem> problems) {
    return quotesProblem || level == Level.OK
        ? line
        : line + "; " + ordered(problems).getFirst().sentence();
  }

  /**
   * Returns the line, followed by the problems that it does not quote.
   *
   * @param problems those from which this headline was derived
   */
  public AsJson json(List<Problem> problems) {
    List<Line> lines = ordered(problems);
    List<AsJson> also =
        lines.stream()
            .skip(quotesProblem ? 1 : 0)
            .map(
                it ->
                    split(
                        (it.problem().isMuted() ? "muted: " : "") + it.labelled(),
                        it.problem(),
                        List.of()))
            .toList();
    return quotesProblem
        ? split(line, lines.getFirst().problem(), also)
        : new AsJson(level, line, Optional.empty(), also);
  }

  /** Returns the line of one problem, with its remedy apart. */
  public static AsJson jsonOf(Line line) {
    return split(line.labelled(), line.problem(), List.of());
  }

  /** Separates the problem's remedy from a text that ends with it. */
  private static AsJson split(String text, Problem problem, List<AsJson> also) {
    Optional<String> remedy =
        Optional.of(ProblemText.oneLine(ProblemText.remedy(problem)))
            .filter(it -> text.endsWith("; " + it));
    String words = remedy.map(it -> text.substring(0, text.lastIndexOf("; " + it))).orElse(text);
    return new AsJson(levelOf(problem), words, remedy, also);
  }
}
