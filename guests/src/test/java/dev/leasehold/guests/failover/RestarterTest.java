// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import static dev.leasehold.guests.failover.SampleRecords.KVM1;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.Restarter.Leader;
import dev.leasehold.guests.failover.Restarter.Life;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** One rule each, as kvm2 sees the guests of kvm1. */
class RestarterTest implements Restarter.Site {
  private static final Member KVM2 = new Member(2, 1);

  /** An additional store, in which the hosts have each other's host ids. */
  private static final String FAR = StoreAddress.additional("/far", new UUID(1, 2)).lockspace();

  private static final Member KVM1_FAR = new Member(2, 7);
  private static final Member KVM2_FAR = new Member(1, 3);

  private final Map<UUID, GuestRecord> records = new HashMap<>();
  private final Map<String, Leader> leases = new HashMap<>();
  private final Map<String, Policy> policies = new HashMap<>();
  private final List<GuestStore.Offer> offers = new ArrayList<>();
  private final List<String> told = new ArrayList<>();
  private final RestartPolicy policy =
      new RestartPolicy(RestartPolicy.Which.ALL, List.of("dns", "db*"), 0, false);
  private final Restarter restarter = new Restarter(this, "m2", policy::rank);
  private Optional<String> failure = Optional.empty();
  private Optional<FailoverObstacle> obstacle = Optional.empty();
  private boolean awaitsCause;
  private Member kvm1IsNow = KVM1;
  private Runnable duringStart = () -> {};
  private long second;
  private long room = 100;

  private void ran(GuestRecord record) {
    records.put(record.uuid(), record);
    record.leases().forEach(it -> leases.put(it.name(), new Leader(KVM1, it.lver(), false)));
  }

  private List<GuestRecord> poll(Life kvm1) throws IOException {
    return restarter.poll(new Restarter.Cluster(KVM2, Map.of(KVM1, kvm1, KVM2, Life.LIVES)));
  }

  private void pass(int seconds, Life kvm1) throws IOException {
    for (int i = 0; i < seconds; i++, second++) {
      poll(kvm1).forEach(restarter::attempt);
    }
  }

  @Test
  void aLeaseThatWasNeverTakenHasNoLeader() {
    LeaderRecord fresh =
        LeaderRecord.freshPaxos(Name.of("LS"), Name.of("a"), Geometry.SECTOR_512, 1);
    assertThat(Restarter.Leader.of(fresh)).isEmpty();
    assertThat(Restarter.Leader.of(fresh.toBuilder().ownerId(-1).build())).isEmpty();
    assertThat(Restarter.Leader.of(fresh.toBuilder().ownerId(2).build())).isPresent();
  }

  @Test
  void aFewAtATimeInTheOrderThatIsSet() throws IOException {
    List.of("app", "db2", "web", "dns", "db1").forEach(name -> ran(SampleRecords.of(name)));
    IntStream.range(0, Restarter.AT_ONCE).forEach(i -> ran(SampleRecords.of("worker" + i)));
    assertThat(poll(Life.OFF))
        .extracting(it -> it.guest().name())
        .hasSize(Restarter.AT_ONCE)
        .startsWith("dns", "db1", "db2", "app", "web");
    assertThat(poll(Life.OFF)).isEmpty();
  }

  @Test
  void anUnexpectedFaultOfOneGuestHoldsUpNoOther() throws IOException {
    List.of("app", "broken", "web").forEach(name -> ran(SampleRecords.of(name)));
    pass(30, Life.OFF);
    assertThat(told)
        .containsExactly(
            "app runs", "web runs", "broken: its lease is impossible; check the storage");
  }

  @Test
  void forgedLeasesRestartNoGuestThatHasEnded() throws IOException {
    ran(SampleRecords.of("ended").ended(End.ON_PURPOSE));
    ran(SampleRecords.of("web"));
    pass(30, Life.OFF);
    assertThat(told).containsExactly("web runs");
  }

  private void crashed(String name) {
    GuestRecord record = SampleRecords.of(name).ended(End.CRASHED);
    records.put(record.uuid(), record);
    leases.put("/" + name, new Leader(KVM1, 5, true));
  }

  @Test
  void aCrashedGuestCountsAsLostUntilItsLeasesSayOtherwise() throws IOException {
    Restarter.Cluster hosts = new Restarter.Cluster(KVM2, Map.of(KVM1, Life.LIVES));
    crashed("web");
    GuestRecord web = records.get(SampleRecords.uuid("web"));
    assertThat(restarter.lost(web, hosts)).isPresent();
    assertThat(restarter.lost(web.ended(End.ON_PURPOSE), hosts)).isEmpty();
    leases.put("/web", new Leader(KVM1, 6, true));
    pass(1, Life.LIVES);
    assertThat(restarter.lost(web, hosts)).isEmpty();
  }

  @Test
  void aCrashedGuestIsRestartedByItsOwnHostAtOnceAndByOthersAfterAMinute() throws IOException {
    crashed("web");
    Restarter home = new Restarter(this, "m1", _ -> 0);
    assertThat(home.poll(new Restarter.Cluster(KVM1, Map.of(KVM1, Life.LIVES)))).hasSize(1);
    pass(60, Life.LIVES);
    assertThat(told).isEmpty();
    pass(1, Life.LIVES);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void aCrashedGuestWaitsForItsWritesAndStaysDownIfSomebodyHasHadItsDisk() throws IOException {
    crashed("web");
    leases.put("/web", new Leader(KVM1, 5, false));
    pass(100, Life.LIVES);
    leases.put("/web", new Leader(KVM1, 6, true));
    pass(100, Life.LIVES);
    assertThat(told).isEmpty();
  }

  private GuestRecord stoppedFor(End end, String name) {
    GuestRecord record = SampleRecords.of(name).ended(end);
    records.put(record.uuid(), record);
    leases.put("/" + name, new Leader(KVM1, 5, true));
    return record;
  }

  @Test
  void theGuestsOfAHostThatWasShutDownWaitQuietlyAndThenStartElsewhere() throws IOException {
    stoppedFor(End.HOST_SHUTDOWN, "web");
    stoppedFor(End.HOST_SHUTDOWN, "used");
    pass(20, Life.LIVES);
    leases.put("/used", new Leader(KVM2, 6, true));
    pass(280, Life.LEFT);
    assertThat(told).isEmpty();
    pass(30, Life.LEFT);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void aHostStartsItsGuestsAfterItsRebootEvenIfItIsPausedOrDrained() throws IOException {
    GuestRecord web = stoppedFor(End.HOST_SHUTDOWN, "web");
    policies.put("m1", Policy.USUAL.withDrained(true).withPause(now().plusSeconds(3600)));
    Restarter home = new Restarter(this, "m1", _ -> 0);
    assertThat(home.poll(new Restarter.Cluster(KVM1, Map.of(KVM1, Life.LIVES)))).isEmpty();

    Member again = new Member(1, 2);
    Restarter.Cluster hosts = new Restarter.Cluster(again, Map.of(again, Life.LIVES));
    Restarter booted = new Restarter(this, "m1", _ -> 0);
    assertThat(booted.atBoot(web, hosts)).isEqualTo(Restarter.AtBoot.LOST);
    booted.poll(hosts).forEach(booted::attempt);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void aDrainedHostTakesNoGuestAndFencesNobody() throws IOException {
    ran(SampleRecords.of("web"));
    policies.put("m2", Policy.USUAL.withDrained(true));
    pass(10, Life.UNRESPONSIVE);
    pass(30, Life.OFF);
    assertThat(told).singleElement().asString().contains("leasehold drain --end");
    policies.clear();
    pass(5, Life.OFF);
    assertThat(told).endsWith("web runs");
  }

  @Test
  void aHostThatHasRejoinedWaitsUntilLibvirtHasSaidWhyItsGuestHasEnded() throws IOException {
    ran(SampleRecords.of("web"));
    Member again = new Member(1, 2);
    Restarter.Cluster hosts = new Restarter.Cluster(again, Map.of(again, Life.LIVES));
    Restarter home = new Restarter(this, "m1", _ -> 0);
    awaitsCause = true;
    assertThat(home.poll(hosts)).isEmpty();

    awaitsCause = false;
    second += 3;
    home.poll(hosts).forEach(home::attempt);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void aHostWhoseLibvirtHangsClaimsNoGuestAndFencesNobody() throws IOException {
    ran(SampleRecords.of("web"));
    obstacle = Optional.of(FailoverObstacle.LIBVIRT_UNRESPONSIVE);
    pass(10, Life.UNRESPONSIVE);
    pass(30, Life.OFF);
    assertThat(told).singleElement().asString().contains("libvirt does not answer");
    obstacle = Optional.empty();
    pass(5, Life.OFF);
    assertThat(told).endsWith("web runs");
  }

  @Test
  void aGuestThatADrainHandsOverStartsElsewhereAtOnceEvenWithoutHa() throws IOException {
    GuestRecord web = stoppedFor(End.DRAINED, "web");
    policies.put(web.uuid().toString(), Policy.USUAL.withHa(Optional.of(false)));
    Restarter home = new Restarter(this, "m1", _ -> 0);
    assertThat(home.poll(new Restarter.Cluster(KVM1, Map.of(KVM1, Life.LIVES)))).isEmpty();
    pass(1, Life.LIVES);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void switchingHaOffCancelsAFailoverForGood() throws IOException {
    ran(SampleRecords.of("web"));
    policies.put(SampleRecords.uuid("web").toString(), Policy.USUAL.withHa(Optional.of(false)));
    pass(5, Life.UNRESPONSIVE);
    pass(5, Life.OFF);
    policies.clear();
    pass(100, Life.OFF);
    assertThat(told).isEmpty();
  }

  @Test
  void autostartStartsAGuestWhoseHaWasSwitchedOffWhileItsHostWasDown() throws IOException {
    GuestRecord web = stoppedFor(End.HOST_SHUTDOWN, "web");
    policies.put(web.uuid().toString(), Policy.USUAL.withHa(Optional.of(false)));
    Member again = new Member(1, 2);
    Restarter.Cluster hosts = new Restarter.Cluster(again, Map.of(again, Life.LIVES));
    assertThat(new Restarter(this, "m1", _ -> 0).atBoot(web, hosts))
        .isEqualTo(Restarter.AtBoot.STARTS);
  }

  @Test
  void aWithdrawnRecordRestartsNothing() throws IOException {
    ran(SampleRecords.of("web").withdrawn());
    pass(30, Life.OFF);
    assertThat(told).singleElement().asString().contains("could not update its record");
  }

  @Test
  void aGuestForWhichThereIsNoRoomIsToldOfAndHoldsUpNoOther() throws IOException {
    ran(SampleRecords.of("a", 60, "", 0));
    ran(SampleRecords.of("b", 60, "", 0));
    ran(SampleRecords.of("c", 30, "", 0));
    pass(30, Life.OFF);
    assertThat(told)
        .containsExactly(
            "a runs",
            "c runs",
            "b: it needs 60 MiB, and this host has 10 to spare; make room on a host");
    assertThat(restarter.downGuests()).extracting(Restarter.DownGuest::name).containsExactly("b");
    room = 60;
    pass(5, Life.OFF);
    assertThat(told).endsWith("b runs");
    assertThat(restarter.downGuests()).isEmpty();
  }

  /** kvm2 has room for one guest, and is the only host that can start the second. */
  @Test
  void aGuestDoesNotTakeTheRoomThatTheCheckHasPromisedToALaterOne() throws IOException {
    ran(SampleRecords.of("a", 60, "", 0));
    ran(SampleRecords.of("b", 60, "", 0));
    ran(SampleRecords.of("c", 10, "", 0));
    offers.add(SampleOffers.of(2, 100, records.values(), Map.of()));
    offers.add(SampleOffers.of(3, 900, records.values(), Map.of("b", "no network")));
    pass(3, Life.OFF);
    assertThat(told).containsExactly("b runs", "c runs");
  }

  @Test
  void roomIsNotKeptForAGuestThatCannotBeStarted() throws IOException {
    ran(SampleRecords.of("a", 60, "", 0));
    ran(SampleRecords.of("b", 60, "", 0));
    offers.add(SampleOffers.of(2, 100, records.values(), Map.of()));
    offers.add(SampleOffers.of(3, 900, records.values(), Map.of("b", "no network")));
    failure = Optional.of("no");
    pass(1, Life.OFF);
    failure = Optional.empty();
    pass(1, Life.OFF);
    assertThat(told).containsExactly("a runs");
  }

  @Test
  void aGuestWithAMateHereIsLeftToOthersForAWhile() throws IOException {
    hasMateOnKvm2();
    offers.add(SampleOffers.of(3, 50, records.values(), Map.of()));
    pass(30, Life.OFF);
    assertThat(told).containsExactly("web runs");
    pass(1, Life.OFF);
    assertThat(told).containsExactly("web runs", "db1 runs");
  }

  @Test
  void theOnlyHostThatIsLeftTakesAMateAtOnce() throws IOException {
    hasMateOnKvm2();
    pass(1, Life.OFF);
    assertThat(told).containsExactly("db1 runs", "web runs");
  }

  private void hasMateOnKvm2() {
    ran(SampleRecords.of("db1"));
    ran(SampleRecords.of("web"));
    records.put(SampleRecords.uuid("db2"), SampleRecords.on(2, true, SampleRecords.of("db2")));
    for (String name : List.of("db1", "db2")) {
      policies.put(SampleRecords.uuid(name).toString(), Policy.USUAL.withApart("db"));
    }
    offers.add(SampleOffers.of(2, 100, records.values(), Map.of()));
  }

  @Test
  void aHostThatMayBeComingBackHasAMinuteForItsOwn() throws IOException {
    ran(SampleRecords.of("web"));
    pass(60, Life.DEAD);
    assertThat(told).isEmpty();
    pass(1, Life.DEAD);
    assertThat(told).containsExactly("web runs");
  }

  /** Its old host id is dead only long after it has joined. */
  @Test
  void aHostThatIsBackUnderAnotherIdHasItsMinuteToo() throws IOException {
    ran(SampleRecords.of("web"));
    kvm1IsNow = new Member(3, 1);
    pass(140, Life.UNRESPONSIVE);
    told.clear();
    pass(60, Life.DEAD);
    assertThat(told).isEmpty();
    pass(1, Life.DEAD);
    assertThat(told).containsExactly("web runs");
  }

  /** It alone knows which of its guests were ended by hand while the storage was away. */
  @Test
  void aHostThatHasLeftAfterALossHasItsMinuteToo() throws IOException {
    ran(SampleRecords.of("web"));
    pass(100, Life.LIVES);
    pass(60, Life.LEFT);
    assertThat(told).isEmpty();
    pass(1, Life.LEFT);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void underAnotherIdAHostTakesItsOwnBeforeOthersDo() throws IOException {
    ran(SampleRecords.of("web"));
    Restarter home = new Restarter(this, "m1", _ -> 0);
    Restarter.Cluster hosts = new Restarter.Cluster(new Member(3, 1), Map.of(KVM1, Life.DEAD));
    assertThat(home.poll(hosts)).isEmpty(); // its watchdog had 30 s more
    second += 30;
    assertThat(home.poll(hosts)).hasSize(1);
  }

  @Test
  void aHostWhoseWatchdogFiresLaterIsWaitedForThatMuchLonger() throws IOException {
    ran(SampleRecords.of("web"));
    pass(100, Life.LIVES);
    pass(30, Life.DEAD);
    assertThat(told).isEmpty();
    pass(1, Life.DEAD);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void peopleAreToldIfLibvirtHangs() throws IOException {
    IntStream.rangeClosed(0, Restarter.AT_ONCE).forEach(i -> ran(SampleRecords.of("web" + i)));
    assertThat(poll(Life.OFF)).hasSize(Restarter.AT_ONCE);
    pass(140, Life.OFF);
    assertThat(told)
        .hasSize(Restarter.AT_ONCE + 1)
        .allMatch(words -> words.contains("whether libvirt answers"));
  }

  @Test
  void anUnresponsiveHostIsWantedOnlyForAGuestThatRanThere() throws IOException {
    ran(SampleRecords.of("web"));
    leases.put("/web", new Leader(KVM1, 5, true));
    pass(10, Life.UNRESPONSIVE);
    assertThat(told).isEmpty();
    ran(SampleRecords.of("web"));
    pass(3, Life.UNRESPONSIVE);
    assertThat(told).containsExactly("host 1 is wanted");
  }

  @Test
  void whatIsNotSureIsLeftToPeople() throws IOException {
    ran(SampleRecords.of("snap", 1, "", 0, "/snap", "/overlay"));
    ran(SampleRecords.of("tpm", 1, "a TPM", 0));
    pass(30, Life.OFF);
    assertThat(told).hasSize(2);
    assertThat(restarter.downGuests().getFirst().cause())
        .contains("its images were /snap, /overlay.");
    assertThat(restarter.downGuests().getLast().cause())
        .contains("a TPM, which stays with host kvm1");
    records.clear();
    pass(5, Life.OFF);
    assertThat(told).hasSize(4).contains("snap is settled", "tpm is settled");
  }

  @Test
  void aStartThatFailsIsNoRestartAndIsTriedAgain() throws IOException {
    ran(SampleRecords.of("web"));
    failure = Optional.of("no such network");
    pass(600, Life.OFF);
    assertThat(told).containsExactly("web: it cannot be started on this host: no such network");
    failure = Optional.empty();
    pass(301, Life.OFF);
    assertThat(told).endsWith("web runs");
  }

  @Test
  void aDefinitionIsOlderIfItHasAnotherDiskInThePlaceOfOne() {
    GuestRecord web = SampleRecords.of("web");
    Optional<Instant> before = Optional.of(SampleRecords.THEN.minusSeconds(1));
    Optional<Instant> after = Optional.of(SampleRecords.THEN.plusSeconds(1));
    assertThat(web.newerThan(List.of("/base"), List.of(), after)).containsExactly("/web");
    assertThat(web.newerThan(List.of("/left"), List.of(), after)).containsExactly("/web");
    assertThat(web.newerThan(List.of("/left"), List.of(), Optional.empty()))
        .containsExactly("/web");
    assertThat(web.newerThan(List.of("/new"), List.of(), before)).containsExactly("/web");
    assertThat(web.newerThan(List.of("/new"), List.of(), after)).isEmpty();
    assertThat(web.newerThan(List.of("/web", "/left"), List.of(), before)).isEmpty();
    assertThat(web.newerThan(List.of("/new"), List.of("/left", "/web"), after))
        .containsExactly("/web");
    assertThat(web.newerThan(List.of("/new"), List.of("/web", "/base"), after)).isEmpty();
    assertThat(web.leftFor(List.of("/left"))).containsExactly("/web");
  }

  /** Its first disk has a snapshot, and the second one was plugged in for that run only. */
  @Test
  void aDefinitionWithFewerDisksIsNotOlder() {
    GuestRecord web = SampleRecords.of("web");
    List<String> base = List.of("/base");
    GuestRecord.Traits both =
        new GuestRecord.Traits(
            web.uuid(),
            "web",
            true,
            Definition.UNKNOWN,
            1,
            List.of("/web", "/plugged"),
            List.of(),
            base,
            base,
            List.of(),
            List.of(),
            "",
            "",
            0);
    GuestRecord last =
        new GuestRecord(both, web.run(), List.of(), List.of(), false, Optional.empty());
    assertThat(last.newerThan(List.of("/web"), base, Optional.empty())).isEmpty();
    assertThat(last.newerThan(List.of("/new"), base, Optional.empty())).contains("/web");
  }

  @Test
  void whoHasADiskAfterAFailedTryIsNotTakenForThatTry() throws IOException {
    ran(SampleRecords.of("web"));
    failure = Optional.of("another guest has its name");
    pass(2, Life.OFF);
    leases.put("/web", new Leader(KVM2, 6, true)); // that one has run, and was stopped
    failure = Optional.empty();
    pass(600, Life.OFF);
    assertThat(told).doesNotContain("web runs");
  }

  @Test
  void aCloneDoesNotTakeTheGuestsOfItsTwinForItsOwn() throws IOException {
    ran(SampleRecords.of("tpm", 1, "a TPM", 0));
    Restarter clone = new Restarter(this, "m1", _ -> 0);
    assertThat(clone.poll(new Restarter.Cluster(KVM2, Map.of(KVM1, Life.OFF)))).isEmpty();
  }

  @Test
  void atBootNoGuestStartsWhoseDiskAnotherHostHadOrThatIsForgotten() throws IOException {
    Member again = new Member(1, 2);
    Restarter.Cluster hosts = new Restarter.Cluster(again, Map.of(again, Life.LIVES));
    Restarter home = new Restarter(this, "m1", _ -> 0);
    GuestRecord web = SampleRecords.of("web");
    ran(web);
    assertThat(home.atBoot(web, hosts)).isEqualTo(Restarter.AtBoot.LOST);
    leases.put("/web", new Leader(KVM1, 5, true));
    assertThat(home.atBoot(web, hosts)).isEqualTo(Restarter.AtBoot.STARTS);
    assertThat(home.atBoot(web.forgotten(), hosts)).isEqualTo(Restarter.AtBoot.MOVED);
    leases.put("/web", new Leader(KVM2, 6, true));
    assertThat(home.atBoot(web, hosts)).isEqualTo(Restarter.AtBoot.MOVED);
  }

  // ---- several stores ----

  /** A guest of kvm1. A disk whose name ends with "far" has its lease in the additional store. */
  private GuestRecord ranOn(boolean watchdog, End end, String... disks) {
    List<GuestRecord.RecordedLease> held = new ArrayList<>();
    for (String disk : disks) {
      boolean isFar = disk.endsWith("far");
      GuestRecord.InStore far = new GuestRecord.InStore(FAR, KVM1_FAR, Optional.empty());
      held.add(new GuestRecord.RecordedLease(disk, disk, 5, Optional.of(far).filter(_ -> isFar)));
      leases.put(disk, new Leader(isFar ? KVM1_FAR : KVM1, 5, false));
    }
    GuestRecord web =
        SampleRecords.on(1, watchdog, SampleRecords.withDisks(List.of(disks), List.of()));
    GuestRecord record =
        new GuestRecord(web.guest(), web.run(), held, List.of(), false, Optional.empty())
            .ended(end);
    records.put(record.uuid(), record);
    return record;
  }

  private void release(String disk) {
    leases.computeIfPresent(disk, (_, held) -> new Leader(held.owner(), held.lver(), true));
  }

  private static Restarter.Cluster stores(Life inPrimary, Life inFar) {
    Restarter.Cluster far =
        new Restarter.Cluster(KVM2_FAR, Map.of(KVM1_FAR, inFar, KVM2_FAR, Life.LIVES));
    return new Restarter.Cluster(KVM2, Map.of(KVM1, inPrimary, KVM2, Life.LIVES), Map.of(FAR, far));
  }

  private void pass(int seconds, Life inPrimary, Life inFar) throws IOException {
    for (int i = 0; i < seconds; i++, second++) {
      restarter.poll(stores(inPrimary, inFar)).forEach(restarter::attempt);
    }
  }

  @Test
  void aGuestIsLostOnlyWithAStoreOfItsOwn() throws IOException {
    ranOn(true, End.NONE, "/far");
    pass(10, Life.UNRESPONSIVE, Life.LIVES);
    pass(300, Life.DEAD, Life.LIVES);
    assertThat(told).isEmpty();

    pass(1, Life.DEAD, Life.UNRESPONSIVE);
    pass(90, Life.DEAD, Life.DEAD);
    assertThat(told).endsWith("web runs");
  }

  @Test
  void aGuestWaitsForItsLeasesInAllStoresAndItsHostIsWantedInEach() throws IOException {
    ranOn(true, End.NONE, "/near", "/far");
    pass(4, Life.UNRESPONSIVE, Life.UNRESPONSIVE);
    assertThat(told).containsExactly("host 1 is wanted", "host 2 is wanted far");
    pass(90, Life.OFF, Life.UNRESPONSIVE);
    assertThat(told).doesNotContain("web runs");

    pass(4, Life.OFF, Life.OFF);
    assertThat(told).endsWith("web runs");
  }

  @Test
  void aHostThatLosesThePrimaryStoreReleasesTheOtherLeasesOfItsGuest() throws IOException {
    ranOn(true, End.NONE, "/near", "/far");
    release("/far");
    pass(70, Life.DEAD, Life.LIVES);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void aHostThatLosesAnAdditionalStoreMustSayWhyItReleasedTheOtherLeases() throws IOException {
    GuestRecord web = ranOn(true, End.NONE, "/near", "/far");
    release("/near");
    pass(120, Life.LIVES, Life.DEAD);
    assertThat(told).singleElement().asString().contains("start it by hand");

    records.put(web.uuid(), web.ended(End.STORE_LOST));
    pass(10, Life.LIVES, Life.DEAD);
    assertThat(told).endsWith("web runs");
  }

  /** The guest has left a disk while the primary store was away, and then its host has died. */
  @Test
  void aLeaseLeftInAnAdditionalStoreExplainsNoFreeOne() throws IOException {
    ranOn(true, End.NONE, "/far", "/old-far");
    release("/old-far");
    pass(120, Life.DEAD, Life.DEAD);
    assertThat(told).singleElement().asString().contains("start it by hand");
  }

  @Test
  void aGuestThatWasStoppedOnPurposeWhileAStoreWasAwayStaysDown() throws IOException {
    ranOn(true, End.ON_PURPOSE, "/near", "/far");
    release("/near");
    pass(120, Life.LIVES, Life.DEAD);
    ranOn(true, End.NONE, "/far");
    release("/far");
    pass(120, Life.DEAD, Life.DEAD);
    assertThat(told).isEmpty();
  }

  @Test
  void leavingThePrimaryStoreDoesNotProveTheEndOfAGuestInAnother() throws IOException {
    ranOn(false, End.NONE, "/far");
    pass(150, Life.LEFT, Life.DEAD);
    assertThat(told).singleElement().asString().contains("has no watchdog");
  }

  @Test
  void aStartThatFailedWithTheLeasesOfTwoStoresIsTriedAgain() throws IOException {
    GuestRecord web = ranOn(true, End.NONE, "/near", "/far");
    failure = Optional.of("no such network");
    duringStart =
        () -> {
          leases.put("/near", new Leader(KVM2, 6, true));
          leases.put("/far", new Leader(KVM2_FAR, 6, true));
        };
    pass(1, Life.OFF, Life.OFF);
    assertThat(record(web.uuid()).orElseThrow().leases())
        .extracting(GuestRecord.RecordedLease::lver)
        .containsExactly(6L, 6L);

    failure = Optional.empty();
    pass(10, Life.OFF, Life.OFF);
    assertThat(told).containsExactly("web runs");
  }

  @Test
  void theNextVersionInAnotherStoreIsNotTheNextVersion() {
    GuestRecord web = ranOn(true, End.NONE, "/far");
    assertThat(Restarter.follows(web, List.of(web.leases().getFirst().with(6, Optional.empty()))))
        .isTrue();
    assertThat(Restarter.follows(web, List.of(new GuestRecord.RecordedLease("/far", "/far", 6))))
        .isFalse();
  }

  @Test
  void atBootTheHostIdsOfEachStoreSayWhetherAGuestHasMoved() throws IOException {
    GuestRecord web = ranOn(true, End.ON_PURPOSE, "/far");
    release("/far");
    Restarter.Cluster far = new Restarter.Cluster(new Member(2, 8), Map.of(KVM2_FAR, Life.LIVES));
    Restarter.Cluster hosts = new Restarter.Cluster(new Member(1, 9), Map.of(), Map.of(FAR, far));
    Restarter home = new Restarter(this, "m1", _ -> 0);
    assertThat(home.atBoot(web, hosts)).isEqualTo(Restarter.AtBoot.STARTS);
    leases.put("/far", new Leader(KVM2_FAR, 6, true));
    assertThat(home.atBoot(web, hosts)).isEqualTo(Restarter.AtBoot.MOVED);
  }

  @Override
  public long nanos() {
    return second * 1_000_000_000L;
  }

  @Override
  public Instant now() {
    return SampleRecords.THEN.plusSeconds(second);
  }

  @Override
  public int fireTimeout() {
    return 30;
  }

  @Override
  public String shown(Instant at) {
    return at.toString();
  }

  @Override
  public List<GuestRecord> records() {
    return List.copyOf(records.values());
  }

  @Override
  public Optional<GuestRecord> record(UUID guest) {
    return Optional.ofNullable(records.get(guest));
  }

  @Override
  public boolean replace(GuestRecord before, GuestRecord after) {
    return records.replace(before.uuid(), before, after);
  }

  @Override
  public Optional<Leader> leader(GuestRecord.RecordedLease lease) {
    if (lease.name().equals("/broken")) {
      throw new IllegalStateException("its lease is impossible");
    }
    return Optional.ofNullable(leases.get(lease.name()));
  }

  @Override
  public Optional<Restarter.LeaseState> wholeLease(GuestRecord.RecordedLease lease)
      throws IOException {
    return leader(lease).map(it -> new Restarter.LeaseState(it, Optional.empty()));
  }

  @Override
  public Policy policy(String guestOrMachine) {
    return policies.getOrDefault(guestOrMachine, Policy.USUAL);
  }

  @Override
  public Map<String, Policy> policies() {
    return policies;
  }

  @Override
  public List<GuestStore.Offer> offers() {
    return offers.isEmpty() ? List.of(SampleOffers.of("m1", kvm1IsNow, now(), List.of())) : offers;
  }

  @Override
  public boolean endedOnPurpose(GuestRecord guest) {
    return awaitsCause || false;
  }

  @Override
  public boolean awaitsCauseOfEnd(GuestRecord guest) {
    return awaitsCause;
  }

  @Override
  public Optional<FailoverObstacle> obstacle() {
    return obstacle;
  }

  @Override
  public long room() {
    return room;
  }

  @Override
  public void wanted(String lockspace, Member unresponsive) {
    told.add(
        "host " + unresponsive.hostId() + " is wanted" + (lockspace.equals(FAR) ? " far" : ""));
  }

  @Override
  public Optional<Restarter.Start> claim(GuestRecord guest) {
    return Optional.of(
        new Restarter.Start() {
          @Override
          public Optional<String> run(GuestRecord begun) {
            duringStart.run();
            if (failure.isEmpty()) {
              room -= begun.guest().memory();
              records.remove(begun.uuid());
            }
            return failure;
          }

          @Override
          public void close() {}
        });
  }

  @Override
  public void restarted(GuestRecord guest) {
    told.add(guest.guest().name() + " runs");
  }

  @Override
  public void notRestarted(GuestRecord guest, String why) {
    told.add(guest.guest().name() + ": " + why);
  }

  @Override
  public void settled(GuestRecord guest) {
    told.add(guest.guest().name() + " is settled");
  }
}
