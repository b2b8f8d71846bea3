// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.maintenance;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.maintenance.Drain.Tenant;
import dev.leasehold.guests.placement.FailoverFacts;
import dev.leasehold.guests.record.GuestRecord;
import dev.leasehold.guests.record.GuestStore.Offer;
import dev.leasehold.guests.record.Policy;
import dev.leasehold.guests.record.SampleOffers;
import dev.leasehold.guests.record.SampleRecords;
import dev.leasehold.lease.Member;
import java.io.IOException;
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
import org.junit.jupiter.api.Test;

/** Drains of kvm1, beside kvm2 with 100 MiB and kvm3 with 70 MiB. */
class DrainTest implements Drain.Site {
  private final Map<String, Tenant> here = new TreeMap<>();
  private final Map<String, GuestRecord> records = new TreeMap<>();
  private final Map<String, Policy> policies = new HashMap<>();

  /** The migrations that libvirt refuses, as GUEST>HOST. */
  private final Set<String> refused = new HashSet<>();

  private final List<String> told = new ArrayList<>();
  private final List<String> done = new ArrayList<>();
  private Runnable meanwhile = () -> {};
  private boolean hasHa = true;
  private boolean hasChecked = true;
  private boolean isInterrupted;

  private void runs(String name, long memory) {
    runsWithoutLeases(name, memory);
    records.put(name, SampleRecords.of(name, memory, "", 0));
  }

  private void runsWithoutLeases(String name, long memory) {
    here.put(name, new Tenant(SampleRecords.uuid(name), name, memory, false, false, false));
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
    assertThat(told.getLast()).contains("the migration to kvm3 failed: no", "drain --cold");
    assertThat(drain(true).run()).isEmpty();
    assertThat(done).containsExactly("a>kvm3", "b cold>kvm2");
  }

  @Test
  void firmwareStateMovesColdOnlyByAFailoverThatIsNotPaused() throws IOException {
    runs("uefi", 1);
    here.put("uefi", new Tenant(SampleRecords.uuid("uefi"), "uefi", 1, false, false, true));
    refused.addAll(List.of("uefi>kvm2", "uefi>kvm3"));
    policies.put("m1", Policy.USUAL.withPause(SampleRecords.THEN.plusSeconds(60)));
    assertThat(drain(true).run()).containsExactly("uefi");
    assertThat(told.getLast()).contains("its failover is paused");
    policies.clear();
    assertThat(drain(true).run()).isEmpty();
    assertThat(done).containsExactly("uefi cold>failover");
  }

  @Test
  void aHostThatBeginsItsOwnDrainGetsNoGuest() throws IOException {
    runs("a", 1);
    meanwhile = () -> policies.put("m2", Policy.USUAL.withDrained(true));
    assertThat(drain(false).run()).isEmpty();
    assertThat(done).containsExactly("a>kvm3");
  }

  @Test
  void aGuestThatIsArrivingIsAwaitedAndMovedOn() throws IOException {
    here.put("late", new Tenant(SampleRecords.uuid("late"), "late", 1, true, true, false));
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
  void anInterruptionAbortsTheMigrationAndShutsNothingDown() throws IOException {
    runs("a", 1);
    runs("b", 1);
    meanwhile = () -> isInterrupted = true;
    assertThat(drain(true).run()).containsExactly("a", "b");
    assertThat(told).containsExactly("a stays: the drain was interrupted");
    assertThat(done).isEmpty();
  }

  @Test
  void aNamedHostGetsAllGuestsWithOrWithoutHaButNotIfItIsDrained() throws IOException {
    runs("a", 1);
    policies.put("m3", Policy.USUAL.withDrained(true));
    assertThat(new Drain(this, "m1", Optional.of("kvm3"), false).run()).containsExactly("a");
    hasHa = false;
    assertThat(new Drain(this, "m1", Optional.of("kvm3"), false).run()).isEmpty();
    assertThat(done).containsExactly("a>kvm3");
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
  public List<Tenant> guests() {
    return List.copyOf(here.values());
  }

  @Override
  public Optional<FailoverFacts> facts() {
    List<GuestRecord> all = List.copyOf(records.values());
    List<GuestRecord> checked = hasChecked ? all : List.of();
    List<Offer> offers =
        List.of(
            SampleOffers.of(1, 500, checked, Map.of()),
            SampleOffers.of(2, 100, checked, Map.of()),
            SampleOffers.of(3, 70, checked, Map.of()));
    return Optional.of(
            new FailoverFacts(all, offers, policies, _ -> true, _ -> 0, SampleRecords.THEN))
        .filter(_ -> hasHa);
  }

  @Override
  public Optional<String> migrate(Tenant guest, String host, BooleanSupplier isCalledOff) {
    meanwhile.run();
    if (isCalledOff.getAsBoolean() || refused.contains(guest.name() + ">" + host)) {
      return Optional.of("no");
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
        guest.guest(), run, guest.leases(), List.of(), false, Optional.empty(), Optional.empty());
  }

  @Override
  public Optional<String> moveCold(Tenant guest, Optional<String> host) {
    here.remove(guest.name());
    done.add(guest.name() + " cold>" + host.orElse("failover"));
    return Optional.empty();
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
  public void tell(Tenant guest, String outcome) {
    told.add(guest.name() + " " + outcome);
  }
}
