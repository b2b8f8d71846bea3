// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Member;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Absence;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.Report.Guest.Ha;
import dev.leasehold.report.status.Headline.Level;
import dev.leasehold.report.verdict.LeaseUsage;
import java.math.BigInteger;
import java.time.Instant;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class HeadlineTest {
  private static final LeaseUsage USAGE = new LeaseUsage(true, "protected: guest db");
  private static final Problem DOWN =
      ProblemKind.GUEST_DOWN.problem().with(Field.GUEST, "web").with(Field.HOST, "kvm2");
  private static final Problem OFFLINE =
      ProblemKind.HOST_OFFLINE.problem().with(Field.HOST, "kvm2");
  private static final Problem SLOW = ProblemKind.STORAGE_SLOW.problem();

  private static Guest guest(String name, GuestState state, String host, Ha ha) {
    return new Guest(name, Optional.empty(), state, host, true, ha, Optional.empty(), "");
  }

  private static Absence absence(Absence.Kind kind, List<String> destinations) {
    return new Absence(
        "kvm2", new Member(2, 1), kind, Instant.EPOCH, Optional.empty(), false, destinations);
  }

  /** A cluster in which db runs on kvm1, and web has the given state on kvm2. */
  private static Report.Builder cluster(GuestState web, Ha ha) {
    Report.Builder report = new Report.Builder("kvm1");
    report.addGuest(guest("db", GuestState.RUNNING, "kvm1", Ha.ON));
    report.addGuest(guest("web", web, "kvm2", ha));
    return report;
  }

  private static Headline headline(GuestState web, Ha ha, Problem... problems) {
    Report.Builder report = cluster(web, ha);
    report.covered(true);
    List.of(problems).forEach(report::addProblem);
    return Headline.of(USAGE, List.of(problems), Optional.of(report.build()));
  }

  @Test
  void onlyAClusterThatCanLoseAnyHostIsGreen() {
    assertThat(headline(GuestState.RUNNING, Ha.ON))
        .isEqualTo(new Headline(Level.OK, "All 2 guests run, and any one host may fail", true));
    assertThat(headline(GuestState.RUNNING, Ha.OFF).line())
        .endsWith("may fail, but 1 guest has no HA");
    assertThat(headline(GuestState.STOPPED, Ha.ON).line())
        .startsWith("The only started guest runs");
    for (GuestState state :
        EnumSet.complementOf(
            EnumSet.of(
                GuestState.RUNNING,
                GuestState.STOPPING,
                GuestState.MIGRATING,
                GuestState.MOVING_COLD,
                GuestState.STOPPED,
                GuestState.ACTIVE))) {
      assertThat(headline(state, Ha.ON).level()).as("%s", state).isNotEqualTo(Level.OK);
      assertThat(headline(state, Ha.OFF).level()).as("%s", state).isNotEqualTo(Level.OK);
    }
  }

  @Test
  void aGuestThatIsBeingStoppedOrMovedCountsAsRunning() {
    for (GuestState state :
        List.of(GuestState.STOPPING, GuestState.MIGRATING, GuestState.MOVING_COLD)) {
      assertThat(headline(state, Ha.ON)).isEqualTo(headline(GuestState.RUNNING, Ha.ON));
      assertThat(guest("web", state, "kvm2", Ha.ON).hasProcess()).isTrue();
    }
  }

  @Test
  void aGuestWhoseDiskHangsKeepsItsStateButIsNotCalledWell() {
    Problem hangs =
        ProblemKind.DISK_UNAVAILABLE
            .ofGuest("db")
            .with(Field.FILE, "/nas/db")
            .because("its writes hang");
    Report.Builder report = cluster(GuestState.RUNNING, Ha.ON);
    report.addProblem(hangs);

    assertThat(report.build().guests())
        .map(it -> it.state() + " " + it.cause())
        .containsExactly("RUNNING DISK UNAVAILABLE: its writes hang", "RUNNING ");
    assertThat(headline(GuestState.RUNNING, Ha.ON, hangs))
        .isEqualTo(
            new Headline(
                Level.CRITICAL,
                "GUESTS DOWN: guest db cannot use its disk /nas/db: its writes hang",
                false));
  }

  @Test
  void aGuestThatIgnoresItsShutdownIsAWarning() {
    Problem overdue =
        ProblemKind.GUEST_NOT_SHUT_DOWN
            .ofGuest("web")
            .with(Field.HOST, "kvm2")
            .because("it still runs");
    Headline headline = headline(GuestState.STOPPING, Ha.ON, overdue);
    assertThat(headline.level()).isEqualTo(Level.WARNING);
    assertThat(headline.line()).contains("web on host kvm2 has not shut down");
  }

  @Test
  void coverIsNotClaimedBeforeTheFailoverCheckHasProvedIt() {
    Report report = cluster(GuestState.RUNNING, Ha.ON).build();
    Headline unchecked = Headline.of(USAGE, List.of(), Optional.of(report));
    assertThat(unchecked.line())
        .isEqualTo("Still checking whether all guests run, and could fail over");
    assertThat(unchecked.level()).isNotEqualTo(Level.OK);
    Report moving = cluster(GuestState.MIGRATING, Ha.ON).build();
    assertThat(Headline.of(USAGE, List.of(), Optional.of(moving)).line())
        .isEqualTo("Guest web is being moved, and no guest is known to be down");
    assertThat(headline(GuestState.UNKNOWN, Ha.ON).line())
        .contains("(1 unknown), and it is not known");
  }

  @Test
  void lostCoverIsNamedEvenIfItIsOnlyANotice() {
    Problem notice =
        ProblemKind.HOST_LOSS_NOT_COVERED
            .problem()
            .with(Field.HOST, "kvm1")
            .withSeverity(Severity.NOTICE);
    Headline headline = headline(GuestState.RUNNING, Ha.BLOCKED, notice);
    assertThat(headline.line()).endsWith("but not all would fail over if kvm1 or kvm2 failed");
    assertThat(headline.level()).isEqualTo(Level.NOTICE);
  }

  @Test
  void aHostWithoutRecordsMayHaveFurtherGuests() {
    Problem without = ProblemKind.HOST_WITHOUT_HA.problem().with(Field.HOST, "kvm3");
    assertThat(headline(GuestState.RUNNING, Ha.ON, without).line())
        .startsWith("All 2 known guests run, but host kvm3 keeps no records");
  }

  @Test
  void aMissingKeyIsOneProblem() {
    Problem outage = ProblemKind.OUTAGE_NOT_SURVIVED.problem().because("no key");
    Problem failover = ProblemKind.FAILOVER_FAILS.problem().because("no key");
    assertThat(headline(GuestState.RUNNING, Ha.ON, outage, failover).line())
        .contains("failover does not work: no key")
        .doesNotContain("more problem");
  }

  @Test
  void aGuestThatIsDownIsCritical() {
    Report.Builder report = cluster(GuestState.FAILED, Ha.ON);
    report.addAbsence(absence(Absence.Kind.DOWN, List.of()));
    Headline headline =
        Headline.of(USAGE, List.of(SLOW, DOWN, OFFLINE), Optional.of(report.build()));
    assertThat(headline.line())
        .isEqualTo("kvm2 is down; guest web will not restart automatically (and 1 more problem)");
    assertThat(headline.level().number()).isEqualTo(2);
    assertThat(headline.isSuccess()).isFalse();
  }

  @Test
  void aFailoverIsToldWithItsTimeAndItsDestination() {
    Instant at = Instant.EPOCH.plusSeconds(100);
    Report.Builder report = new Report.Builder("kvm1");
    report.addGuest(
        new Guest(
            "web",
            Optional.empty(),
            GuestState.FAILING_OVER,
            "kvm2",
            true,
            Ha.ON,
            Optional.of(at),
            ""));
    report.addAbsence(absence(Absence.Kind.UNRESPONSIVE, List.of("kvm1")));
    // A delta lease may have only the beginning of a name.
    List<Problem> problems =
        List.of(
            ProblemKind.HOST_SILENT.ofHost("kv").with(Field.HOST_ID, 2),
            ProblemKind.HOST_LOSS_NOT_COVERED.problem().with(Field.HOST, "kvm1"));

    assertThat(Headline.of(USAGE, problems, Optional.of(report.build())).line())
        .isEqualTo(
            "kvm2 is unresponsive; guest web will restart on kvm1 at " + ClockTime.of(at, at));
  }

  @Test
  void aMuteChangesTheExitCodeButNotTheFacts() {
    Problem muted = DOWN.with(Field.MUTED, Instant.EPOCH);
    Headline headline = headline(GuestState.FAILED, Ha.ON, muted);
    assertThat(headline.isSuccess()).isTrue();
    assertThat(headline.level()).isEqualTo(Level.NOTICE);
    assertThat(headline.line()).contains("1 of 2 guests runs");

    Problem removed = ProblemKind.IMAGE_REMOVED.problem().with(Field.MUTED, Instant.EPOCH);
    assertThat(headline(GuestState.RUNNING, Ha.ON, removed).line()).startsWith("An alarm is muted");
  }

  @Test
  void dangerToDisksComesBeforeGuestsThatAreDown() {
    assertThat(headline(GuestState.FAILED, Ha.ON, DOWN, ProblemKind.SPLIT_BRAIN.problem()).line())
        .startsWith("NOT PROTECTED: SPLIT BRAIN");
  }

  @Test
  void aHostThatIsNotReadyFailsAlthoughThatIsOnlyANotice() {
    Problem joining = ProblemKind.NOT_READY.problem().because("it is joining");
    assertThat(headline(GuestState.RUNNING, Ha.ON, SLOW, joining))
        .isEqualTo(
            new Headline(Level.WARNING, "NOT READY: it is joining (and 1 more problem)", false));
  }

  @Test
  void withoutRecordsTheLineIsAboutThisHost() {
    assertThat(Headline.of(USAGE, List.of(), Optional.empty()).line()).isEqualTo(USAGE.words());
    assertThat(Headline.of(USAGE, List.of(SLOW), Optional.empty()).line())
        .startsWith("protected, but the storage is slow")
        .endsWith("seconds");
  }

  @Test
  void aFailedGuestWithoutHaIsAWarning() {
    assertThat(headline(GuestState.FAILED, Ha.OFF).level()).isEqualTo(Level.WARNING);
  }

  @Test
  void twoHostsMayDisagreeOnHowBadOneProblemIs() {
    Problem there = ProblemKind.OUTAGE_NOT_SURVIVED.ofStore("/leases").because("no answer");
    Problem here = there.withSeverity(Severity.NOTICE);
    Headline headline =
        headline(GuestState.RUNNING, Ha.ON, here, there.with(Field.REPORTED_BY, "kvm2"));
    assertThat(headline.level()).isEqualTo(Level.WARNING);
    assertThat(headline.line()).contains("on kvm2: an outage").doesNotContain("more problem");
  }

  @Test
  void aHostThatHasLeftAHostIdBehindIsFencedByItsPresentId() {
    Report.Builder report = cluster(GuestState.WAITING_FOR_FENCING, Ha.ON);
    report.addAbsence(absence(Absence.Kind.DOWN, List.of()));
    report.addHost(new Report.Host(2, BigInteger.ONE, "kvm2", "1", false, 60, 0));
    assertThat(firstRemedy(report)).endsWith(": leasehold fenced kvm2");
    report.addHost(new Report.Host(3, BigInteger.ONE, "kvm2", "1", false, 60, 0));
    assertThat(firstRemedy(report)).endsWith(": leasehold fenced 2");
  }

  private static String firstRemedy(Report.Builder report) {
    Incidents incidents = new Incidents(List.of(), Optional.of(report.build()));
    return incidents.all().getFirst().remedy().orElseThrow().text();
  }

  @Test
  void aHostThatIsBackUnderAnotherHostIdIsFencedByThatId() {
    Report.Builder report = cluster(GuestState.WAITING_FOR_FENCING, Ha.ON);
    report.addAbsence(absence(Absence.Kind.REJOINED, List.of()));
    Incident incident = new Incidents(List.of(), Optional.of(report.build())).all().getFirst();
    assertThat(incident.summary())
        .startsWith("kvm2 has joined anew without its guests; guest web stays down");
    assertThat(incident.remedy().orElseThrow().text())
        .isEqualTo("if no other copy of that machine runs: leasehold fenced 2");
  }
}
