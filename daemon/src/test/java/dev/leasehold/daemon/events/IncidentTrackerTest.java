// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.ha.record.PublishedAlarms;
import dev.leasehold.lease.Clock;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.Report.Guest.State;
import dev.leasehold.report.status.Incidents;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Which messages a whole cluster sends. Three hosts poll in step, and read each other's alarms. */
class IncidentTrackerTest implements Clock {
  private static final Instant START = Instant.parse("2027-01-01T00:00:00Z");
  private static final Problem SILENT = about(ProblemKind.HOST_SILENT, "kvm1");
  private static final Problem COMING = about(ProblemKind.FAILOVER_COMING, "kvm1");
  private static final Problem OFFLINE =
      about(ProblemKind.HOST_OFFLINE, "kvm1").with(Field.SINCE, START.plusSeconds(10));
  private static final Problem UNCOVERED = about(ProblemKind.HOST_LOSS_NOT_COVERED, "kvm2");
  private static final Problem DENIED = ProblemKind.IMAGE_DENIED.problem().with(Field.GUEST, "db");

  private final List<DaemonEvent> sent = new ArrayList<>();
  private final Host kvm1 = new Host("kvm1");
  private final Host kvm2 = new Host("kvm2");
  private final Host kvm3 = new Host("kvm3");
  private final List<Host> hosts = List.of(kvm1, kvm2, kvm3);

  private volatile long seconds;
  private List<Guest> guests = guests(State.RUNNING, "kvm1", 0);

  private final class Host {
    private final String name;
    private final List<DaemonEvent> written = new ArrayList<>();
    private boolean isOn = true;
    private boolean hasStorage = true;
    private boolean canDeliver = true;
    private boolean isUndecided;
    private List<Problem> own = List.of();
    private PublishedAlarms published = PublishedAlarms.NONE;
    private EventLog events;

    Host(String name) {
      this.name = name;
      this.events = newDaemon();
    }

    private EventLog newDaemon() {
      EventLog log = new EventLog(IncidentTrackerTest.this, (_, line) -> take(line));
      log.notifyBy(
          new Notifier(canDeliver ? "true" : "false", name, IncidentTrackerTest.this, _ -> {}),
          100);
      log.resume(written);
      return log;
    }

    private void take(String line) {
      DaemonEvent event = DaemonEvent.parse(wallTime(), line).orElseThrow();
      written.add(event);
      if (event.notifies() && canDeliver) {
        sent.add(event);
      }
    }

    private Report report(List<Problem> problems) {
      Report.Builder report = new Report.Builder(name);
      guests.forEach(report::addGuest);
      problems.forEach(report::addProblem);
      events.incidents().report(report);
      return report.build();
    }

    private void poll(List<Problem> ofCluster) {
      List<Problem> found = new ArrayList<>(own);
      if (hasStorage) {
        found.addAll(ofCluster);
        published = events.incidents().published();
        List<Peers.Peer> others =
            hosts.stream()
                .filter(it -> it != this)
                .map(it -> new Peers.Peer(it.name, !it.isOn, it.published))
                .toList();
        events.incidents().setPeers(new Peers(name, others));
      }
      events.problems().update(found, _ -> isUndecided);
      events.incidents().update(report(events.problems().shown(found)));
      events.flush(Duration.ofMinutes(1));
    }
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
    return START.plusSeconds(seconds);
  }

  private static Problem about(ProblemKind kind, String host) {
    return kind.problem().with(Field.HOST, host);
  }

  private static List<Guest> guests(State state, String host, long startedAt) {
    Optional<Instant> start =
        Optional.of(START.plusSeconds(startedAt)).filter(_ -> state == State.RUNNING);
    return IntStream.range(0, 3)
        .mapToObj(
            i ->
                new Guest(
                    "web" + i,
                    Optional.empty(),
                    state,
                    host,
                    true,
                    Guest.Ha.ON,
                    Optional.empty(),
                    "",
                    Optional.empty(),
                    Optional.empty(),
                    Optional.empty(),
                    start))
        .toList();
  }

  private void pass(int time, Problem... ofCluster) {
    for (long end = seconds + time; seconds < end; seconds += 2) {
      hosts.stream().filter(it -> it.isOn).forEach(it -> it.poll(List.of(ofCluster)));
    }
  }

  private List<String> stages() {
    return sent.stream()
        .map(it -> it.fact(DaemonEvent.INCIDENT) + " " + it.fact(DaemonEvent.STAGE))
        .toList();
  }

  private void restartOn(Host host) {
    guests = guests(State.RUNNING, host.name, seconds);
    for (Guest guest : guests) {
      host.events.ofCluster(
          EventName.GUEST_RESTARTED,
          Map.of("guest", guest.name(), "lost_with", "kvm1"),
          "restarted");
    }
  }

  /** Plays the absence of kvm1 from the first missed heartbeat to the restart of its guests. */
  private void failOver(Runnable meanwhile) {
    guests = guests(State.FAILING_OVER, "kvm1", 0);
    pass(40, SILENT, COMING, UNCOVERED);
    meanwhile.run();
    pass(60, SILENT, COMING.withSeverity(Problem.Severity.CRITICAL), UNCOVERED);
    kvm1.isOn = false;
    pass(4, OFFLINE, UNCOVERED, about(ProblemKind.GUEST_DOWN, "kvm1").with(Field.GUEST, "web0"));
    restartOn(kvm3);
    pass(600, OFFLINE, UNCOVERED);
  }

  private void bringBack() {
    kvm1.isOn = true;
    kvm1.hasStorage = true;
    kvm1.own = List.of();
    kvm1.events = kvm1.newDaemon();
    pass(30, UNCOVERED);
    pass(600);
  }

  @Test
  void aPowerCutIsThreeMessagesAndIsShownOnAllHostsTheNextMorning() {
    pass(10);
    kvm1.isOn = false;
    failOver(() -> {});
    bringBack();

    assertThat(stages()).containsExactly("host kvm1 begun", "host kvm1 settled", "host kvm1 over");
    for (DaemonEvent message : sent.subList(1, 3)) {
      assertThat(message.message()).contains("web2 was restarted on kvm3 after about 104 s");
    }
    seconds += 8 * 3600;
    kvm2.events = kvm2.newDaemon();
    pass(10);
    for (Host host : hosts) {
      assertThat(host.report(List.of()).endedIncidents())
          .extracting(Report.EndedIncident::summary)
          .containsExactly(sent.getLast().message());
    }
    seconds += 24 * 3600;
    assertThat(kvm1.report(List.of()).endedIncidents()).isEmpty();
  }

  @Test
  void aHostWithoutStorageIsFourMessages() {
    pass(10);
    kvm1.hasStorage = false;
    kvm1.own = List.of(ProblemKind.LEASE_AT_RISK.problem());
    failOver(
        () ->
            kvm1.own =
                List.of(ProblemKind.LEASE_LOST.problem(), ProblemKind.FAILOVER_FAILS.problem()));
    bringBack();

    assertThat(stages())
        .containsExactlyInAnyOrder(
            "storage begun", "host kvm1 begun", "host kvm1 settled", "host kvm1 over");
    assertThat(kvm1.report(List.of()).endedIncidents())
        .extracting(Report.EndedIncident::id)
        .containsExactly("host kvm1");
  }

  @Test
  void anotherHostSpeaksIfTheCommandFailsOrTheSenderDies() {
    kvm1.canDeliver = false;
    kvm1.events = kvm1.newDaemon();
    kvm1.own = List.of(DENIED);
    pass(60);
    assertThat(stages()).containsExactly("image_denied db begun");

    kvm2.isOn = false;
    kvm1.own = List.of();
    pass(90);
    assertThat(stages()).containsExactly("image_denied db begun", "image_denied db over");
  }

  @Test
  void restartsOfDaemonsRepeatNothingAndLoseNoEnd() {
    kvm2.own = List.of(DENIED);
    pass(60);
    hosts.forEach(it -> it.events = it.newDaemon());
    pass(120);
    kvm2.own = List.of();
    hosts.forEach(it -> it.events = it.newDaemon());
    pass(120);

    assertThat(stages()).containsExactly("image_denied db begun", "image_denied db over");
  }

  @Test
  void theDeathOfAHostDoesNotEndItsProblemsAndHidesNoOther() {
    kvm1.own = List.of(ProblemKind.NO_WATCHDOG.problem());
    pass(60);
    kvm1.isOn = false;
    failOver(() -> kvm2.own = List.of(DENIED));

    assertThat(stages())
        .containsExactly(
            "no_watchdog on kvm1 begun",
            "host kvm1 begun",
            "image_denied db begun",
            "host kvm1 settled");
  }

  @Test
  void aConsequenceThatOutlastsItsCauseGetsItsOwnMessage() {
    pass(10);
    pass(200, OFFLINE, UNCOVERED);
    pass(600, UNCOVERED);

    assertThat(stages())
        .containsExactly("host kvm1 begun", "host kvm1 over", "host_loss_not_covered kvm2 begun");
  }

  @Test
  void aFullShareThatHaltsManyGuestsIsOneIncident() {
    Problem halted = ProblemKind.GUEST_HALTED.problem().with(Field.HALT, "no_space");
    kvm2.own = IntStream.range(0, 8).mapToObj(i -> halted.with(Field.GUEST, "vm" + i)).toList();
    pass(120);
    kvm2.own = List.of();
    pass(120);

    assertThat(stages())
        .containsExactly("halted guests on kvm2 begun", "halted guests on kvm2 over");
  }

  @Test
  void aProblemThatEachHostFindsOnItselfIsToldOnce() {
    pass(10);
    pass(120, ProblemKind.STORAGE_NEARLY_FULL.problem());
    pass(120);

    assertThat(stages()).containsExactly("storage_nearly_full begun", "storage_nearly_full over");
  }

  @Test
  void theCoverThatAHangingShareCostsIsNoIncidentOfItsOwn() {
    kvm1.own =
        List.of(
            ProblemKind.DISK_UNAVAILABLE
                .problem()
                .with(Field.GUEST, "db")
                .with(Field.STORAGE, "/srv"));
    pass(200, UNCOVERED);
    kvm1.own = List.of();
    pass(120);

    assertThat(stages()).containsExactly("disks on /srv begun", "disks on /srv over");
  }

  @Test
  void aSecondFaultOfTheSameHostIsToldAgain() {
    pass(10);
    for (int i = 0; i < 2; i++) {
      pass(60, SILENT);
      pass(60);
    }

    assertThat(stages())
        .containsExactly("host kvm1 begun", "host kvm1 over", "host kvm1 begun", "host kvm1 over");
  }

  @Test
  void restartsAfterAResetThatNobodyHasNoticedAreOneMessage() {
    pass(10);
    guests = guests(State.FAILING_OVER, "kvm1", 0);
    pass(2);
    restartOn(kvm3);
    pass(120);

    assertThat(stages()).containsExactly("host kvm1 over");
    assertThat(sent.getFirst().message()).contains("web0 was restarted", "web2 was restarted");
  }

  @Test
  void theSecondHangOfAShareWithManyGuestsIsToldAndPublished() {
    Problem hang = ProblemKind.DISK_UNAVAILABLE.problem().with(Field.STORAGE, "/nas");
    pass(10);
    for (int round = 0; round < 2; round++) {
      kvm2.own = IntStream.range(0, 12).mapToObj(i -> hang.with(Field.GUEST, "g" + i)).toList();
      pass(60);
      assertThat(kvm2.published.problems()).hasSize(12);
      kvm2.own = List.of();
      pass(60);
    }

    assertThat(stages())
        .containsExactly(
            "disks on /nas begun",
            "disks on /nas over",
            "disks on /nas begun",
            "disks on /nas over");
  }

  @Test
  void aSecondDeathIsToldWhileAGuestOfTheFirstIsStillDown() {
    Problem down = about(ProblemKind.GUEST_DOWN, "kvm1").with(Field.GUEST, "web0");
    pass(10);
    guests = guests(State.FAILED, "kvm1", 0);
    pass(200, OFFLINE, down);
    pass(600, down);
    sent.clear();

    kvm1.isOn = false;
    pass(100, SILENT, down);
    pass(600, about(ProblemKind.HOST_OFFLINE, "kvm1"), down);

    assertThat(stages()).containsExactly("host kvm1 worse", "host kvm1 settled");
  }

  @Test
  void restartedDaemonsSendNoEndWhileTheFinderHasYetToLookAgain() {
    kvm2.own = List.of(ProblemKind.SETUP_FLAW.problem());
    pass(60);
    hosts.forEach(it -> it.events = it.newDaemon());
    kvm2.own = List.of();
    kvm2.isUndecided = true;
    pass(120);

    assertThat(stages()).containsExactly("setup_flaw on kvm2 begun");
  }

  @Test
  void aNewDaemonPublishesItsOpenProblemsBeforeItsFirstPoll() {
    kvm2.own = List.of(DENIED);
    pass(60);

    assertThat(kvm2.newDaemon().incidents().published().problems())
        .extracting(Problem::kind)
        .containsExactly(DENIED.kind());
  }

  @Test
  void aHostThatComesBackDoesNotRepeatAnEndThatItHasMissed() {
    kvm2.own = List.of(DENIED);
    pass(60);
    kvm3.isOn = false;
    kvm2.own = List.of();
    pass(600);
    kvm3.isOn = true;
    kvm3.events = kvm3.newDaemon();
    pass(120);

    assertThat(stages()).containsExactly("image_denied db begun", "image_denied db over");
  }

  @Test
  void anAlarmThatIsOverAtTheNextPollIsTold() {
    pass(10);
    kvm2.own = List.of(DENIED);
    pass(2);
    kvm2.own = List.of();
    pass(120);

    assertThat(stages()).containsExactly("image_denied db begun", "image_denied db over");
  }

  @Test
  void aDeletedGuestIsNotSaidToBeDown() {
    guests = guests(State.FAILED, "kvm1", 0);
    pass(60, SILENT);
    guests = List.copyOf(guests(State.RUNNING, "kvm1", 0).subList(0, 1));
    pass(60);

    assertThat(stages()).endsWith("host kvm1 over");
    assertThat(sent.getLast().message()).contains("web0").doesNotContain("web1");
  }

  @Test
  void aDaemonThatHasNeverSeenAGuestRunGivesOnlyALowerBoundOfItsDowntime() {
    guests = guests(State.FAILING_OVER, "kvm1", 0);
    pass(12);
    restartOn(kvm1);
    pass(120);

    assertThat(sent.getLast().message()).contains("web0 was restarted on kvm1 after at least 12 s");
  }

  @Test
  void theOldOfferOfAReinstalledHostDoesNotMakeItAbsent() {
    Peers.Peer present = new Peers.Peer("kvm1", false, PublishedAlarms.NONE);
    Peers.Peer former = new Peers.Peer("kvm1", true, PublishedAlarms.NONE);

    assertThat(new Peers("kvm2", List.of(former, present)).named("kvm1")).contains(present);
  }

  @Test
  void aProblemFromBeforeTheFirstReportHasTheIncidentOfItsMessages() {
    Problem early = ProblemKind.NO_WATCHDOG.problem();
    kvm1.events.incidents().nameHost("kvm1");
    kvm1.events.problems().begin(early);
    kvm1.own = List.of(early);
    pass(20);

    assertThat(stages()).containsExactly("no_watchdog on kvm1 begun");
    assertThat(kvm1.written)
        .extracting(it -> it.fact(DaemonEvent.INCIDENT))
        .containsOnly("no_watchdog on kvm1");
  }

  @Test
  void aGuestThatIsDownFollowsOnlyFromItsOwnDisks() {
    Problem disk = ProblemKind.DISK_UNAVAILABLE.ofGuest("web0").with(Field.STORAGE, "/a");
    Problem other = ProblemKind.DISK_UNAVAILABLE.ofGuest("web1").with(Field.STORAGE, "/b");
    Problem halted = ProblemKind.GUEST_DOWN.problem().with(Field.END, "halted");
    Incidents incidents = new Incidents(List.of(disk, other), Optional.empty());

    assertThat(incidents.idOf(halted.with(Field.GUEST, "web1"))).isEqualTo("disks on /b");
    assertThat(incidents.idOf(halted.with(Field.GUEST, "web2"))).isEqualTo("guest web2");
    assertThat(incidents.idOf(UNCOVERED)).isEqualTo("disks on /a");
  }
}
