// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static dev.leasehold.ha.record.SampleOffers.NO_BRIDGE;
import static dev.leasehold.ha.record.SampleRecords.THEN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.placement.Placement.Choice;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.CountedRestart;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.HugePages;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.domain.Domain;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** The choice of hosts, and what the failover check says of it. */
class FailoverForecastTest {
  private final List<GuestRecord> records = new ArrayList<>();
  private final List<Offer> offers = new ArrayList<>();
  private final Map<String, Policy> policies = new HashMap<>();
  private final Set<Member> dead = new HashSet<>();

  private GuestRecord runs(String name, int host, long memory) {
    GuestRecord guest = SampleRecords.on(host, true, SampleRecords.of(name, memory, "", 0));
    records.add(guest);
    return guest;
  }

  private void offers(int host, long room, Map<String, String> obstacles) {
    long used =
        records.stream()
            .filter(it -> it.run().member().hostId() == host)
            .mapToLong(it -> it.guest().memory())
            .sum();
    offers.add(
        SampleOffers.of(host, room, records, obstacles)
            .withRoom(new MemoryCapacity(room + used, room, List.of())));
  }

  private void offer(long... rooms) {
    for (int host = 1; host <= rooms.length; host++) {
      offers(host, rooms[host - 1], Map.of());
    }
  }

  private void keepApart(String... names) {
    for (String name : names) {
      policies.put(
          SampleRecords.uuid(name).toString(),
          Policy.DEFAULT.withRules(rules -> rules.withApart("db")));
    }
  }

  private FailoverFacts facts() {
    return new FailoverFacts(
        records,
        offers,
        policies,
        host -> !dead.contains(host),
        name -> name.equals("zdns") ? 0 : 1,
        THEN);
  }

  private List<String> placed() {
    List<GuestRecord> guests =
        facts().running().stream().filter(it -> it.run().machine().equals("m1")).toList();
    return new Placement(facts())
        .of(guests).stream()
            .map(it -> it.guest().guest().name() + " " + it.target().map(Offer::host).orElse("-"))
            .toList();
  }

  private List<String> check() {
    return new FailoverCheck(facts())
        .findings().stream().map(it -> level(it) + " " + it.cause()).toList();
  }

  private FailoverFacts copyAfter(long seconds) {
    return new FailoverFacts(
        List.copyOf(records),
        offers,
        Map.copyOf(policies),
        _ -> true,
        _ -> 0,
        THEN.plusSeconds(seconds));
  }

  /** A large cluster keeps its failover forecast until one of these changes happens. */
  @Test
  void aNewGuestANewPolicyAndTheEndOfAPauseEachCountAsAChange() {
    FailoverFacts empty = copyAfter(0);
    runs("a", 1, 1);
    FailoverFacts running = copyAfter(0);
    policies.put("m1", Policy.DEFAULT.withPause(THEN.plusSeconds(10)));
    FailoverFacts paused = copyAfter(0);

    assertThat(running.hasSameGuestsAndPolicies(empty)).isFalse();
    assertThat(paused.hasSameGuestsAndPolicies(running)).isFalse();
    assertThat(copyAfter(9).hasSameGuestsAndPolicies(paused)).isTrue();
    assertThat(copyAfter(10).hasSameGuestsAndPolicies(paused)).isFalse();
  }

  @Test
  void theLoadOfAHostNamesTheLossThatWouldAddMostToIt() {
    runs("a", 1, 300);
    runs("b", 1, 300);
    runs("c", 2, 500);
    offer(0, 0, 1000);
    offers.set(2, offers.get(2).withRoom(new MemoryCapacity(1200, 1000, List.of())));

    List<HostLoad> hosts =
        HostLoad.of(facts(), new FailoverForecast(facts()).choices(), Set.of("m2"));

    assertThat(hosts).extracting(HostLoad::awaitsFencing).containsExactly(false, true, false);
    assertThat(hosts.getFirst().worstLoss()).isEmpty();
    assertThat(hosts.getLast().usedMib()).isEqualTo(200);
    assertThat(hosts.getLast().worstLoss()).contains(new HostLoad.WorstLoss("kvm1", 800));
  }

  @Test
  void guestsGoInTheirOrderToTheHostWithTheMostRoom() {
    List.of("a", "b", "c", "zdns").forEach(name -> runs(name, 1, 600));
    offer(9999, 1300, 1000);
    assertThat(placed()).containsExactly("zdns kvm2", "a kvm3", "b kvm2", "c -");
  }

  /** Notes in a guest's record that it was restarted after a death of kvm2. */
  private void wasLostWithKvm2(String name, int generation, long secondsAgo) {
    GuestRecord guest = SampleRecords.on(3, true, SampleRecords.of(name, 1, "", 0));
    CountedRestart.Death death = new CountedRestart.Death("m2", new Member(2, generation));
    CountedRestart restart = new CountedRestart(THEN.minusSeconds(secondsAgo), Optional.of(death));
    records.add(guest.attempted(guest.leases(), List.of(restart), Optional.empty()));
  }

  @Test
  void aHostThatHasDiedTwiceWithinAnHourComesLast() {
    runs("a", 1, 100);
    runs("b", 1, 100);
    offer(0, 900, 100);
    wasLostWithKvm2("long ago", 1, 3600);
    wasLostWithKvm2("one", 2, 3599);
    wasLostWithKvm2("in the same death", 2, 3599);
    assertThat(placed()).containsExactly("a kvm2", "b kvm2");

    wasLostWithKvm2("another", 3, 1);
    assertThat(placed()).containsExactly("a kvm3", "b kvm2");
  }

  @Test
  void aStoppedGuestStartsOnItsLastHostUnlessThatIsFlappingOrFull() {
    offer(100, 200, 300, 99);
    GuestRecord stopped =
        SampleRecords.on(2, true, SampleRecords.of("a", 100, "", 0))
            .ended(GuestRecord.End.ON_PURPOSE);
    assertThat(hostToStart(stopped)).isEqualTo("kvm2");
    assertThat(hostToStart(SampleRecords.on(4, true, stopped))).isEqualTo("kvm3");

    wasLostWithKvm2("one", 1, 2);
    wasLostWithKvm2("another", 2, 1);
    assertThat(hostToStart(stopped)).isEqualTo("kvm3");
    GuestRecord bound = SampleRecords.of("bound", 100, "a local disk", 0);
    assertThat(hostToStart(SampleRecords.on(2, true, bound))).isEqualTo("kvm2");
  }

  private String hostToStart(GuestRecord guest) {
    return new Placement(facts())
        .choose(guest, new Terms(Terms.Way.START, false, false), _ -> true)
        .target()
        .orElseThrow()
        .host();
  }

  @Test
  void noGuestGoesToAHostThatIsPausedDrainedDeadOrSilentAboutItself() {
    runs("a", 1, 1);
    offer(0, 900, 800, 700, 1);
    policies.put("m2", Policy.DEFAULT.withPause(THEN.plusSeconds(1)));
    policies.put("m3", Policy.DEFAULT.withDrained(true));
    dead.add(new Member(4, 1));
    offers.add(SampleOffers.of(6, 999, records, Map.of()).asStale());
    assertThat(placed()).containsExactly("a kvm5");
  }

  @Test
  void aHostWhoseClockIsBehindTakesGuests() {
    runs("a", 1, 1);
    offer(0);
    Offer old = SampleOffers.of(6, 999, records, Map.of());
    offers.add(
        new Offer(
            "m6",
            "kvm6",
            old.member(),
            THEN.minusSeconds(600),
            old.room(),
            false,
            old.verdicts(),
            List.of(),
            Optional.empty(),
            List.of(),
            Bulletin.EMPTY));
    assertThat(placed()).containsExactly("a kvm6");
  }

  @Test
  void theMemoryOfAMigratingGuestIsNotCountedTwiceOnItsDestination() {
    Verdicts verdicts =
        Verdicts.of(
            List.of(
                StartVerdict.arriving(runs("a", 1, 900)),
                StartVerdict.on(runs("b", 1, 100), Optional.empty()),
                StartVerdict.on(runs("c", 1, 100), Optional.empty())));
    offer(0);
    Offer usual = SampleOffers.of(2, 150, records, Map.of());
    offers.add(
        new Offer(
            "m2",
            "kvm2",
            usual.member(),
            THEN,
            usual.room(),
            false,
            verdicts,
            List.of(),
            Optional.empty(),
            List.of(),
            Bulletin.EMPTY));
    assertThat(placed()).containsExactly("a kvm2", "b kvm2", "c -");
  }

  @Test
  void noGuestGoesToAHostWhoseLibvirtHangs() {
    runs("a", 1, 1);
    offer(0, 100);
    Offer fit = SampleOffers.of(3, 999, records, Map.of());
    offers.add(
        new Offer(
            "m3",
            "kvm3",
            fit.member(),
            THEN,
            fit.room(),
            false,
            fit.verdicts(),
            List.of(),
            Optional.of(FailoverObstacle.LIBVIRT_UNRESPONSIVE),
            List.of(),
            Bulletin.EMPTY));
    assertThat(placed()).containsExactly("a kvm2");
  }

  @Test
  void guestsOfAGroupAreKeptApartAsFarAsThereAreHosts() {
    List.of("db1", "db2", "db3").forEach(name -> runs(name, 1, 1));
    runs("db0", 2, 1);
    keepApart("db0", "db1", "db2", "db3");
    offer(0, 900, 800, 700);
    assertThat(placed()).containsExactly("db1 kvm3", "db2 kvm4", "db3 kvm2");
    assertThat(check())
        .contains(
            "OK guest db3 on kvm1 would fail over to kvm2, although the group db keeps it apart"
                + " from guest db0");
  }

  @Test
  void hugePagesAreCountedOverAllGuests() {
    Optional<HugePages> pages = Optional.of(new HugePages(2048, 300));
    Verdicts own =
        Verdicts.of(
            List.of(
                new StartVerdict(
                    Verdicts.fingerprintOf(runs("a", 1, 0)),
                    Optional.empty(),
                    pages,
                    false,
                    Optional.empty(),
                    false),
                new StartVerdict(
                    Verdicts.fingerprintOf(runs("b", 1, 0)),
                    Optional.empty(),
                    pages,
                    false,
                    Optional.empty(),
                    false)));
    offers.add(SampleOffers.of(1, new MemoryCapacity(0, List.of()), false, own));
    MemoryCapacity room =
        new MemoryCapacity(0, List.of(new HugePages(2048, 512), new HugePages(1 << 20, 999)));
    offers.add(SampleOffers.of(2, room, false, own));
    assertThat(check())
        .endsWith(
            "WARNING guest b on kvm1 would not fail over: on kvm2: it needs 300 huge pages of 2048"
                + " KiB, and 212 are left");
  }

  @Test
  void aGuestWithStorageThatHasNoLeaseIsPromisedNoFailover() {
    String xml =
        "<domain><uuid>0-0-0-0-1</uuid><devices><disk><source file='/a'/></disk>"
            + "<disk type='vhostuser'><source path='/run/a.sock'/></disk></devices></domain>";
    Domain defined = Domain.parse(xml, Path.of("/nonexistent")).orElseThrow();
    GuestRecord guest = SampleRecords.of("a").withDisksOf(defined, _ -> false, List.of());
    records.add(guest);
    offer(0, 1000);

    assertThat(check())
        .contains(
            "WARNING guest a on kvm1 would not fail over: no lease protects the disk behind"
                + " /run/a.sock");
    assertThat(Veto.of(guest, new Veto.Loss(false, /* isSameHost= */ true, true, true), THEN))
        .isEmpty();
  }

  @Test
  void theCheckNamesEachGuestOfEachHostThatWouldStayDown() {
    List.of("a", "b", "net", "nfs").forEach(name -> runs(name, 1, 600));
    records.add(SampleRecords.of("usb", 1, "a device of the host", 0));
    records.add(SampleRecords.of("off").ended(GuestRecord.End.ON_PURPOSE));
    records.add(SampleRecords.on(2, false, SampleRecords.of("unfenced")));
    offers(1, 100, Map.of("nfs", "its locks stay"));
    offers(2, 1000, Map.of("net", "no network"));
    offers(3, 1000, Map.of("net", "no network", "b", "no secret"));
    assertThat(check())
        .containsExactly(
            "WARNING the cluster is not ready to lose a host: 1 of 6 HA guests would fail over, and"
                + " 5 would stay down",
            "WARNING guest b on kvm1 would not fail over: on kvm2: it needs 600 MiB, and 400 MiB"
                + " are left; on kvm3: no secret",
            "WARNING guest net on kvm1 would not fail over: on kvm2, kvm3: no network",
            "WARNING guest nfs on kvm1 would not fail over: its locks stay",
            "WARNING guest usb on kvm1 would not fail over: it has a device of the host",
            "WARNING guest unfenced on kvm2 would not fail over: it would need manual fencing,"
                + " because kvm2 has no watchdog");
  }

  @Test
  void aHostWithoutAWatchdogNeedsAnotherOneThatFences() {
    GuestRecord guest = SampleRecords.on(1, false, SampleRecords.of("a"));
    records.add(guest);
    Verdicts fine = Verdicts.of(List.of(StartVerdict.on(guest, Optional.empty())));
    offers.add(SampleOffers.of(1, new MemoryCapacity(9, List.of()), true, fine));
    offers.add(SampleOffers.of(2, new MemoryCapacity(9, List.of()), false, fine));
    assertThat(
            new FailoverForecast(facts()).choice(guest.uuid()).flatMap(Placement.Choice::obstacle))
        .isPresent();
    offers.set(1, SampleOffers.of(2, new MemoryCapacity(9, List.of()), true, fine));
    assertThat(check())
        .containsExactly("OK the cluster can lose any one host: 1 of 1 HA guests would fail over");
  }

  @Test
  void aGuestThatHasChangedIsNotPromisedBeforeItIsCheckedAgain() {
    runs("a", 1, 1);
    offers(2, 9, Map.of());
    records.set(0, SampleRecords.of("a", 1, "", 77));
    offers(1, 9, Map.of());
    assertThat(new FailoverForecast(facts()).choices()).allMatch(Choice::isPending).hasSize(1);
    assertThat(new FailoverCheck(facts()).findings())
        .extracting(FailoverForecastTest::level)
        .containsOnly("WARNING");
  }

  @Test
  void anObstacleIsAWarningAtOnceAndAMissingOfferOrVerdictOnlyIfItLasts() {
    runs("net", 1, 1);
    offers(2, 9, Map.of("net", "no network"));
    runs("new", 1, 1);
    offers(1, 9, Map.of());
    FailoverWarnings warnings = new FailoverWarnings();
    List<Member> live = List.of(new Member(2, 1), new Member(3, 1));
    assertThat(lostCover(warnings, 0)).containsExactly("WARNING kvm1: net");
    assertThat(warnings.withoutOffer(facts(), live, 0)).isEmpty();
    long minute = 60_000_000_000L;
    assertThat(lostCover(warnings, minute)).containsExactly("WARNING kvm1: net, new");
    assertThat(warnings.withoutOffer(facts(), live, minute)).containsExactly(new Member(3, 1));
  }

  @Test
  void aDoubtRanksHostsAndWarnsButHidesNoLackOfMemory() {
    runs("a", 1, 6);
    runs("b", 1, 6);
    runs("c", 1, 6);
    offers(1, 0, Map.of());
    offers(2, 9, Map.of("a", NO_BRIDGE, "b", NO_BRIDGE, "c", NO_BRIDGE));
    offers(3, 6, Map.of("b", "another disk"));
    assertThat(placed()).containsExactly("a kvm3", "b kvm2", "c -");
    assertThat(check())
        .contains(
            "WARNING the cluster is not ready to lose a host: 1 of 3 HA guests would fail over, 1"
                + " might, and 1 would stay down",
            "WARNING guest b on kvm1 would be tried, but libvirt may refuse it: on kvm2: br7 is"
                + " missing; on kvm3: another disk");
    assertThat(lostCover(new FailoverWarnings(), 0)).containsExactly("WARNING kvm1: b, c");
  }

  @Test
  void anObstacleIsReadAsAVetoUnlessItIsMarkedAsADoubt() throws DamagedRecordException {
    GuestRecord guest = runs("a", 1, 1);
    Fields fields = new Fields();
    SampleOffers.of(2, 0, records, Map.of("a", NO_BRIDGE)).verdicts().putInto(fields);
    assertThat(Verdicts.in(fields).doubt(guest)).isPresent();
    assertThat(Verdicts.in(fields).obstacle(guest)).isEmpty();
    Fields unmarked = new Fields();
    fields.keys().stream()
        .filter(key -> !key.endsWith(".doubt"))
        .forEach(key -> unmarked.putAll(key, fields.all(key)));
    assertThat(Verdicts.in(unmarked).obstacle(guest)).contains(FailoverObstacle.of(NO_BRIDGE));
  }

  @Test
  void aPauseIsOnlyANoticeButHidesNoOtherObstacle() {
    runs("small", 1, 1);
    runs("big", 2, 100);
    offer(9, 9);
    policies.put("m1", Policy.DEFAULT.withPause(THEN.plusSeconds(60)));
    assertThat(lostCover(new FailoverWarnings(), 0))
        .containsExactly("NOTICE kvm1: small", "WARNING kvm2: big");
  }

  private List<String> lostCover(FailoverWarnings warnings, long nanos) {
    return warnings.lostCover(facts(), nanos).stream()
        .map(it -> it.severity() + " " + it.subject() + ": " + it.get(Field.HOLDER))
        .toList();
  }

  @Test
  void theVerdictsOnManyGuestsStaySmallAndAreReadBack() throws DamagedRecordException {
    Map<String, String> obstacles = new HashMap<>();
    for (int i = 0; i < 2000; i++) {
      runs("guest" + i, 1, 1);
      obstacles.put("guest" + i, "disk /images/guest" + i + " is missing");
    }
    Fields fields = new Fields();
    SampleOffers.of(2, 0, records, obstacles).verdicts().putInto(fields);
    assertThat(fields.keys().stream().mapToInt(key -> fields.all(key).toString().length()).sum())
        .isLessThan(48 << 10);
    Verdicts read = Verdicts.in(fields);
    assertThat(records).allMatch(it -> read.hasChecked(it) && read.obstacle(it).isPresent());
    assertThat(read.obstacle(records.get(7)).orElseThrow().cause()).contains("guest7 ");
    assertThat(read.hasChecked(SampleRecords.of("other"))).isFalse();
    assertThat(Verdicts.in(new Fields())).isEqualTo(Verdicts.NONE);
  }

  private static String level(CheckResult result) {
    return result instanceof Problem problem ? problem.severity().name() : "OK";
  }
}
