// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import static dev.leasehold.cluster.Liveness.ALIVE;
import static dev.leasehold.cluster.Liveness.DEAD;
import static dev.leasehold.cluster.Liveness.FENCED;
import static dev.leasehold.cluster.Liveness.LEFT;
import static dev.leasehold.cluster.Liveness.UNKNOWN;
import static dev.leasehold.cluster.Liveness.UNRESPONSIVE;
import static dev.leasehold.ha.record.SampleRecords.KVM1;
import static dev.leasehold.ha.record.SampleRecords.THEN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.LeaseVersion.WithBallot;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.StoreLoss;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HolderNote;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/**
 * The rules that no scenario file can show, because the simulator has no clones, no forged leases,
 * and the same host id and timeouts for a host everywhere. The guest ran on kvm1, and kvm2 decides
 * unless a test says otherwise.
 */
class GuestMachineTest {
  private static final Member KVM2 = new Member(2, 1);
  private static final Member DESTINATION = new Member(4, 1);
  private static final Member KVM1_AFTER_BOOT = new Member(1, 2);
  private static final Member KVM1_WITH_NEW_ID = new Member(3, 1);

  private static final RestartPolicy HA = new RestartPolicy(RestartPolicy.Scope.ALL, List.of(), 0);

  /** No test lets more seconds pass at once. */
  private static final int LONG = 600;

  /** What the storage has for each disk's lease, if that is not the version in the record. */
  private final Map<String, LeaseVersion> leases = new HashMap<>();

  private final Map<Member, Liveness> liveness = new HashMap<>();
  private final List<Offer> offers = new ArrayList<>();
  private Optional<LeaseVersion> unfinished = Optional.empty();
  private List<Member> sharers = List.of();
  private Map<Long, Long> ballots = Map.of();
  private List<HolderNote> notes = List.of();
  private GuestRecord record = SampleRecords.of("web");
  private GuestNote note = GuestNote.NONE;
  private Optional<GuestView.LocalProcess> process = Optional.empty();
  private List<StoreLoss> losses = List.of();
  private String machine = "m2";
  private Member me = KVM2;
  private int fireTimeout = 60;
  private boolean doubtsHeartbeats;
  private long joinedAt = -LONG;
  private long second;
  private Optional<Decision> last = Optional.empty();

  // ---- which host starts a lost guest, and when ----

  @Test
  void aHostWhoseWatchdogFiresLaterIsWaitedForThatMuchLonger() {
    fireTimeout = 30;
    liveness.put(KVM1, DEAD);
    assertThat(secondsUntil(Action.RESTART)).contains(30);
  }

  @Test
  void aFencedHostIsNotWaitedForWhateverItsWatchdog() {
    fireTimeout = 30;
    liveness.put(KVM1, FENCED);
    assertThat(secondsUntil(Action.RESTART)).contains(0);
  }

  @Test
  void aHostThatHasJustJoinedGivesTheOthersAMinuteToComeBack() {
    joinedAt = 0;
    liveness.put(KVM1, DEAD);
    assertThat(secondsUntil(Action.RESTART)).contains(60);
  }

  @Test
  void aHostThatIsBackUnderAnotherIdHasAMinuteForItsGuests() {
    liveness.putAll(Map.of(KVM1, DEAD, KVM1_WITH_NEW_ID, ALIVE));
    offers.add(SampleOffers.of("m1", KVM1_WITH_NEW_ID, THEN, List.of()));
    assertThat(secondsUntil(Action.RESTART)).contains(60);
  }

  /** Only that host knows which of its guests were stopped by hand while the storage was away. */
  @Test
  void aHostThatHasLeftAfterALossHasAMinuteForItsGuests() {
    liveness.put(KVM1, LEFT);
    assertThat(secondsUntil(Action.RESTART)).contains(60);
  }

  @Test
  void underAnotherIdAHostWaitsOnlyForItsFormerWatchdog() {
    decideOnKvm1As(KVM1_WITH_NEW_ID);
    fireTimeout = 30;
    liveness.put(KVM1, DEAD);
    assertThat(secondsUntil(Action.RESTART)).contains(30);
  }

  @Test
  void aCloneDoesNotTakeTheGuestsOfItsTwinForItsOwn() {
    record = SampleRecords.of("web", 1, "a TPM", 0);
    liveness.put(KVM1, FENCED);
    decideOnKvm1As(KVM2);
    assertStaysDown(GuestReason.BOUND);

    decideOnKvm1As(KVM1_AFTER_BOOT);
    assertThat(decide().action()).isEqualTo(Action.RESTART);
  }

  @Test
  void aHostThatHasRejoinedWaitsHalfAMinuteForTheCauseOfAnEndAndThenRestartsNothing() {
    decideOnKvm1As(KVM1_AFTER_BOOT);
    note =
        note.withEnding(
            Optional.of(GuestNote.Ending.unseen("web", RunId.ofPid(42), GuestNote.Cause.OPEN)));
    assertThat(decide().reason()).isEqualTo(GuestReason.CRASH_UNRECORDED);
    assertThat(secondsUntil(Action.RECORD_UNKNOWN_END)).contains(30);
  }

  // ---- the record and the leases must agree ----

  @Test
  void forgedLeasesRestartNoGuestThatHasEnded() {
    record = record.ended(End.ON_PURPOSE);
    leases.put("/web", held(KVM1, 5));
    liveness.put(KVM1, FENCED);
    assertStaysDown(GuestReason.PLAIN);
  }

  @Test
  void aWithdrawnRecordRestartsNothing() {
    record = record.withdrawn();
    liveness.put(KVM1, FENCED);
    assertStaysDown(GuestReason.RECORD_UNFIT);
  }

  @Test
  void aGuestThatWasLostInASnapshotStaysDownAndItsImagesAreNamed() {
    record = SampleRecords.of("web", 1, "", 0, "/web", "/overlay");
    liveness.put(KVM1, FENCED);
    assertStaysDown(GuestReason.DISKS_CHANGING);
    assertThat(decide().message(Instant::toString)).contains("its images were /web, /overlay;");
  }

  @Test
  void aCrashedGuestWaitsForItsWritesAndStaysDownIfSomebodyHasHadItsDisk() {
    record = record.ended(End.CRASHED);
    decideOnKvm1As(KVM1);
    assertThat(decide().reason()).isEqualTo(GuestReason.LEASES_IN_USE);

    leases.put("/web", free(KVM1, 5));
    assertThat(decide().action()).isEqualTo(Action.RESTART);

    leases.put("/web", free(KVM1, 6));
    assertStaysDown(GuestReason.DISKS_USED);
  }

  @Test
  void anUnresponsiveHostIsFencedOnlyForAGuestThatStillHasItsLease() {
    liveness.put(KVM1, UNRESPONSIVE);
    assertThat(decide().action()).isEqualTo(Action.FENCE);

    leases.put("/web", free(KVM1, 5));
    assertThat(decide().action()).isEqualTo(Action.NONE);
  }

  @Test
  void anOutageAnnouncesNoFailover() {
    liveness.put(KVM1, UNRESPONSIVE);
    assertThat(decide().state()).isEqualTo(GuestState.FAILING_OVER);

    doubtsHeartbeats = true;
    assertThat(decide().state()).isEqualTo(GuestState.UNKNOWN);
  }

  @Test
  void aLostGuestWithALocalDiskIsToBeStartedByHandOnlyOnItsOwnHost() {
    record = SampleRecords.of("web", 1, "the local disk /d", 0);
    record = record.with(record.guest().packed(false, Optional.empty(), Optional.empty(), 0));
    liveness.put(KVM1, DEAD);
    assertThat(decide().message(Instant::toString)).endsWith("only on host kvm1: virsh start web");
  }

  /** A wait for the leases is no failed attempt, of which there are only ten after an outage. */
  @Test
  void afterAnOutageAGuestWaitsUntilTheFormerGenerationOfItsHostIsDead() {
    note = note.withOutage(Optional.of(new GuestNote.Outage(record.ended(End.STORE_LOST), "")));
    record = record.with(record.guest().packed(false, Optional.empty(), Optional.empty(), 0));
    decideOnKvm1As(KVM1_WITH_NEW_ID);
    for (Liveness former : List.of(UNKNOWN, UNRESPONSIVE)) {
      liveness.put(KVM1, former);
      assertStaysDown(GuestReason.LEASES_IN_USE);
    }
    liveness.put(KVM1, DEAD);
    assertThat(decide().action()).isEqualTo(Action.START_AFTER_OUTAGE);
  }

  @Test
  void oneFreeLeaseOfTwoDoesNotCountAsAStop() {
    GuestRecord web = SampleRecords.withDisks(List.of("/a", "/b"), List.of());
    record =
        GuestRecord.of(
            web.guest(),
            record.run(),
            List.of(new RecordedLease("a", "/a", 5), new RecordedLease("b", "/b", 5)));
    leases.put("/a", free(KVM1, 5));
    liveness.put(KVM1, FENCED);
    assertStaysDown(GuestReason.DISKS_CHANGING);

    leases.put("/b", free(KVM2, 7));
    assertStaysDown(GuestReason.DISKS_USED);
  }

  /** Another host's ballot has completed the acquisition, so no process will release the lease. */
  @Test
  void aLeaseThatAFailedStartHasLeftWithThisHostIsNotWaitedFor() {
    leases.put("/web", held(KVM2, 7));
    liveness.put(KVM1, FENCED);
    assertStaysDown(GuestReason.DISKS_USED);
  }

  /** The next restart gets the version after that ballot, and is refused unless it expects that. */
  @Test
  void theUnfinishedBallotOfAFailedRestartIsCounted() {
    record = record.attempted(record.leases(), List.of(), Optional.empty());
    unfinished = Optional.of(held(DESTINATION, 6));
    ballots = Map.of(DESTINATION.hostId(), 6L);
    liveness.putAll(Map.of(KVM1, FENCED, DESTINATION, DEAD));
    assertThat(decide().action()).isEqualTo(Action.RESTART);
    assertThat(examine(0, hosts()).leases().untouched())
        .map(RecordedLease::lver)
        .containsExactly(6L);
  }

  // ---- migrations ----

  /** The source has marked its lease as shared, but has not freed the leader record. */
  @Test
  void aHalfWrittenOfferFailsOverOnlyIfNoHostHasTakenIt() {
    liveness.putAll(Map.of(KVM1, FENCED, DESTINATION, ALIVE));
    sharers = List.of(KVM1);
    assertThat(decide().action()).isEqualTo(Action.RESTART);

    ballots = Map.of(DESTINATION.hostId(), 6L);
    sharers = List.of(KVM1, DESTINATION);
    assertThat(decide().reason()).isEqualTo(GuestReason.LEASES_IN_USE);

    sharers = List.of(KVM1);
    assertStaysDown(GuestReason.LOST_UNRECORDED);
  }

  /** A destination may take its share by a ballot, as a backup does. */
  @Test
  void aDeadSharerOfAStoppedGuestIsAnAlarmUnlessItsNoteNamesAnotherHolder() {
    record = record.ended(End.ON_PURPOSE);
    leases.put("/web", free(DESTINATION, 6));
    ballots = Map.of(DESTINATION.hostId(), 6L);
    sharers = List.of(DESTINATION);
    liveness.put(DESTINATION, ALIVE);
    assertStaysDown(GuestReason.PLAIN);

    liveness.put(DESTINATION, DEAD);
    assertStaysDown(GuestReason.LOST_UNRECORDED);

    notes =
        List.of(
            new HolderNote(
                true, false, 4, 1, 6, 0, 7, 0, "backup", Optional.empty(), "kvm4", "/web"));
    assertStaysDown(GuestReason.PLAIN);
  }

  @Test
  void theShareOfAHostThatHasDiedBeforeTheRecordedRunPreventsNoFailover() {
    liveness.putAll(Map.of(KVM1, FENCED, DESTINATION, DEAD));
    ballots = Map.of(DESTINATION.hostId(), 5L);
    sharers = List.of(DESTINATION);
    assertThat(decide().action()).isEqualTo(Action.RESTART);
  }

  // ---- a process that has unplugged its last leased disk ----

  /** The record still names the lease, so the other hosts are going to restart the guest. */
  @Test
  void aProcessWithoutLeasesIsKilledWhenItsHostLosesTheStore() {
    runOnKvm1(/* hasLeases= */ false, /* isSuspended= */ false);
    assertThat(decide().action()).isNotEqualTo(Action.KILL);

    losses = List.of(lossOfStore(KVM1, Set.of(), false));
    assertThat(decide().action()).isEqualTo(Action.KILL);
  }

  @Test
  void aProcessIsNotKilledForALossThatIsOverOrNotItsOwnOrStopsItAnyway() {
    runOnKvm1(/* hasLeases= */ false, /* isSuspended= */ false);
    for (StoreLoss loss :
        List.of(
            lossOfStore(KVM1, Set.of(), true),
            lossOfStore(KVM1_WITH_NEW_ID, Set.of(), false),
            new StoreLoss("other", Optional.of(KVM1), Set.of(), false),
            lossOfStore(KVM1, Set.of(record.run().id().pid()), false))) {
      losses = List.of(loss);
      assertThat(decide().action()).as("%s", loss).isNotEqualTo(Action.KILL);
    }
  }

  @Test
  void aProcessIsNotKilledIfItHasLeasesOrIsSuspendedOrHasNoHa() {
    losses = List.of(lossOfStore(KVM1, Set.of(), false));
    runOnKvm1(/* hasLeases= */ true, /* isSuspended= */ false);
    assertThat(decide().action()).isNotEqualTo(Action.KILL);

    runOnKvm1(/* hasLeases= */ false, /* isSuspended= */ true);
    assertThat(decide().action()).isNotEqualTo(Action.KILL);

    record = record.with(record.guest().packed(false, Optional.empty(), Optional.empty(), 0));
    runOnKvm1(/* hasLeases= */ false, /* isSuspended= */ false);
    assertThat(decide().action()).isNotEqualTo(Action.KILL);
  }

  private void runOnKvm1(boolean hasLeases, boolean isSuspended) {
    decideOnKvm1As(KVM1);
    process =
        Optional.of(
            new GuestView.LocalProcess(
                record.run().id(),
                record.guest().name(),
                false,
                !isSuspended,
                isSuspended,
                isSuspended,
                false,
                Optional.empty(),
                hasLeases ? 1 : 0,
                Optional.of(record)));
  }

  private static StoreLoss lossOfStore(Member member, Set<Integer> stopped, boolean isOver) {
    return new StoreLoss(LeaseholdConfig.LOCKSPACE, Optional.of(member), stopped, isOver);
  }

  // ---- the cluster ----

  private static LeaseVersion held(Member owner, long lver) {
    return new LeaseVersion(owner, lver, false);
  }

  private static LeaseVersion free(Member owner, long lver) {
    return new LeaseVersion(owner, lver, true);
  }

  /** Has a host with the machine id of kvm1 decide, which has just joined. */
  private void decideOnKvm1As(Member member) {
    machine = "m1";
    me = member;
    joinedAt = second;
  }

  private MembershipView hosts() {
    Map<Member, Liveness> all = new HashMap<>(liveness);
    all.put(me, ALIVE);
    return new MembershipView(me, all, List.of());
  }

  // ---- the controller ----

  private void assertStaysDown(GuestReason reason) {
    assertThat(secondsUntil(Action.RESTART)).isEmpty();
    assertThat(decide().reason()).isEqualTo(reason);
  }

  /** Decides once a second until the machine asks for an action; empty if it never does. */
  private Optional<Integer> secondsUntil(Action action) {
    for (int passed = 0; passed < LONG; passed++, second++) {
      if (decide().action() == action) {
        return Optional.of(passed);
      }
    }
    return Optional.empty();
  }

  /** Decides on a view whose findings are fresh. */
  private Decision decide() {
    long nanos = Duration.ofSeconds(second).toNanos();
    Instant now = THEN.plusSeconds(second);
    MembershipView hosts = hosts();
    GuestView.Host host =
        new GuestView.Host(
            new Ports.Settings(machine, "here", "/leases", HA, Duration.ofMinutes(5)),
            nanos,
            now,
            Optional.of(me),
            fireTimeout,
            Optional.empty(),
            true,
            false,
            true,
            doubtsHeartbeats,
            losses,
            Duration.ZERO,
            Duration.ofSeconds(20));
    FailoverFacts facts =
        new FailoverFacts(
            List.of(record), offers, Map.of(), it -> !hosts.liveness(it).isGone(), HA::rank, now);
    ClusterSnapshot cluster =
        new ClusterSnapshot(
            nanos,
            hosts,
            Duration.ofSeconds(joinedAt).toNanos(),
            Map.of(),
            facts,
            new ClusterSnapshot.Forecast(facts),
            HA,
            List.of("key"));
    boolean isOverdue = RecordedLeases.overdueOwner(record, hosts).isPresent();
    GuestView view =
        new GuestView(
            host,
            Optional.of(cluster),
            Optional.of(record),
            process,
            note,
            Optional.of(examine(nanos, hosts)),
            new GuestView.Progress(
                last,
                Action.NONE,
                GuestView.Comparison.NOT_DUE,
                true,
                GuestView.Leftover.NONE,
                GuestView.Attempts.NONE),
            new GuestView.Turn(
                100,
                false,
                true,
                Optional.empty(),
                Optional.empty(),
                false,
                Optional.empty(),
                false,
                isOverdue),
            Optional.empty());
    Decision decision = GuestMachine.decide(view);
    last = Optional.of(decision);
    return decision;
  }

  private Examination examine(long nanos, MembershipView hosts) {
    GuestRecord run = note.outage().map(GuestNote.Outage::run).orElse(record);
    Map<RecordedLease, LeaseEvidence.Reading> states = new LinkedHashMap<>();
    for (RecordedLease lease : run.leases()) {
      LeaseVersion leader =
          leases.getOrDefault(lease.disk(), held(run.run().member(), lease.lver()));
      states.put(
          lease,
          new LeaseEvidence.Reading(
              new WithBallot(leader, unfinished, sharers, ballots),
              notes,
              LeaseEvidence.LaterUse.UNKNOWN));
    }
    return new Examination(
        nanos,
        nanos,
        Optional.of(run),
        Examination.RecordFile.READ,
        Examination.Policies.DEFAULT,
        LeaseEvidence.of(run, hosts, states),
        false,
        false,
        Optional.empty(),
        Optional.empty());
  }
}
