// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Remedy;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.status.Headline.Level;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * One thing that is wrong with the cluster, with its facts
 * (docs/decisions/0137-incidents-and-their-messages.md). {@code status}, the page and the messages
 * all tell of the same incidents, which {@link Incidents} derives. Immutable.
 */
public sealed interface Incident
    permits HostAbsent,
        Incident.StorageAway,
        Incident.GuestDown,
        Incident.DataInDanger,
        Incident.CoverLost,
        Incident.Flaw {

  /**
   * Returns the incident's name, which is the same on all hosts: {@code host kvm1}, for example.
   */
  String id();

  /** Returns the problems of the incident, its cause first. Only an absent host may have none. */
  List<Problem> details();

  /** Returns the type of this incident. */
  default IncidentType type() {
    return switch (this) {
      case HostAbsent _ -> IncidentType.HOST_ABSENT;
      case StorageAway _ -> IncidentType.STORAGE_AWAY;
      case GuestDown _ -> IncidentType.GUEST_DOWN;
      case DataInDanger _ -> IncidentType.DATA_IN_DANGER;
      case CoverLost _ -> IncidentType.COVER_LOST;
      case Flaw _ -> IncidentType.FLAW;
    };
  }

  /** Returns how bad the incident is. */
  default Level level() {
    return details().stream()
        .map(Headline::levelOf)
        .max(Comparator.naturalOrder())
        .orElse(Level.NOTICE);
  }

  /** Returns when the incident began; empty if that is not known. */
  default Optional<Instant> since() {
    return details().stream().flatMap(it -> it.time(Field.SINCE).stream()).min(Instant::compareTo);
  }

  /** Returns the worst detail. Writes that nothing stops are worse than their cause. */
  default Problem chief() {
    return details().stream()
        .max(Comparator.comparing(Headline::levelOf).thenComparing(Incident::isUnstoppedWrite))
        .orElseThrow();
  }

  private static boolean isUnstoppedWrite(Problem problem) {
    return problem.kind() == ProblemKind.LATE_WRITES && problem.get(Field.UNTIL).isEmpty();
  }

  /** Says in one line, which is safe to print, what is wrong. */
  default String summary() {
    Problem chief = chief();
    Stream<Problem> alike = details().stream().filter(it -> it.kind() == chief.kind());
    return ProblemText.summary(Stream.concat(Stream.of(chief), alike).distinct().toList());
  }

  /** Says what to do now; empty if the incident needs no attention. */
  default Optional<Remedy> remedy() {
    return chief().needsAttention() ? Optional.of(ProblemText.remedy(chief())) : Optional.empty();
  }

  /**
   * Names the facts of this incident that are worth a message. A message is due for each fact that
   * no earlier message of the incident has told. The names are the same on all hosts.
   *
   * @param lasting those details that need attention, and have outlasted their grace
   */
  default Set<String> news(List<Problem> lasting) {
    if (lasting.isEmpty()) {
      return Set.of();
    }
    return lasting.stream().anyMatch(Problem::isAlarming)
        ? Set.of("begun", "alarm")
        : Set.of("begun");
  }

  /**
   * The storage of the lease store or of guests' disks hangs, fails, or is full.
   *
   * @param host the host that has found that
   * @param isInCluster whether other hosts report the failover if that host loses its leases
   */
  record StorageAway(String id, String host, boolean isInCluster, List<Problem> details)
      implements Incident {
    @Override
    public Set<String> news(List<Problem> lasting) {
      Set<String> news = new HashSet<>(Incident.super.news(lasting));
      lasting.forEach(it -> consequenceOf(it).ifPresent(fact -> news.add(fact + " on " + host)));
      return news;
    }

    /** In a cluster, a loss of leases is no news after a message that has named its time. */
    private Optional<String> consequenceOf(Problem problem) {
      return switch (problem.kind()) {
        case STORAGE_OUTAGE, STORAGE_FULL ->
            problem.isUnreachable() ? Optional.empty() : Optional.of("stop");
        case LEASE_AT_RISK -> Optional.of("stop");
        case LEASE_LOST -> Optional.of(isInCluster ? "stop" : "loss");
        case HOST_ID_CONFLICT -> Optional.of("danger");
        default -> isUnstoppedWrite(problem) ? Optional.of("danger") : Optional.empty();
      };
    }
  }

  /**
   * A guest should run and does not, and neither an absent host nor a storage explains that.
   *
   * @param guest the guest's name; empty for guests that only their leases tell of
   */
  record GuestDown(String id, String guest, List<Problem> details) implements Incident {}

  /** A disk has, or could get, a second writer, or is about to lose what was written to it. */
  record DataInDanger(String id, List<Problem> details) implements Incident {}

  /**
   * Guests run, but would not survive the loss of a host or an outage of the storage.
   *
   * @param guests the names of the guests with HA that no other host could start
   */
  record CoverLost(String id, List<String> guests, List<Problem> details) implements Incident {
    @Override
    public Set<String> news(List<Problem> lasting) {
      Set<String> news = new HashSet<>(Incident.super.news(lasting));
      if (!news.isEmpty()) {
        lasting.forEach(it -> news.add(it.kind() + " " + it.subject()));
        guests.forEach(it -> news.add("guest " + it));
      }
      return news;
    }
  }

  /** The set-up of a host or of the cluster has a flaw. */
  record Flaw(String id, List<Problem> details) implements Incident {}
}
