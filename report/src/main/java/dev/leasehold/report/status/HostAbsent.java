// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Remedy;
import dev.leasehold.console.ClockTime;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Member;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report.Absence;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.status.Headline.Level;
import java.time.Instant;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.StringJoiner;

/**
 * The incident of a host that is unresponsive, down or offline, or that has come back without its
 * guests. It says what the states of those guests are, and nothing about what has happened to them.
 *
 * @param guests the host's guests that neither run nor were stopped on purpose
 * @param operand names the host in {@code leasehold fenced}
 */
public record HostAbsent(
    String id, Absence host, List<Guest> guests, List<Problem> details, String operand)
    implements Incident {

  /** Names the fact that the holder of a delta lease is absent; see {@link #news}. */
  public static String absenceOf(Member member) {
    return "absence of " + member.hostId() + " in generation " + member.generation();
  }

  private List<Guest> select(GuestState... states) {
    return guests.stream().filter(it -> List.of(states).contains(it.state())).toList();
  }

  private List<Guest> restarting() {
    return select(GuestState.FAILING_OVER, GuestState.WAITING_FOR_HOST);
  }

  private List<Guest> unfenced() {
    return select(GuestState.WAITING_FOR_FENCING);
  }

  private boolean has(ProblemKind kind) {
    return details.stream().anyMatch(it -> it.kind() == kind);
  }

  /** Whether only the leases and the heartbeats tell of this host, and no record does. */
  private boolean lacksRecords() {
    return guests.isEmpty() && (host.member().generation() == 0 || has(ProblemKind.GUESTS_DOWN));
  }

  @Override
  public Level level() {
    Level own =
        switch (host.kind()) {
          case UNRESPONSIVE, REJOINED ->
              host.hasLostLeases() && !guests.isEmpty() ? Level.CRITICAL : Level.WARNING;
          case DOWN, OFFLINE -> Level.NOTICE;
        };
    return Collections.max(List.of(own, Incident.super.level()));
  }

  @Override
  public Optional<Instant> since() {
    return host.lastHeartbeat().or(Incident.super::since);
  }

  @Override
  public Problem chief() {
    return details.isEmpty()
        ? ProblemKind.HOST_OFFLINE.ofHost(host.name())
        : Incident.super.chief();
  }

  @Override
  public String summary() {
    if (lacksRecords() && !details.isEmpty()) {
      return Incident.super.summary();
    }
    StringJoiner text = new StringJoiner("; ").add(host.name() + " " + state());
    List<Guest> coming = restarting().stream().filter(it -> it.failoverAt().isPresent()).toList();
    if (!coming.isEmpty()) {
      Instant at = coming.getFirst().failoverAt().orElseThrow();
      String where =
          host.destinations().isEmpty()
              ? ""
              : " on "
                  + Placement.listed(host.destinations()).replaceFirst(", ([^ ]+)$", " and $1");
      text.add(
          GuestText.names(coming).describe()
              + " will restart"
              + where
              + " at "
              + ClockTime.of(at, at));
    }
    add(
        text,
        restarting().stream().filter(it -> it.failoverAt().isEmpty()).toList(),
        "is being restarted",
        "are being restarted");
    add(
        text,
        unfenced(),
        "stays down until its power is confirmed to be off",
        "stay down until its power is confirmed to be off");
    add(text, stayingDown(), "will not restart automatically", "will not restart automatically");
    add(
        text,
        select(GuestState.UNKNOWN).stream().filter(it -> !stayingDown().contains(it)).toList(),
        "is in an unknown state",
        "are in an unknown state");
    if (has(ProblemKind.FENCE_FAILED)) {
      text.add("the power fencing of " + host.name() + " has failed");
    }
    return ProblemText.oneLine(text.toString());
  }

  private static void add(StringJoiner text, List<Guest> some, String ofOne, String ofSeveral) {
    if (!some.isEmpty()) {
      text.add(GuestText.names(some).describe(ofOne, ofSeveral));
    }
  }

  /**
   * Returns the guests that nothing restarts as things stand. A host that has left in order, or is
   * back, may yet start a guest whose state is unknown.
   */
  private List<Guest> stayingDown() {
    boolean hasFailed =
        host.kind() == Absence.Kind.UNRESPONSIVE || host.kind() == Absence.Kind.DOWN;
    return guests.stream()
        .filter(it ->
            it.state() == GuestState.FAILED
                || (it.state() == GuestState.UNKNOWN && hasFailed && it.ha() != Guest.Ha.ON))
        .toList();
  }

  private String state() {
    return switch (host.kind()) {
      case UNRESPONSIVE -> "is unresponsive";
      case DOWN -> "is down";
      case OFFLINE ->
          select(GuestState.WAITING_FOR_HOST).isEmpty() ? "is offline" : "was shut down";
      case REJOINED -> "has joined anew without its guests";
    };
  }

  @Override
  public Optional<Remedy> remedy() {
    boolean waitsForLeases =
        host.kind() != Absence.Kind.OFFLINE
            && select(GuestState.FAILING_OVER).stream().anyMatch(it -> it.failoverAt().isPresent());
    if (waitsForLeases || !unfenced().isEmpty() || has(ProblemKind.FENCE_FAILED)) {
      long hostId = host.member().hostId();
      return Optional.of(
          host.kind() == Absence.Kind.REJOINED
              ? Remedy.NONE
                  .onlyIf("no other copy of that machine runs")
                  .run("leasehold fenced", Long.toString(hostId))
              : ProblemText.confirmFenced(operand));
    }
    if (!stayingDown().isEmpty()) {
      return Optional.of(
          Remedy.of(
                  "check that host; to see why a guest does not restart, and how to start it, run")
              .run("leasehold why", stayingDown().getFirst().name()));
    }
    return restarting().isEmpty() && !details.isEmpty()
        ? Incident.super.remedy()
        : Optional.empty();
  }

  @Override
  public Set<String> news(List<Problem> lasting) {
    Set<String> news = new HashSet<>();
    if (lasting.isEmpty() && host.kind() != Absence.Kind.REJOINED) {
      return news;
    }
    news.add("begun");
    if (host.member().generation() != 0) {
      news.add(absenceOf(host.member()));
    }
    if (!unfenced().isEmpty() || has(ProblemKind.FENCE_FAILED)) {
      news.add("fencing");
    }
    if (!select(GuestState.FAILED).isEmpty()) {
      news.add("guests stay down");
    }
    return news;
  }
}
