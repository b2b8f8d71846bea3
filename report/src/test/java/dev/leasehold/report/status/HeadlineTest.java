// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.Report.Guest.Ha;
import dev.leasehold.report.Report.Guest.State;
import dev.leasehold.report.status.Headline.Level;
import dev.leasehold.report.verdict.LeaseUsage;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class HeadlineTest {
  private static final LeaseUsage USAGE = new LeaseUsage(true, "protected: guest db");
  private static final Problem DOWN =
      ProblemKind.GUEST_DOWN.problem().with(Field.GUEST, "web").with(Field.HOST, "kvm2");
  private static final Problem SLOW = ProblemKind.STORAGE_SLOW.problem();

  private static Guest guest(String name, State state, String host, Ha ha) {
    return new Guest(name, Optional.empty(), state, host, true, ha, Optional.empty(), "");
  }

  /** A cluster in which db runs on kvm1, and web has the given state on kvm2. */
  private static Report.Builder cluster(State web, Ha ha) {
    Report.Builder report = new Report.Builder("kvm1");
    report.addGuest(guest("db", State.RUNNING, "kvm1", Ha.ON));
    report.addGuest(guest("web", web, "kvm2", ha));
    return report;
  }

  private static Headline headline(State web, Ha ha, Problem... problems) {
    Report.Builder report = cluster(web, ha);
    report.covered(true);
    List.of(problems).forEach(report::addProblem);
    return Headline.of(USAGE, List.of(problems), Optional.of(report.build()));
  }

  @Test
  void aHealthyClusterCanLoseAnyHost() {
    assertThat(headline(State.RUNNING, Ha.ON))
        .isEqualTo(
            new Headline(
                Level.OK,
                "protected: all 2 guests run, and the cluster can lose any one host",
                false,
                true));
    assertThat(headline(State.RUNNING, Ha.OFF).line()).endsWith("host, but 1 guest has no HA");
    assertThat(headline(State.STOPPED, Ha.ON).line()).contains("the only started guest runs");
  }

  @Test
  void coverIsNotClaimedBeforeTheFailoverCheckHasProvedIt() {
    Report unchecked = cluster(State.RUNNING, Ha.ON).build();
    assertThat(Headline.of(USAGE, List.of(), Optional.of(unchecked)).line())
        .endsWith("the failover check has yet to show that the cluster can lose a host");
    assertThat(headline(State.UNKNOWN, Ha.ON).line()).contains("(1 unknown), and it is not known");
  }

  @Test
  void lostCoverIsNamedEvenIfItIsOnlyANotice() {
    Problem notice =
        ProblemKind.HOST_LOSS_NOT_COVERED
            .problem()
            .with(Field.HOST, "kvm1")
            .withSeverity(Severity.NOTICE);
    Headline headline = headline(State.RUNNING, Ha.BLOCKED, notice);
    assertThat(headline.line()).endsWith("the cluster cannot lose host kvm1 or kvm2");
    assertThat(headline.level()).isEqualTo(Level.OK);
  }

  @Test
  void aHostWithoutHaMayHaveFurtherGuests() {
    Problem without = ProblemKind.HOST_WITHOUT_HA.problem().with(Field.HOST, "kvm3");
    assertThat(headline(State.RUNNING, Ha.ON, without).line())
        .isEqualTo(
            "protected, with 1 warning: all 2 known guests run, and the cluster cannot lose host"
                + " kvm3");
  }

  @Test
  void aGuestThatIsDownIsCritical() {
    Headline headline = headline(State.FAILED, Ha.ON, SLOW, DOWN);
    assertThat(headline.line()).startsWith("GUESTS DOWN: 1 of 2 guests runs (1 failed)");
    assertThat(headline.lineWithCause(List.of(SLOW, DOWN))).contains("; guest web, lost with");
    assertThat(headline.level().number()).isEqualTo(2);
    assertThat(headline.isSuccess()).isFalse();
    assertThat(headline(State.RUNNING, Ha.ON, DOWN).line()).startsWith("GUESTS DOWN: guest web");
  }

  @Test
  void aMuteChangesTheExitCodeButNotTheFacts() {
    Problem muted = DOWN.with(Field.MUTED, Instant.EPOCH);
    Headline headline = headline(State.FAILED, Ha.ON, muted);
    assertThat(headline.isSuccess()).isTrue();
    assertThat(headline.line()).contains("1 of 2 guests runs");
    assertThat(headline.json(List.of(muted)).also().getFirst().words()).startsWith("muted: ");

    Problem removed = ProblemKind.IMAGE_REMOVED.problem().with(Field.MUTED, Instant.EPOCH);
    assertThat(headline(State.RUNNING, Ha.ON, removed).line()).startsWith("an alarm is muted");
  }

  @Test
  void dangerToDisksComesBeforeGuestsThatAreDown() {
    assertThat(headline(State.FAILED, Ha.ON, DOWN, ProblemKind.SPLIT_BRAIN.problem()).line())
        .startsWith("NOT PROTECTED: SPLIT BRAIN");
  }

  @Test
  void aHostThatIsNotReadyFailsAlthoughThatIsOnlyANotice() {
    Problem joining = ProblemKind.NOT_READY.problem().because("it is joining");
    assertThat(headline(State.RUNNING, Ha.ON, SLOW, joining))
        .isEqualTo(new Headline(Level.WARNING, "NOT READY: it is joining", true, false));
  }

  @Test
  void withoutRecordsTheLineIsAboutThisHost() {
    assertThat(Headline.of(USAGE, List.of(), Optional.empty()).line()).isEqualTo(USAGE.words());
    Headline.AsJson slow = Headline.of(USAGE, List.of(SLOW), Optional.empty()).json(List.of(SLOW));
    assertThat(slow.words()).startsWith("protected, but the storage is slow").endsWith("seconds");
    assertThat(slow.remedy()).hasValue("check the storage");
    assertThat(slow.also()).isEmpty();
  }
}
