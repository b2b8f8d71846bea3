// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.lease.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** When a problem begins and ends, and who is told. */
class ProblemTrackerTest implements Clock {
  private static final Problem WARNING = lacksLease("web1").withSeverity(Severity.WARNING);
  private static final Problem CRITICAL = lacksLease("web1");

  /** The events as the next daemon reads them. */
  private final List<DaemonEvent> written = new ArrayList<>();

  private long seconds;
  private boolean isBlind;
  private ProblemTracker tracker = newDaemon();

  @Override
  public long monotonicSeconds() {
    return seconds;
  }

  @Override
  public long bootNanos() {
    return Duration.ofSeconds(seconds).toNanos();
  }

  @Override
  public Instant wallTime() {
    return Instant.parse("2027-01-01T00:00:00Z").plusSeconds(seconds);
  }

  private static Problem lacksLease(String guest) {
    return ProblemKind.GUEST_LACKS_LEASE.problem().with(Field.GUEST, guest);
  }

  private ProblemTracker newDaemon() {
    EventLog events =
        new EventLog(
            this, (_, line) -> written.add(DaemonEvent.parse(wallTime(), line).orElseThrow()));
    events.resume(written);
    return events.problems();
  }

  private void poll(int forSeconds, Problem... found) {
    for (int i = 0; i < forSeconds; i += 2) {
      tracker.update(List.of(found), _ -> isBlind);
      seconds += 2;
    }
  }

  private List<String> notified() {
    return written.stream()
        .filter(DaemonEvent::isUrgent)
        .map(event -> event.isEnd() ? "ok" : event.fact(DaemonEvent.SEVERITY))
        .toList();
  }

  @Test
  void theBeginningTheWorseningAndTheEndAreNotifiedUnderOneKey() {
    for (Problem problem : List.of(WARNING, CRITICAL, WARNING, CRITICAL.because("other words"))) {
      poll(60, problem);
    }
    poll(60);
    assertThat(notified()).containsExactly("warning", "critical", "ok");
    assertThat(written).extracting(DaemonEvent::about).containsOnly("guest_lacks_lease web1");
    assertThat(written.getLast().line()).startsWith("event=resolved problem=guest_lacks_lease ");
  }

  @Test
  void aShortProblemIsNoEventUnlessItIsUrgent() {
    poll(6, CRITICAL);
    poll(60);
    assertThat(written).isEmpty();

    tracker.begin(CRITICAL);
    assertThat(notified()).containsExactly("critical");
    poll(10);
    assertThat(notified()).containsExactly("critical", "ok");
  }

  @Test
  void aSetUpUnderRunningGuestsAndAnOrdinaryRestartNotifyNobody() {
    poll(
        40,
        ProblemKind.GUEST_WITHOUT_LEASES.problem(),
        ProblemKind.LIBVIRT_UNPROTECTED.problem(),
        ProblemKind.HOST_UNFIT.problem(),
        ProblemKind.OUTAGE_NOT_SURVIVED.problem(),
        ProblemKind.GUEST_DOWN.problem());
    assertThat(notified()).isEmpty();
    poll(60, ProblemKind.GUEST_DOWN.problem());
    assertThat(notified()).containsExactly("critical");
  }

  @Test
  void aLateLeaseOfAGuestIsNotifiedOnlyAfterTheSetUp() {
    EventLog events = new EventLog(this, (_, _) -> {});
    events.guestProtected("web1", "has it now");
    seconds += 600;
    events.guestProtected("web2", "has it now");
    assertThat(events.last())
        .hasSize(2)
        .filteredOn(DaemonEvent::isUrgent)
        .extracting(event -> event.fact("guest"))
        .containsExactly("web2");
  }

  @Test
  void aDrainWarnsAfterFourHoursEvenIfTheDaemonIsRestarted() {
    Problem drained = ProblemKind.HOST_DRAINED.problem().with(Field.HOST, "kvm2");
    poll(4 * 3600 - 60, drained);
    assertThat(notified()).isEmpty();
    tracker = newDaemon();
    poll(120, drained);
    assertThat(tracker.shown(List.of(drained)).getFirst().severity()).isEqualTo(Severity.WARNING);
    poll(60);
    assertThat(notified()).containsExactly("warning", "ok");
  }

  @Test
  void aProblemThatFlapsSoonStaysOpen() {
    for (int i = 0; i < 100; i++) {
      poll(20, WARNING);
      poll(20);
    }
    assertThat(notified()).containsExactly("warning", "ok", "warning", "ok", "warning");
    poll(60);
    assertThat(notified()).endsWith("ok");
  }

  @Test
  void aNewDaemonKeepsTheBeginningAndRecordsOnlyTheEnd() {
    Instant beginning = wallTime();
    poll(60, CRITICAL);
    tracker = newDaemon();
    poll(20);
    tracker.beginOrRestate(CRITICAL.because("found again"));
    poll(60, CRITICAL);
    assertThat(tracker.shown(List.of(CRITICAL)).getFirst().time(Field.SINCE)).contains(beginning);

    for (int i = 0; i < 2; i++) {
      tracker = newDaemon();
      poll(60);
    }
    assertThat(notified()).containsExactly("critical", "ok");
  }

  @Test
  void aProblemStaysOpenAndShownWhileTheStoreCannotBeRead() {
    tracker.begin(ProblemKind.HOST_OFFLINE.problem().with(Field.HOST, "kvm2"));
    isBlind = true;
    poll(7200);
    assertThat(written).hasSize(1);
    assertThat(tracker.shown(List.of(ProblemKind.STORAGE_OUTAGE.problem())))
        .extracting(Problem::kind)
        .contains(ProblemKind.HOST_OFFLINE);

    isBlind = false;
    poll(120);
    assertThat(notified()).endsWith("ok");
  }

  @Test
  void aNoticeAndAMutedProblemAreRecordedButNotifyNobody() {
    Problem muted = lacksLease("db").with(Field.MUTED, wallTime());
    poll(60, WARNING.withSeverity(Severity.NOTICE), muted);
    tracker = newDaemon();
    poll(60);
    assertThat(written).hasSize(4).noneMatch(DaemonEvent::isUrgent);

    poll(60, muted);
    poll(60, lacksLease("db"));
    assertThat(notified()).containsExactly("critical");
  }

  @Test
  void aGuestWithoutLeasesHasAGraceOnlyDuringASetup() {
    poll(40, ProblemKind.GUEST_WITHOUT_LEASES.problem());
    poll(300);
    assertThat(written).isEmpty();
    poll(2, ProblemKind.GUEST_WITHOUT_LEASES.problem());
    assertThat(notified()).containsExactly("critical");
  }

  @Test
  void aNewCauseIsNotifiedIfTheProducerAsksForThat() {
    List.of("a", "a", "b").forEach(cause -> tracker.beginOrRestate(CRITICAL.because(cause)));
    assertThat(notified()).hasSize(2);
  }

  @Test
  void aFloodNotifiesTenProblemsAtATimeAndDelaysNoOtherKind() {
    poll(60, IntStream.range(0, 500).mapToObj(i -> lacksLease("g" + i)).toArray(Problem[]::new));
    assertThat(written).hasSize(500);
    assertThat(notified()).hasSize(10);
    tracker.begin(ProblemKind.LEASE_LOST.problem());
    assertThat(notified()).hasSize(11);

    poll(700, lacksLease("g499"));
    assertThat(notified()).hasSize(23).endsWith("ok", "critical");
  }
}
