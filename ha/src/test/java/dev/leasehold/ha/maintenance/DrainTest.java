// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.maintenance.Drain.HostedGuest;
import dev.leasehold.ha.maintenance.Mobility.Limit;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.record.Verdicts.StartVerdict;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.LibvirtException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.function.LongFunction;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Drains of kvm1, beside kvm2 with 100 MiB and kvm3 with 70 MiB. */
class DrainTest implements Drain.DrainPort {
  private final Map<String, HostedGuest> here = new TreeMap<>();
  private final Map<String, GuestRecord> records = new TreeMap<>();
  private final Map<String, Policy> policies = new HashMap<>();

  /** The migrations that libvirt refuses, as GUEST>HOST. */
  private final Set<String> refused = new HashSet<>();

  private final Map<String, Mobility> mobilities = new HashMap<>();

  /** The hosts that lack the CD of a guest, as GUEST>HOST. */
  private final Set<String> lackingCd = new HashSet<>();

  /** The numbers of the hosts that have a doubt about each guest. */
  private final Set<Integer> doubting = new HashSet<>();

  /** The numbers of the hosts whose bridge has no carrier. */
  private final Set<Integer> unplugged = new HashSet<>();

  /** What the libvirt of each other host lacks for a guest without a record. */
  private Optional<String> lackedElsewhere = Optional.empty();

  private final Set<String> unconnected = new HashSet<>();
  private final Map<String, Boolean> foundUnconnected = new HashMap<>();
  private String refusal = "no";
  private LongFunction<MemoryCapacity> capacity = room -> new MemoryCapacity(room, List.of());
  private Optional<String> noReturn = Optional.empty();
  private Runnable beforeShutdown = () -> {};
  private final List<String> told = new ArrayList<>();
  private final List<String> done = new ArrayList<>();
  private Runnable meanwhile = () -> {};
  private StoragePace pace = StoragePace.FAST;
  private boolean seemAlive = true;
  private boolean hasHa = true;
  private boolean hasChecked = true;
  private boolean isInterrupted;

  private void runs(String name, long memory) {
    runsWithoutLeases(name, memory);
    records.put(name, SampleRecords.of(name, memory, "", 0));
  }

  private void runsWithoutLeases(String name, long memory) {
    here.put(name, new HostedGuest(SampleRecords.uuid(name), name, 42, memory, false));
    has(name);
  }

  private void has(String name, Limit... limits) {
    mobilities.put(name, new Mobility(Set.of(limits), List.of("/" + name), Optional.empty(), ""));
  }

  /**
   * Makes a dry run and a drain, and returns the drain's lines, which the dry run must foretell.
   */
  private List<String> foretold(Optional<String> target, boolean cold) throws IOException {
    told.clear();
    List<String> staying = new Drain(this, "m1", target, cold).dryRun();
    List<String> plan =
        told.stream()
            .map(
                line ->
                    line.replace("would migrate", "migrated")
                        .replace("would move", "moved")
                        .replace("would stay", "stays"))
            .toList();
    told.clear();
    assertThat(new Drain(this, "m1", target, cold).run()).isEqualTo(staying);
    assertThat(told).isEqualTo(plan);
    return plan;
  }

  private List<String> foretold(boolean cold) throws IOException {
    return foretold(Optional.empty(), cold);
  }

  private Drain drain(boolean cold) {
    return new Drain(this, "m1", Optional.empty(), cold);
  }

  @Test
  void aDrainDoesWhatItsDryRunHasSaidAndOverfillsNoHost() throws IOException {
    runs("a", 60);
    runs("b", 60);
    runs("c", 60);
    runsWithoutLeases("d", 30);
    runsWithoutLeases("e", 30);
    assertThat(drain(false).dryRun()).containsExactly("c", "e");
    assertThat(told)
        .contains("a would migrate to kvm2", "b would migrate to kvm3", "d would migrate to kvm2");
    assertThat(done).isEmpty();

    assertThat(drain(false).run()).containsExactly("c", "e");
    assertThat(done).containsExactly("a>kvm2", "b>kvm3", "d>kvm2");
  }

  @Test
  void aNamedHostWithoutRoomGivesAWarningButRefusesAColdMove() throws IOException {
    runs("a", 60);
    runs("b", 60);
    runs("cold", 60);
    has("cold", Limit.REQUIRED_MEDIUM);
    lackingCd.add("cold>kvm3");
    runsWithoutLeases("d", 5);
    String warned = " migrated to kvm3; warning: that overcommits the memory of kvm3: it needs ";
    List<String> lines = foretold(Optional.of("kvm3"), true);
    assertThat(lines)
        .contains(
            "a migrated to kvm3",
            "b" + warned + "60 MiB, and 10 MiB are left",
            "d" + warned + "5 MiB, and 0 MiB are left");
    assertThat(lines.get(2)).contains("cold stays", "it needs 60 MiB", "memory_overcommit");
  }

  @ParameterizedTest
  @ValueSource(longs = {0, 80})
  void anArrivalCountsOnceWhetherOrNotTheOfferHasIt(long counted) throws IOException {
    records.put("arrived", arrived(SampleRecords.of("arrived", 80, "", 0), 2));
    policies.put("m3", Policy.DEFAULT.withDrained(true));
    capacity = total -> new MemoryCapacity(total, total - counted, List.of());
    runs("a", 20);
    runs("b", 1);
    assertThat(foretold(false).getLast()).startsWith("b stays");
    assertThat(done).containsExactly("a>kvm2");
  }

  @Test
  void aGuestThatIsBoundToThisHostIsNamedAndNeverStopped() throws IOException {
    runs("gpu", 1);
    records.put("gpu", SampleRecords.of("gpu", 1, "a device of the host", 0));
    assertThat(drain(true).run()).containsExactly("gpu");
    assertThat(told).containsExactly("gpu stays: it has a device of the host");
  }

  @Test
  void aFailedMigrationIsTriedElsewhereAndMovedColdOnlyIfAsked() throws IOException {
    runs("a", 1);
    runs("b", 1);
    refused.addAll(List.of("a>kvm2", "b>kvm2", "b>kvm3"));
    assertThat(drain(false).run()).containsExactly("b");
    assertThat(told.getLast()).contains("the migration to kvm3 failed: no", "add --cold");
    assertThat(drain(true).run()).isEmpty();
    assertThat(done).containsExactly("a>kvm3", "b by record>kvm2");
  }

  @Test
  void aGuestWithSnapshotsMigratesOnlyIfARecordCarriesThemAll() throws IOException {
    runs("a", 1);
    runs("b", 1);
    runsWithoutLeases("c", 1);
    has("a", Limit.SNAPSHOTS);
    has("b", Limit.SNAPSHOTS, Limit.UNPORTABLE_SNAPSHOTS);
    has("c", Limit.SNAPSHOTS);
    assertThat(foretold(false)).allMatch(it -> it.startsWith("a ") || it.contains("snapshots"));
    assertThat(done).containsExactly("a>kvm2");
  }

  @Test
  void aSnapshotThatIsTakenMeanwhileLeadsToNoColdMove() throws IOException {
    runs("a", 1);
    refused.addAll(List.of("a>kvm2", "a>kvm3"));
    refusal = "cannot migrate domain with 1 snapshots";
    assertThat(drain(true).run()).containsExactly("a");
  }

  @Test
  void aGuestThatCouldNotComeBackIsNamedBeforeItMoves() throws IOException {
    runs("a", 1);
    noReturn = Optional.of("too new");
    assertThat(foretold(false))
        .containsExactly(
            "a could not come back from kvm2 to this host: too new", "a migrated to kvm2");
  }

  @Test
  void aGuestWithUnportableSnapshotsTakesRoomOnlyIfItMovesCold() throws IOException {
    runs("a", 90);
    has("a", Limit.SNAPSHOTS, Limit.UNPORTABLE_SNAPSHOTS);
    runs("b", 90);
    assertThat(drain(true).dryRun()).containsExactly("b");
    assertThat(told.getFirst()).contains("a would move cold to kvm2", "snapshots");
    assertThat(foretold(false).getFirst()).contains("a stays", "snapshots", "add --cold");
    assertThat(done).containsExactly("b>kvm2");
  }

  @Test
  void aGuestWithARecordMovesColdByItDespiteAPauseAndToANamedHost() throws IOException {
    runs("uefi", 1);
    has("uefi", Limit.PEER_MEMORY, Limit.FIRMWARE_STATE);
    policies.put("m1", Policy.DEFAULT.withPause(SampleRecords.THEN.plusSeconds(60)));
    assertThat(foretold(Optional.of("stranger"), true).getFirst())
        .contains("host stranger has no HA");
    assertThat(foretold(Optional.of("kvm3"), true).getFirst())
        .startsWith("uefi moved cold to kvm3");
    assertThat(done).containsExactly("uefi by record>kvm3");
  }

  @ParameterizedTest
  @EnumSource(names = {"BACKUP", "BLOCK_JOB", "OTHER_JOB", "TRANSIENT_DISK"})
  void aGuestInAJobOrWithATransientDiskIsLeftAlone(Limit limit) throws IOException {
    runs("a", 1);
    runsWithoutLeases("b", 1);
    has("a", limit);
    has("b", limit, Limit.SNAPSHOTS);
    assertThat(foretold(true)).hasSize(2).allMatch(line -> line.contains(" stays: "));
    assertThat(done).isEmpty();
  }

  @Test
  void aGuestWithACdPrefersAHostThatHasItAndElseMovesOnlyCold() throws IOException {
    for (String name : List.of("a", "b", "optional")) {
      runs(name, 1);
    }
    has("a", Limit.REQUIRED_MEDIUM);
    has("b", Limit.REQUIRED_MEDIUM);
    lackingCd.addAll(List.of("a>kvm2", "b>kvm2", "b>kvm3", "optional>kvm2", "optional>kvm3"));
    assertThat(foretold(false).get(1)).startsWith("b stays: host kvm2 lacks a CD");
    assertThat(foretold(true).getFirst()).startsWith("b moved cold to kvm2 with an empty CD drive");
    assertThat(done).containsExactly("a>kvm3", "optional>kvm2", "b by record>kvm2");
  }

  @Test
  void aGuestWithoutARecordIsShutDownOnlyIfAnotherHostIsKnownToStartIt() throws IOException {
    for (String name : List.of("disk", "iso", "paused", "plain", "uefi")) {
      runsWithoutLeases(name, 1);
    }
    Set<Limit> snapshots = Set.of(Limit.SNAPSHOTS);
    mobilities.put("disk", new Mobility(snapshots, List.of(), Optional.empty(), "a local disk"));
    mobilities.put("iso", new Mobility(snapshots, List.of(), Optional.of("/root/x.iso"), ""));
    has("paused", Limit.SNAPSHOTS, Limit.PAUSED);
    has("plain", Limit.SNAPSHOTS);
    has("uefi", Limit.SNAPSHOTS, Limit.FIRMWARE_STATE);
    lackedElsewhere = Optional.of("network lan is not active");
    assertThat(foretold(true).get(3)).endsWith("on kvm2: network lan is not active");
    assertThat(done).isEmpty();
    lackedElsewhere = Optional.empty();
    assertThat(foretold(true).get(1)).contains("its CD /root/x.iso is not on shared storage");
    assertThat(done).containsExactly("plain by definition>kvm2");
  }

  @Test
  void aGuestWhoseRecordNamesOtherDisksIsNotShutDown() throws IOException {
    runs("a", 1);
    mobilities.put(
        "a", new Mobility(Set.of(Limit.PEER_MEMORY), List.of("/top"), Optional.empty(), ""));
    assertThat(foretold(true).getFirst()).endsWith("does not name its present disks yet");
    assertThat(done).containsOnly("pause");
  }

  @Test
  void aBackupThatBeginsDuringAFailingMigrationPreventsTheColdMove() throws IOException {
    runs("a", 1);
    refused.add("a>kvm2");
    meanwhile = () -> has("a", Limit.BACKUP);
    assertThat(drain(true).run()).containsExactly("a");
    assertThat(told.getLast()).contains("the migration to kvm2 failed", "a backup of it");
  }

  @Test
  void theGuestAndItsTargetAreCheckedAgainRightBeforeTheShutdown() throws IOException {
    runs("a", 1);
    has("a", Limit.PEER_MEMORY);
    beforeShutdown = () -> policies.put("m2", Policy.DEFAULT.withDrained(true));
    assertThat(drain(true).run()).containsExactly("a");
    assertThat(told.getLast()).contains("no other host is available");
    beforeShutdown = () -> has("a", Limit.BACKUP);
    assertThat(drain(true).run()).containsExactly("a");
    assertThat(told.getLast()).contains("a backup of it is under way");
  }

  @Test
  void aHostWithoutACarrierIsTheLastChoiceAndMustBeNamed() throws IOException {
    runs("a", 60);
    runs("b", 60);
    unplugged.add(2);
    assertThat(foretold(true))
        .containsExactly(
            "a migrated to kvm3",
            "b stays: br0 has no carrier on kvm2; to move the guest there all the same: leasehold"
                + " migrate b kvm2");
    assertThat(foretold(Optional.of("kvm2"), false)).containsExactly("b migrated to kvm2");
  }

  @Test
  void aHostWithADoubtIsTriedLastAndTheDryRunStatesTheDoubt() throws IOException {
    runs("a", 60);
    runs("b", 60);
    doubting.add(2);
    assertThat(drain(false).dryRun()).isEmpty();
    assertThat(told)
        .containsExactly(
            "a would migrate to kvm3",
            "b would migrate to kvm2, but libvirt there may refuse it: br7 is missing");
    assertThat(drain(false).run()).isEmpty();
    assertThat(done).containsExactly("a>kvm3", "b>kvm2");
  }

  @Test
  void noGuestIsShutDownForAHostWithADoubt() throws IOException {
    runs("cd", 1);
    has("cd", Limit.REQUIRED_MEDIUM);
    lackingCd.addAll(List.of("cd>kvm2", "cd>kvm3"));
    runs("refused", 1);
    refused.addAll(List.of("refused>kvm2", "refused>kvm3"));
    runs("shmem", 1);
    has("shmem", Limit.PEER_MEMORY);
    doubting.addAll(List.of(2, 3));
    assertThat(drain(true).run()).containsExactly("cd", "refused", "shmem");
    assertThat(told)
        .hasSize(3)
        .allMatch(it -> it.endsWith("it cannot be moved cold: on kvm2, kvm3: br7 is missing"));
  }

  @Test
  void aGuestThatHasNoCarrierHereEitherIsMoved() throws IOException {
    runs("a", 1);
    unplugged.addAll(List.of(1, 2, 3));
    assertThat(foretold(false)).containsExactly("a migrated to kvm2");
  }

  @Test
  void withoutAnyConnectionNoMigrationIsPromisedAndNothingMovesCold() throws IOException {
    runs("a", 1);
    unconnected.addAll(List.of("kvm2", "kvm3"));
    assertThat(foretold(true)).containsExactly("a stays: the connection to kvm2, kvm3 fails");
  }

  @Test
  void aHostWithoutAConnectionIsPassedOverButNotForAColdMove() throws IOException {
    runs("a", 1);
    runs("b", 1);
    unconnected.add("kvm2");
    refused.add("b>kvm3");
    assertThat(drain(true).run()).containsExactly("b");
    assertThat(told.getLast()).contains("it cannot be moved cold: the connection to kvm2 fails");
    assertThat(new Drain(this, "m1", Optional.of("kvm3"), true).run()).isEmpty();
    assertThat(done).containsExactly("a>kvm3", "b by record>kvm3");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "unable to connect to server at 'kvm2:49152': No route to host",
        "Unable to resolve address 'kvm2.lan' service '49152': Name or service not known",
        "operation failed: Lost connection to destination host",
        "no connection: End of file while reading data",
        "cannot migrate domain with 1 snapshots"
      })
  void aMigrationThatMayWorkLaterLeadsToNoColdMove(String error) throws IOException {
    runs("a", 1);
    refusal = error;
    refused.addAll(List.of("a>kvm2", "a>kvm3"));
    assertThat(drain(true).run()).containsExactly("a");
    assertThat(told.getLast()).endsWith(error);
  }

  @Test
  void aConnectionIsTriedAgainAfterAnErrorInUnknownWords() throws IOException {
    runs("a", 1);
    refused.addAll(List.of("a>kvm2", "a>kvm3"));
    meanwhile = () -> unconnected.add("kvm2");
    assertThat(drain(true).run()).containsExactly("a");
  }

  @Test
  void aHostThatBeginsItsOwnDrainGetsNoGuest() throws IOException {
    runs("a", 1);
    meanwhile = () -> policies.put("m2", Policy.DEFAULT.withDrained(true));
    assertThat(drain(false).run()).isEmpty();
    assertThat(done).containsExactly("a>kvm3");
  }

  @Test
  void aGuestThatIsArrivingIsAwaitedAndMovedOn() throws IOException {
    here.put("late", new HostedGuest(SampleRecords.uuid("late"), "late", 42, 1, true));
    meanwhile = () -> runs("late", 1);
    assertThat(drain(false).run()).isEmpty();
    assertThat(done).containsExactly("pause", "late>kvm2");
  }

  @Test
  void aGuestThatNoHostHasCheckedYetWaitsForThat() throws IOException {
    runs("new", 1);
    hasChecked = false;
    meanwhile = () -> hasChecked = true;
    assertThat(drain(false).run()).isEmpty();
  }

  @Test
  void onSlowStorageTheOtherHostsHaveMoreTimeForTheirCheck() throws IOException {
    runs("new", 1);
    hasChecked = false;
    meanwhile = () -> hasChecked = done.size() > 200;
    assertThat(drain(false).run()).containsExactly("new");
    pace = new StoragePace(Duration.ofSeconds(6), Duration.ofSeconds(6), false);
    assertThat(drain(false).run()).isEmpty();
  }

  @Test
  void afterAStallTheRenewalsOfTheOtherHostsAreAwaited() throws IOException {
    runs("a", 1);
    seemAlive = false;
    meanwhile = () -> seemAlive = true;
    assertThat(drain(false).run()).containsExactly("a");
    pace = new StoragePace(Duration.ZERO, Duration.ofSeconds(10), true);
    assertThat(drain(false).run()).isEmpty();
  }

  @Test
  void aGuestThatAFailedMigrationHasLeftPausedIsNotMovedOn() throws IOException {
    runs("a", 1);
    refused.add("a>kvm2");
    meanwhile = () -> has("a", Limit.PAUSED);
    assertThat(drain(true).run()).containsExactly("a");
    assertThat(told.getFirst()).startsWith("a stays, and is paused: the migration to kvm2 failed");
  }

  @Test
  void anInterruptionAbortsTheMigrationAndShutsNothingDown() throws IOException {
    runs("a", 1);
    runs("b", 1);
    meanwhile = () -> isInterrupted = true;
    assertThat(drain(true).run()).containsExactly("a", "b");
    assertThat(told).containsExactly("a stays: the command was interrupted");
    assertThat(done).isEmpty();
  }

  @Test
  void aNamedHostGetsAllGuestsWithOrWithoutHaButNotIfItIsDrained() throws IOException {
    runs("a", 1);
    policies.put("m3", Policy.DEFAULT.withDrained(true));
    assertThat(new Drain(this, "m1", Optional.of("kvm3"), false).run()).containsExactly("a");
    hasHa = false;
    assertThat(new Drain(this, "m1", Optional.of("kvm3"), false).run()).isEmpty();
    assertThat(done).containsExactly("a>kvm3");
  }

  @Test
  void aGuestGoesToItsHomeIfThatHasRoom() throws IOException {
    for (String name : List.of("a", "b")) {
      runs(name, 40);
      policies.put(
          SampleRecords.uuid(name).toString(),
          Policy.DEFAULT.withHome(new Home.Assignment("kvm3", SampleRecords.uuid("id"))));
    }
    assertThat(foretold(false)).containsExactly("a migrated to kvm3", "b migrated to kvm2");
  }

  @Test
  void aRetirementFindsOnlyTheMachinesOfThatNameThatDoNotLive() {
    List<Offer> offers = facts().orElseThrow().offers();
    List<GuestRecord> guests =
        List.of(SampleRecords.of("web"), SampleRecords.on(2, true, SampleRecords.of("db")));
    assertThat(Retirement.of("KVM1", offers, guests, _ -> false))
        .isEqualTo(new Retirement(Set.of("m1"), List.of(SampleRecords.of("web"))));
    assertThat(Retirement.of("kvm1", offers, guests, _ -> true)).isEqualTo(Retirement.NOTHING);
  }

  @Override
  public List<HostedGuest> guests() {
    return List.copyOf(here.values());
  }

  @Override
  public Optional<Mobility> mobility(HostedGuest guest) {
    return Optional.ofNullable(mobilities.get(guest.name()));
  }

  @Override
  public Optional<String> obstacleOn(HostedGuest guest, String host) {
    return lackedElsewhere;
  }

  @Override
  public Optional<String> obstacleToReturn(HostedGuest guest, String host) {
    return noReturn;
  }

  private Offer offer(int host, long room, List<GuestRecord> checked) {
    FailoverObstacle doubt = FailoverObstacle.of(SampleOffers.NO_BRIDGE).asDoubt();
    List<StartVerdict> verdicts =
        checked.stream()
            .map(
                it ->
                    StartVerdict.on(it, Optional.of(doubt).filter(_ -> doubting.contains(host)))
                        .withDeadLink(Optional.of("br0").filter(_ -> unplugged.contains(host)))
                        .ejecting(lackingCd.contains(it.guest().name() + ">kvm" + host)))
            .toList();
    return SampleOffers.of(host, capacity.apply(room), false, Verdicts.of(verdicts));
  }

  @Override
  public Optional<FailoverFacts> facts() {
    List<GuestRecord> all = List.copyOf(records.values());
    List<GuestRecord> checked = hasChecked ? all : List.of();
    List<Offer> offers =
        List.of(offer(1, 500, checked), offer(2, 100, checked), offer(3, 70, checked));
    return Optional.of(
            new FailoverFacts(
                all,
                offers,
                policies,
                it -> seemAlive || it.hostId() == 1,
                _ -> 0,
                SampleRecords.THEN))
        .filter(_ -> hasHa);
  }

  @Override
  public Optional<MigrationFailure> migrate(
      HostedGuest guest, String host, BooleanSupplier isCancelled) {
    meanwhile.run();
    if (isCancelled.getAsBoolean() || refused.contains(guest.name() + ">" + host)) {
      return Optional.of(MigrationFailure.of(LibvirtException.refused(refusal)));
    }
    here.remove(guest.name());
    records.computeIfPresent(
        guest.name(), (_, record) -> arrived(record, Integer.parseInt(host.substring(3))));
    done.add(guest.name() + ">" + host);
    return Optional.empty();
  }

  /** The record of a guest that has come to a host after that host's offer. */
  private static GuestRecord arrived(GuestRecord guest, int host) {
    Instant later = SampleRecords.THEN.plusSeconds(1);
    GuestRecord.Run run =
        new GuestRecord.Run(
            "m" + host,
            "kvm" + host,
            new Member(host, 1),
            true,
            60,
            43,
            later,
            later,
            false,
            GuestRecord.End.NONE);
    return new GuestRecord(
        guest.guest(),
        run,
        guest.leases(),
        List.of(),
        false,
        Optional.empty(),
        Optional.empty(),
        Home.PRESENT_HOST);
  }

  @Override
  public Optional<String> moveCold(
      HostedGuest guest, String host, Optional<GuestRecord> record, Drain.LastCheck check)
      throws IOException {
    beforeShutdown.run();
    Optional<String> objection = check.objection();
    if (objection.isEmpty()) {
      here.remove(guest.name());
      record.ifPresent(
          it -> records.put(guest.name(), arrived(it, Integer.parseInt(host.substring(3)))));
      done.add(guest.name() + (record.isPresent() ? " by record>" : " by definition>") + host);
    }
    return objection;
  }

  @Override
  public List<String> unconnected(List<String> hosts) {
    return hosts.stream()
        .filter(it -> foundUnconnected.computeIfAbsent(it, unconnected::contains))
        .toList();
  }

  @Override
  public void doubtConnection(String host) {
    foundUnconnected.remove(host);
  }

  @Override
  public StoragePace pace() {
    return pace;
  }

  @Override
  public boolean isInterrupted() {
    return isInterrupted;
  }

  @Override
  public void pause(String waitingFor) {
    done.add("pause");
    meanwhile.run();
  }

  @Override
  public void report(HostedGuest guest, String outcome) {
    told.add(guest.name() + " " + outcome);
  }
}
