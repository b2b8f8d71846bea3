// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.events.Messenger.Peer;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.ha.record.PublishedAlarms;
import dev.leasehold.ha.record.PublishedAlarms.Message;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Which messages a whole cluster sends. Three hosts poll in step, and read each other's alarms. The
 * simulator's scenarios cover absent hosts and crashes.
 */
class MessengerTest {
  private static final Instant START = Instant.parse("2027-01-01T00:00:00Z");
  private static final Problem DENIED = ProblemKind.IMAGE_DENIED.ofGuest("db");
  private static final Problem UNCOVERED = ProblemKind.HOST_LOSS_NOT_COVERED.ofHost("kvm2");
  private static final Problem SLOW = ProblemKind.STORAGE_SLOW.problem();
  private static final Problem HANG =
      ProblemKind.DISK_UNAVAILABLE.ofGuest("db").with(Field.STORAGE, "/nas");

  private final List<Message> sent = new ArrayList<>();
  private final List<Guest> guests = new ArrayList<>();
  private final List<Peer> formerHosts = new ArrayList<>();
  private final Host kvm1 = new Host(1);
  private final Host kvm2 = new Host(2);
  private final Host kvm3 = new Host(3);
  private final List<Host> hosts = List.of(kvm1, kvm2, kvm3);

  private long seconds;

  private final class Host implements Clock {
    private final String name;
    private final Member member;
    private final List<DaemonEvent> written = new ArrayList<>();
    private Liveness liveness = Liveness.ALIVE;
    private Duration clockError = Duration.ZERO;
    private boolean hasNotifier = true;
    private boolean canDeliver = true;

    /** Whether the producers of problems have yet to find out what is wrong. */
    private boolean isUndecided;

    private List<Problem> own = List.of();
    private PublishedAlarms published = PublishedAlarms.NONE;
    private EventLog events;

    Host(int hostId) {
      name = "kvm" + hostId;
      member = new Member(hostId, 1);
      restartDaemon();
    }

    private void restartDaemon() {
      events =
          new EventLog(
              this, (_, line) -> written.add(DaemonEvent.parse(wallTime(), line).orElseThrow()));
      events.incidents().nameHost(name);
      if (hasNotifier) {
        events.incidents().sendBy(it -> deliver(it.message()));
      }
      events.resume(List.copyOf(written));
      events.incidents().takeTurnsWith(() -> Optional.of(peers()));
    }

    private void deliver(Message message) {
      if (canDeliver) {
        sent.add(message);
        events.incidents().delivered(message);
      }
    }

    private List<Peer> peers() {
      Stream<Peer> others =
          hosts.stream()
              .filter(it -> it != this)
              .map(it -> new Peer(it.name, it.member, it.liveness, it.published));
      return Stream.concat(formerHosts.stream(), others).toList();
    }

    private void poll(List<Problem> foundByAll) {
      Report.Builder report = new Report.Builder(name);
      guests.forEach(report::addGuest);
      peers().stream()
          .filter(it -> it.liveness().isLive())
          .flatMap(it -> it.alarms().problemsOf(it.name()).stream())
          .forEach(report::addProblem);
      List<Problem> found = Stream.concat(own.stream(), foundByAll.stream()).toList();
      events.poll(report.build(), found, _ -> isUndecided);
      published = events.incidents().published();
    }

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
      return START.plusSeconds(seconds).plus(clockError);
    }
  }

  private void pass(int time, Problem... foundByAll) {
    for (long end = seconds + time; seconds < end; seconds += 2) {
      hosts.stream()
          .filter(it -> !it.liveness.isGone())
          .forEach(it -> it.poll(List.of(foundByAll)));
    }
  }

  /** Lets a host find these problems on itself for a while. */
  private void find(Host host, int time, Problem... problems) {
    host.own = List.of(problems);
    pass(time);
  }

  private static Problem[] ofGuests(int count, Problem problem) {
    return IntStream.range(0, count)
        .mapToObj(i -> problem.with(Field.GUEST, "vm" + i))
        .toArray(Problem[]::new);
  }

  private void addGuestWithoutCover(String name) {
    guests.add(
        new Guest(
            name,
            Optional.empty(),
            GuestState.RUNNING,
            "kvm2",
            true,
            Guest.Ha.BLOCKED,
            Optional.empty(),
            ""));
  }

  /** Returns the incident of each message that was delivered. */
  private List<String> told() {
    return sent.stream().map(it -> it.isEnd() ? "end of " + it.id() : it.id()).toList();
  }

  private void assertToldOnceWithItsEnd(String id) {
    assertThat(told()).containsExactly(id, "end of " + id);
  }

  // ---- who sends ----

  @Test
  void anAlarmIsSentOnceMoreIfAnotherHostHasSentItsEndAtTheSameTime() {
    pass(200, UNCOVERED);
    assertThat(sent).hasSize(1);
    Message alarm = sent.getFirst();
    Message end =
        new Message(
            alarm.id(),
            alarm.serial(),
            true,
            alarm.since(),
            alarm.at(),
            alarm.cause(),
            List.of(),
            List.of(),
            "it is over");
    PublishedAlarms alarms =
        new PublishedAlarms(List.of(), List.of(), false, List.of(end), List.of());
    formerHosts.add(new Peer("kvm4", new Member(4, 1), Liveness.LEFT, alarms));

    pass(600, UNCOVERED);

    assertThat(sent).extracting(Message::isEnd).containsExactly(false, false);
  }

  @Test
  void anAlarmOfOneHostIsToldEvenIfItIsOverAtTheNextPoll() {
    find(kvm3, 2, DENIED);
    find(kvm3, 120);

    assertToldOnceWithItsEnd("image_denied db");
    assertThat(sent.getLast().text()).contains("kvm3");
  }

  @Test
  void aProblemThatAllHostsFindIsToldOnceAlthoughTheirClocksDiffer() {
    kvm1.clockError = Duration.ofMinutes(10);
    kvm3.clockError = Duration.ofMinutes(-10);
    pass(120, ProblemKind.STORAGE_NEARLY_FULL.problem());
    kvm2.clockError = Duration.ofDays(2);
    pass(120);

    assertToldOnceWithItsEnd("storage_nearly_full");
  }

  @Test
  void otherHostsSendForABrokenSenderAndForADeadOne() {
    kvm1.canDeliver = false;
    find(kvm1, 60, DENIED);
    kvm2.liveness = Liveness.DEAD;
    find(kvm1, 90);

    assertToldOnceWithItsEnd("image_denied db");
  }

  @Test
  void nobodyWaitsForAHostWithoutANotifier() {
    kvm1.hasNotifier = false;
    kvm1.restartDaemon();
    find(kvm1, 10, DENIED);
    assertThat(told()).containsExactly("image_denied db");

    find(kvm1, 120);
    assertToldOnceWithItsEnd("image_denied db");
  }

  @Test
  void aProblemInAnotherLockspaceIsNotEndedByHostsThatCannotSeeIt() {
    find(kvm3, 120, ProblemKind.HOST_SILENT.ofHost("kvm1").with(Field.LOCKSPACE, "lvm"));
    assertThat(told()).containsExactly("host kvm1 in lvm");

    find(kvm3, 120);
    assertToldOnceWithItsEnd("host kvm1 in lvm");
  }

  // ---- restarts, reinstallations and upgrades ----

  @Test
  void restartsOfDaemonsRepeatNothingAndLoseNoEnd() {
    find(kvm2, 60, DENIED);
    hosts.forEach(Host::restartDaemon);
    pass(120);
    hosts.forEach(Host::restartDaemon);
    find(kvm2, 120);
    hosts.forEach(Host::restartDaemon);
    pass(120);

    assertToldOnceWithItsEnd("image_denied db");
  }

  @Test
  void aShareIsNotSaidToWorkWhileANewDaemonHasYetToProbeIt() {
    find(kvm2, 60, HANG);
    kvm2.restartDaemon();
    kvm2.isUndecided = true;
    find(kvm2, 60);
    find(kvm2, 60, HANG);

    assertThat(told()).containsExactly("disks on /nas");
  }

  @Test
  void aHostThatComesBackDoesNotRepeatAnEndThatItHasMissed() {
    find(kvm2, 60, DENIED);
    kvm1.liveness = Liveness.LEFT;
    find(kvm2, 120);
    kvm1.liveness = Liveness.ALIVE;
    kvm1.restartDaemon();
    pass(120);

    assertToldOnceWithItsEnd("image_denied db");
  }

  @Test
  void theProblemOfAHostOutlastsItsDeathAndEndsWithItsReinstallation() {
    find(kvm1, 60, ProblemKind.NO_WATCHDOG.problem());
    kvm1.liveness = Liveness.DEAD;
    pass(120);
    assertThat(told()).containsExactly("no_watchdog on kvm1");

    formerHosts.add(new Peer("kvm1", new Member(9, 1), Liveness.DEAD, kvm1.published));
    kvm1.written.clear();
    kvm1.restartDaemon();
    kvm1.liveness = Liveness.ALIVE;
    find(kvm1, 300);
    assertToldOnceWithItsEnd("no_watchdog on kvm1");
  }

  @Test
  void anUpgradeDoesNotEndTheLostCoverThatHadAnotherId() {
    String former =
        """
        event=incident problem=host_loss_not_covered lockspace="leasehold" \
        incident="host_loss_not_covered kvm2" stage="begun" step=1 host="kvm2" \
        severity="warning" quiet="told by another host" msg="no cover"\
        """;
    kvm1.written.add(DaemonEvent.parse(START, former).orElseThrow());
    kvm1.restartDaemon();
    pass(200, UNCOVERED);

    assertThat(told()).containsExactly("cover");
  }

  // ---- what is one incident ----

  @Test
  void aFlappingProblemIsSoonHeldOpen() {
    for (int i = 0; i < 20; i++) {
      find(kvm2, 10, DENIED);
      find(kvm2, 20);
    }
    pass(120);

    assertThat(told()).hasSizeLessThanOrEqualTo(6).endsWith("end of image_denied db");
  }

  @Test
  void aFullShareThatHaltsManyGuestsIsOneIncident() {
    find(kvm2, 60, ofGuests(80, ProblemKind.GUEST_HALTED.problem().with(Field.HALT, "no_space")));
    find(kvm2, 60);

    assertToldOnceWithItsEnd("halted guests on kvm2");
  }

  @Test
  void eachHangOfAShareIsOneIncidentWithTheCoverThatItCosts() {
    for (int i = 0; i < 2; i++) {
      kvm2.own = List.of(ofGuests(12, HANG));
      pass(200, UNCOVERED);
      find(kvm2, 60);
      assertToldOnceWithItsEnd("disks on /nas");
      sent.clear();
    }
  }

  @Test
  void aConsequenceThatOutlastsItsCauseGetsItsOwnMessage() {
    pass(200, ProblemKind.HOST_UNFIT.ofHost("kvm1"), UNCOVERED);
    pass(200, UNCOVERED);

    assertThat(told()).containsExactly("host_unfit kvm1", "end of host_unfit kvm1", "cover");
  }

  @Test
  void aFurtherGuestWithoutCoverIsNews() {
    addGuestWithoutCover("db");
    pass(300, UNCOVERED);
    assertThat(told()).containsExactly("cover");

    addGuestWithoutCover("web");
    pass(300, UNCOVERED);
    assertThat(told()).containsExactly("cover", "cover");
  }

  @Test
  void aMuteIsNoEnd() {
    Problem full = ProblemKind.STORAGE_NEARLY_FULL.problem();
    pass(60, full);
    pass(120, full.with(Field.MUTED, START));

    assertThat(told()).containsExactly("storage_nearly_full");
  }

  @Test
  void slowStorageDoesNotEndWhenItDelaysARenewal() {
    find(kvm2, 120, SLOW);
    kvm2.liveness = Liveness.LATE;
    pass(20);
    kvm2.liveness = Liveness.ALIVE;
    pass(60);

    assertThat(told()).containsExactly("storage_slow");
  }

  @Test
  void slowStorageHidesNeitherTheEndOfAnOutageNorTheNextOutage() {
    find(kvm2, 120, SLOW);
    for (int i = 0; i < 2; i++) {
      sent.clear();
      find(kvm3, 20, ProblemKind.LEASE_AT_RISK.problem());
      find(kvm3, 120, SLOW);
      assertToldOnceWithItsEnd("storage");
    }
  }

  // ---- more incidents than an offer has room for ----

  @Test
  void eachOfManyIncidentsIsToldOnceWithItsEnd() {
    Problem[] flaws = ofGuests(70, ProblemKind.RECORD_INCOMPLETE.problem());
    for (int i = 0; i < 7; i++) {
      find(kvm2, 30, flaws);
      seconds += 600; // Ten problems of one kind are announced in ten minutes.
    }
    pass(60);
    assertThat(told()).hasSize(70).doesNotHaveDuplicates();

    sent.clear();
    find(kvm2, 90, List.of(flaws).subList(1, 70).toArray(Problem[]::new));
    assertThat(told()).containsExactly("end of record_incomplete vm0");
  }
}
