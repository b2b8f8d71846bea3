// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import com.fasterxml.jackson.annotation.JsonProperty;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.verdict.LeaseUsage;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The first line of {@code status} and of the status page, and the exit code that goes with it.
 *
 * <p>The line tells of the most urgent incident if guests are down or in danger, and otherwise sums
 * up the guests of the cluster. Its level is {@link Level#OK} only if this host knows that every
 * started guest runs, and that the guests with HA would fail over from any one host.
 *
 * @param line the text, which is safe to print
 * @param isSuccess whether {@code status} exits with 0
 */
public record Headline(Level level, @JsonProperty("words") String line, boolean isSuccess) {
  /** These kinds need not be alarms, but a host that has one is not called protected. */
  private static final Set<ProblemKind> LEASES_IN_DOUBT =
      Set.of(ProblemKind.NOT_READY, ProblemKind.RENEWAL_FAILED);

  /** How bad a state is, the worst last. */
  public enum Level {
    OK(0),
    /**
     * Nothing needs attention, but the state is not green: it is chosen, muted or not confirmed.
     */
    NOTICE(0),
    WARNING(1),
    UNKNOWN(3),
    CRITICAL(2);

    private final int number;

    Level(int number) {
      this.number = number;
    }

    /** Returns the exit code of a Nagios plugin. */
    public int number() {
      return number;
    }

    /** Returns the state of a Nagios plugin, which has none for a notice. */
    public String forMonitor() {
      return (this == NOTICE ? OK : this).name();
    }

    /** Whether guests are down or in danger, or none can be started, or that is not known. */
    public boolean isAlarming() {
      return this == UNKNOWN || this == CRITICAL;
    }
  }

  /**
   * Derives the headline.
   *
   * @param cluster the report with all guests; empty if the lease store cannot be read now
   */
  public static Headline of(LeaseUsage usage, List<Problem> problems, Optional<Report> cluster) {
    List<Incident> urgent =
        new Incidents(problems, cluster)
            .all().stream().filter(it -> it.level() != Level.NOTICE).toList();
    Optional<ClusterSummary> guests =
        cluster
            .filter(report -> usage.isProtected() && report.hasGuestRecords())
            .map(ClusterSummary::new);
    // A member of a cluster that has yet to read the records may lack guests that are down.
    boolean isUnconfirmed = !cluster.flatMap(it -> it.host().covered()).orElse(true);
    boolean isNotice =
        isUnconfirmed || !usage.isProtected() || problems.stream().anyMatch(Problem::isMuted);
    Level ofIncidents = urgent.isEmpty() ? Level.OK : urgent.getFirst().level();
    Level ofGuests = guests.map(ClusterSummary::level).orElse(Level.OK);
    Level level =
        Collections.max(List.of(ofIncidents, ofGuests, isNotice ? Level.NOTICE : Level.OK));
    boolean isSuccess =
        !level.isAlarming()
            && problems.stream().noneMatch(it -> it.kind() == ProblemKind.NOT_READY);
    // A mute silences an alarm, but must not make the line call the disks protected.
    boolean hasMutedDoubt = problems.stream().anyMatch(it -> it.isMuted() && raisesDoubt(it));
    String line =
        urgent.isEmpty()
            ? guests.map(ClusterSummary::sentence).orElse(usage.words())
            : lineOf(urgent.getFirst(), guests, usage) + further(urgent.size() - 1);
    return new Headline(level, hasMutedDoubt ? "An alarm is muted. " + line : line, isSuccess);
  }

  private static String lineOf(
      Incident incident, Optional<ClusterSummary> guests, LeaseUsage usage) {
    boolean isOfHost = incident instanceof HostAbsent && guests.isPresent();
    if (isOfHost && !guests.get().allRun()) {
      return incident.summary();
    }
    Problem chief = incident.chief();
    if (incident.level().isAlarming() || raisesDoubt(chief)) {
      // Without its remedy, a reader may take a guest that STILL RUNS for good news.
      boolean needsRemedy =
          (chief.kind() == ProblemKind.LEASE_LOST || chief.kind() == ProblemKind.DAEMON_DOWN)
              && !chief.remedy().isEmpty();
      return (isOfHost ? "" : ProblemText.label(chief))
          + (needsRemedy ? ProblemText.oneLine(ProblemText.sentence(chief)) : incident.summary());
    }
    String state = usage.isProtected() ? "protected" : usage.words();
    return guests.map(it -> it.guests() + (it.allRun() ? ", but " : "; ")).orElse(state + ", but ")
        + incident.summary();
  }

  private static String further(int incidents) {
    return switch (incidents) {
      case 0 -> "";
      case 1 -> " (and 1 more problem)";
      default -> " (and " + incidents + " more problems)";
    };
  }

  /** Sorts problems, the most urgent first, and notices and muted ones last. */
  static List<Problem> byUrgency(List<Problem> problems) {
    Comparator<Problem> urgency =
        Comparator.comparing(Headline::levelOf).thenComparing(Headline::raisesDoubt);
    return problems.stream().sorted(urgency.reversed()).toList();
  }

  static boolean raisesDoubt(Problem problem) {
    return problem.isDanger() || LEASES_IN_DOUBT.contains(problem.kind());
  }

  /** Returns the level of one problem. */
  public static Level levelOf(Problem problem) {
    if (!problem.needsAttention() && problem.kind() != ProblemKind.NOT_READY) {
      return Level.NOTICE;
    }
    return switch (problem.severity()) {
      case NOTICE, WARNING -> Level.WARNING;
      case UNKNOWN -> Level.UNKNOWN;
      case CRITICAL -> Level.CRITICAL;
    };
  }
}
