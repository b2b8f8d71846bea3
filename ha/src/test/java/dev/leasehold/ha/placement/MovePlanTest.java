// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.placement.Mobility.Limit;
import dev.leasehold.ha.placement.MovePlan.Way;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.HostCpu;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import dev.leasehold.libvirt.leases.Guest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Plans for the guests of kvm1, beside kvm2 with 100 MiB and kvm3 with 70 MiB. */
class MovePlanTest {
  private record Hosted(String name, long memory, Mobility mobility) {}

  private final List<Hosted> guests = new ArrayList<>();
  private final List<GuestRecord> records = new ArrayList<>();
  private final Map<String, Policy> policies = new HashMap<>();
  private final Map<String, Long> promised = new HashMap<>();
  private final List<String> lostOn = new ArrayList<>();
  private final List<String> unconnected = new ArrayList<>();

  /** The hosts that lack the CD of a guest, as GUEST>HOST. */
  private final Set<String> lackingCd = new HashSet<>();

  /** The numbers of the hosts that have a doubt about each guest. */
  private final Set<Integer> doubting = new HashSet<>();

  /** The numbers of the hosts whose bridge has no carrier. */
  private final Set<Integer> unplugged = new HashSet<>();

  private final Map<Integer, HostCpu> cpus = new HashMap<>();

  /** The hosts to which a guest cannot migrate, although they could start it, as GUEST>HOST. */
  private final Set<String> onlyCold = new HashSet<>();

  private Optional<String> target = Optional.empty();
  private Optional<MoveCause> failure = Optional.empty();
  private long committed;
  private boolean hasChecked = true;

  private void runs(String name, long memory, Limit... limits) {
    runsWithoutRecord(name, memory, limits);
    records.add(SampleRecords.of(name, memory, "", 0));
  }

  private void runsWithoutRecord(String name, long memory, Limit... limits) {
    guests.add(
        new Hosted(
            name, memory, new Mobility(Set.of(limits), List.of("/" + name), Optional.empty(), "")));
  }

  private Offer offer(int host, long total) {
    FailoverObstacle doubt = FailoverObstacle.of(SampleOffers.NO_BRIDGE).asDoubt();
    List<StartVerdict> verdicts =
        records.stream()
            .filter(_ -> hasChecked)
            .map(it ->
                StartVerdict.on(it, Optional.of(doubt).filter(_ -> doubting.contains(host)))
                    .withDeadLink(Optional.of("br0").filter(_ -> unplugged.contains(host)))
                    .withLiveObstacle(
                        onlyCold.contains(it.guest().name() + ">kvm" + host)
                            ? Optional.of(FailoverObstacle.of("its CPU lacks avx2"))
                            : Optional.empty())
                    .ejecting(lackingCd.contains(it.guest().name() + ">kvm" + host)))
            .toList();
    MemoryCapacity room = new MemoryCapacity(total, total - committed, List.of());
    return SampleOffers.of(
        host, room, false, Verdicts.of(verdicts).withCpu(Optional.ofNullable(cpus.get(host))));
  }

  /** Returns the step of each guest, in a few words. */
  private List<String> plan(Way way) {
    List<Offer> offers = List.of(offer(1, 500), offer(2, 100), offer(3, 70));
    MovePlan plan =
        new MovePlan(
            new MovePlan.Choices("m1", target, Set.of(), lostOn, unconnected, way, false),
            new FailoverFacts(records, offers, policies, _ -> true, _ -> 0, SampleRecords.THEN),
            promised,
            records.stream().filter(it -> it.run().machine().equals("m1")).toList());
    List<String> steps = new ArrayList<>();
    for (Hosted it : guests) {
      Guest guest = new Guest(SampleRecords.uuid(it.name()), it.name(), 42);
      steps.add(describe(plan.next(guest, it.memory(), it.mobility(), failure)));
    }
    return steps;
  }

  private static String describe(MovePlan.Step step) {
    return switch (step) {
      case MovePlan.Migrate move ->
          move.host()
              + (move.proviso().isPresent() ? " perhaps" : "")
              + (move.warning().isPresent() ? " overfull" : "");
      case MovePlan.MoveCold move -> move.host() + " cold" + (move.ejects() ? " without CD" : "");
      case MovePlan.Stay stay -> stay.isPending() ? "waits" : "stays";
    };
  }

  @Test
  void aGuestWithoutARecordAvoidsALesserProcessorIfItSeesItsOwn() {
    List<HostCpu.Version> newer = List.of(new HostCpu.Version(0, List.of("aes", "adx")));
    List<HostCpu.Version> older = List.of(new HostCpu.Version(0, List.of("aes")));
    cpus.put(1, new HostCpu("kvm", "Broadwell", "Intel", List.of(), newer, List.of()));
    cpus.put(2, new HostCpu("kvm", "Haswell", "Intel", List.of(), older, List.of("adx")));
    runsWithoutRecord("a", 1, Limit.HOST_CPU);
    runsWithoutRecord("b", 1);
    assertThat(plan(Way.LIVE)).containsExactly("kvm3", "kvm2");
    target = Optional.of("kvm2");
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("stays", "kvm2");
  }

  @Test
  void noHostIsOverfilled() {
    List.of("a", "b", "c").forEach(name -> runs(name, 60));
    List.of("d", "e").forEach(name -> runsWithoutRecord(name, 30));
    assertThat(plan(Way.LIVE)).containsExactly("kvm2", "kvm3", "stays", "kvm2", "stays");
  }

  @Test
  void aNamedHostWithoutRoomGivesAWarningButRefusesAColdMove() {
    runs("a", 60);
    runs("b", 60);
    runs("cold", 60, Limit.REQUIRED_MEDIUM);
    lackingCd.add("cold>kvm3");
    runsWithoutRecord("d", 5);
    target = Optional.of("kvm3");
    assertThat(plan(Way.LIVE_OR_COLD))
        .containsExactly("kvm3", "kvm3 overfull", "stays", "kvm3 overfull");
  }

  @ParameterizedTest
  @ValueSource(longs = {0, 80})
  void anArrivalCountsOnceWhetherOrNotTheOfferHasIt(long counted) {
    records.add(SampleRecords.on(2, true, SampleRecords.of("arrived", 50, "", 0)));
    promised.put("kvm2", 30L);
    committed = counted;
    policies.put("m3", Policy.DEFAULT.withDrained(true));
    runs("a", 20);
    runs("b", 1);
    assertThat(plan(Way.LIVE)).containsExactly("kvm2", "stays");
  }

  @ParameterizedTest
  @EnumSource(Way.class)
  void aGuestThatIsBoundOrInAJobOrHasATransientDiskIsLeftAlone(Way way) {
    runsWithoutRecord("gpu", 1);
    records.add(SampleRecords.of("gpu", 1, "a device of the host", 0));
    for (Limit it : List.of(Limit.BACKUP, Limit.BLOCK_JOB, Limit.OTHER_JOB, Limit.TRANSIENT_DISK)) {
      runs("recorded " + it, 1, it);
      runsWithoutRecord("unrecorded " + it, 1, it);
    }
    assertThat(plan(way)).containsOnly("stays");
  }

  @Test
  void afterAFailedMigrationAGuestMovesColdOnlyIfAskedAndAble() {
    runs("a", 1);
    runs("paused", 1, Limit.PAUSED);
    runsWithoutRecord("bare", 1);
    failure = Optional.of(MoveCause.Code.MIGRATION_FAILED.of("kvm2", "refused"));
    assertThat(plan(Way.LIVE)).containsOnly("stays");
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("kvm2 cold", "stays", "stays");
  }

  @Test
  void aGuestWithSnapshotsMigratesOnlyIfARecordCarriesThemAll() {
    runs("a", 1, Limit.SNAPSHOTS);
    runs("b", 1, Limit.SNAPSHOTS, Limit.UNPORTABLE_SNAPSHOTS);
    runsWithoutRecord("c", 1, Limit.SNAPSHOTS);
    runs("plain", 1);
    assertThat(plan(Way.LIVE)).containsExactly("kvm2", "stays", "stays", "kvm2");
  }

  @Test
  void noGuestMovesToAHostOutsideTheCluster() {
    runs("a", 1);
    runsWithoutRecord("b", 1);
    target = Optional.of("stranger");
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("waits", "waits");
  }

  @Test
  void aGuestThatCannotMigrateTakesRoomOnlyIfItMovesCold() {
    runs("a", 90, Limit.PEER_MEMORY);
    runs("b", 90);
    assertThat(plan(Way.LIVE)).containsExactly("stays", "kvm2");
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("kvm2 cold", "stays");
  }

  @Test
  void aPauseOfFailoverHoldsNoColdMoveBack() {
    runs("a", 1);
    policies.put("m1", Policy.DEFAULT.withPause(SampleRecords.THEN.plusSeconds(60)));
    assertThat(plan(Way.COLD)).containsExactly("kvm2 cold");
  }

  @Test
  void aGuestWithACdPrefersAHostThatHasItAndElseMovesOnlyCold() {
    runs("a", 1, Limit.REQUIRED_MEDIUM);
    runs("b", 1, Limit.REQUIRED_MEDIUM);
    runs("optional", 1);
    lackingCd.addAll(List.of("a>kvm2", "b>kvm2", "b>kvm3", "optional>kvm2", "optional>kvm3"));
    assertThat(plan(Way.LIVE)).containsExactly("kvm3", "stays", "kvm2");
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("kvm3", "kvm2 cold without CD", "kvm2");
  }

  @Test
  void aGuestMovesColdOnlyIfItCanMigrateToNoHostThatIsAllowed() {
    runs("a", 1);
    runs("b", 1);
    onlyCold.addAll(List.of("a>kvm2", "b>kvm2", "b>kvm3"));
    assertThat(plan(Way.LIVE)).containsExactly("kvm3", "stays");
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("kvm3", "kvm2 cold");
    target = Optional.of("kvm2");
    assertThat(plan(Way.LIVE)).containsOnly("stays");
    assertThat(plan(Way.LIVE_OR_COLD)).containsOnly("kvm2 cold");
  }

  @Test
  void aGroupGoesOnlyWhereAllItsGuestsCanFollow() {
    for (String name : List.of("a", "b")) {
      runs(name, 1);
      policies.put(
          SampleRecords.uuid(name).toString(),
          Policy.DEFAULT.withRules(it -> it.withTogether("shop")));
    }
    onlyCold.add("b>kvm2");
    assertThat(plan(Way.LIVE)).containsOnly("kvm3");
    onlyCold.add("b>kvm3");
    assertThat(plan(Way.LIVE)).containsOnly("stays");
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("kvm2", "kvm2 cold");
    doubting.addAll(List.of(2, 3));
    assertThat(plan(Way.LIVE_OR_COLD)).containsOnly("stays");
  }

  @Test
  void aLocalGuestStaysAlthoughNoRecordSaysThatItIsBound() {
    guests.add(
        new Hosted(
            "a", 1, new Mobility(Set.of(), List.of("/a"), Optional.empty(), "the local disk /a")));
    runsWithoutRecord("b", 1);
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("stays", "kvm2");
    target = Optional.of("kvm2");
    assertThat(plan(Way.LIVE)).containsExactly("stays", "kvm2");
  }

  @Test
  void aGuestWaitsUntilItsRecordNamesItsDisksAndTheHostsHaveCheckedIt() {
    records.add(SampleRecords.of("a", 1, "", 0));
    guests.add(new Hosted("a", 1, new Mobility(Set.of(), List.of("/top"), Optional.empty(), "")));
    assertThat(plan(Way.COLD)).containsExactly("waits");
    assertThat(plan(Way.LIVE)).containsExactly("kvm2");
    hasChecked = false;
    assertThat(plan(Way.LIVE)).containsExactly("waits");
  }

  @Test
  void aHostWithoutACarrierMustBeNamedUnlessThisHostHasNoneEither() {
    runs("a", 60);
    runs("b", 60);
    unplugged.add(2);
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("kvm3", "stays");
    target = Optional.of("kvm2");
    assertThat(plan(Way.LIVE)).startsWith("kvm2");
    target = Optional.empty();
    unplugged.add(1);
    assertThat(plan(Way.LIVE)).containsExactly("kvm3", "kvm2");
  }

  @Test
  void aHostWithADoubtIsTriedLastAndNoGuestIsShutDownForIt() {
    runs("a", 60);
    runs("b", 60);
    doubting.add(2);
    assertThat(plan(Way.LIVE)).containsExactly("kvm3", "kvm2 perhaps");
    assertThat(plan(Way.COLD)).containsExactly("kvm3 cold", "stays");
  }

  @Test
  void aHostWithoutAConnectionIsPassedOverAndNoGuestMovesColdMeanwhile() {
    runs("a", 1);
    runs("shmem", 1, Limit.PEER_MEMORY);
    unconnected.add("kvm2");
    assertThat(plan(Way.LIVE_OR_COLD)).containsExactly("kvm3", "stays");
    unconnected.add("kvm3");
    assertThat(plan(Way.LIVE_OR_COLD)).containsOnly("stays");
  }

  @Test
  void aHostThatHasLostAGuestGetsNoFurtherGuestEvenIfItIsNamed() {
    runs("a", 1);
    runsWithoutRecord("b", 1);
    lostOn.add("KVM2");
    assertThat(plan(Way.LIVE)).containsOnly("kvm3");
    target = Optional.of("kvm2");
    assertThat(plan(Way.LIVE_OR_COLD)).containsOnly("stays");
  }

  @Test
  void aNamedHostGetsNoGuestIfItIsDrained() {
    runs("a", 1);
    runsWithoutRecord("b", 1);
    policies.put("m3", Policy.DEFAULT.withDrained(true));
    target = Optional.of("kvm3");
    assertThat(plan(Way.LIVE)).doesNotContain("kvm3", "kvm2");
  }

  @Test
  void aGuestGoesToItsHomeIfThatHasRoom() {
    for (String name : List.of("a", "b")) {
      runs(name, 40);
      policies.put(
          SampleRecords.uuid(name).toString(),
          Policy.DEFAULT.withHome(new Home.Assignment("kvm3", SampleRecords.uuid("id"))));
    }
    assertThat(plan(Way.LIVE)).containsExactly("kvm3", "kvm2");
  }
}
