// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.placement.Placement.Choice;
import dev.leasehold.ha.record.CountedRestart;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.lease.Member;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** Three hosts race for the guests of a fourth one, with little room and at random speeds. */
class FailoverPlanTest {
  private static final int SEEDS = 100;

  @Test
  void eachGuestGoesWhereTheForecastSaidWhoeverIsFastest() {
    for (int seed = 0; seed < SEEDS; seed++) {
      Race race = new Race(seed);
      Map<String, String> forecast = race.forecast();
      assertThat(race.run()).as("seed %d", seed).isEqualTo(forecast);
    }
  }

  @Test
  void aHostThatHasWaitedInVainKeepsRoomForItsOwnPart() {
    GuestRecord small = SampleRecords.of("a", 5, "", 0);
    GuestRecord large = SampleRecords.of("b", 9, "", 0);
    List<GuestRecord> lost = List.of(small, large);
    List<Offer> offers =
        List.of(SampleOffers.of(2, 10, lost, Map.of()), SampleOffers.of(3, 12, lost, Map.of()));
    FailoverPlan plan = new FailoverPlan(factsOf(lost, offers), lost, "m2");

    assertThat(plan.takesReservedRoom(small, 10, _ -> true)).isTrue();
    assertThat(plan.takesReservedRoom(large, 10, _ -> true)).isFalse();
    assertThat(plan.takesReservedRoom(small, 10, small::equals)).isFalse();
  }

  @Test
  void aWorseHostWaitsLongerThanOneThatIsAsGoodAsTheTarget() {
    GuestRecord guest = SampleRecords.of("a", 1, "", 0);
    GuestRecord failed = guest.attempted(guest.leases(), List.of(), Optional.empty());
    List<GuestRecord> lost = List.of(guest);
    Offer target = SampleOffers.of(2, 20, lost, Map.of());
    Offer doubting = SampleOffers.of(3, 30, lost, Map.of("a", SampleOffers.NO_BRIDGE));
    Offer equal = SampleOffers.of(4, 10, lost, Map.of());

    assertThat(turnsOf(guest, target, doubting, equal)).containsExactly(0, 2, 1);
    assertThat(turnsOf(guest, target, doubting)).containsExactly(0, 1);
    assertThat(turnsOf(failed, target, doubting, equal)).containsExactly(0, 2, 0);
  }

  private static List<Integer> turnsOf(GuestRecord guest, Offer... offers) {
    FailoverFacts facts = factsOf(List.of(guest), List.of(offers));
    return facts.offers().stream()
        .map(it -> new FailoverPlan(facts, List.of(guest), it.machine()).precedence(guest))
        .map(it -> it.map(FailoverPlan.Precedence::turns).orElse(0))
        .toList();
  }

  private static FailoverFacts factsOf(List<GuestRecord> records, List<Offer> offers) {
    return new FailoverFacts(
        records, offers, Map.of(), it -> it.hostId() != 1, _ -> 0, SampleRecords.THEN);
  }

  /**
   * Each host plans anew before each start, begins its starts in any order, and publishes its room
   * only now and then.
   */
  private static final class Race {
    private final Random random;
    private final List<GuestRecord> lost = new ArrayList<>();
    private final List<GuestRecord> records = new ArrayList<>();
    private final List<Offer> offers = new ArrayList<>();

    Race(int seed) {
      random = new Random(seed);
      for (int i = 0; i < 9; i++) {
        lost.add(SampleRecords.of("guest" + i, 1 + random.nextInt(8), "", 0));
      }
      records.addAll(lost);
      for (int host = 2; host <= 4; host++) {
        Map<String, String> obstacles = new HashMap<>();
        lost.stream()
            .filter(_ -> random.nextInt(4) == 0)
            .forEach(it -> obstacles.put(it.guest().name(), "no"));
        offers.add(SampleOffers.of(host, 5 + random.nextInt(15), lost, obstacles));
      }
    }

    Map<String, String> forecast() {
      Map<String, String> hosts = new HashMap<>();
      for (Choice choice : new Placement(factsOf(records, offers)).of(lost)) {
        choice.target().ifPresent(it -> hosts.put(choice.guest().guest().name(), it.host()));
      }
      return hosts;
    }

    Map<String, String> run() {
      Map<String, String> hosts = new HashMap<>();
      long[] rooms = offers.stream().mapToLong(it -> it.room().memory()).toArray();
      for (int turn = 0; turn < 100; turn++) {
        int index = random.nextInt(offers.size());
        Offer offer = offers.get(index);
        FailoverPlan plan = new FailoverPlan(factsOf(records, offers), lost, offer.machine());
        Collections.shuffle(lost, random);
        Optional<GuestRecord> next =
            lost.stream()
                .filter(it -> !it.hasRestartAttempt() && it.guest().memory() <= rooms[index])
                .filter(it -> offer.verdicts().obstacle(it).isEmpty())
                .filter(it -> plan.precedence(it).isEmpty())
                .filter(it -> !plan.takesReservedRoom(it, rooms[index], _ -> true))
                .findFirst();
        if (next.isPresent()) {
          GuestRecord guest = next.get();
          hosts.put(guest.guest().name(), offer.host());
          rooms[index] -= guest.guest().memory();
          GuestRecord started = started(guest, index + 2);
          records.set(records.indexOf(guest), started);
          lost.remove(guest);
          if (started.hasRestartAttempt()) {
            lost.add(started);
          }
        }
        if (random.nextInt(4) == 0) {
          MemoryCapacity left = new MemoryCapacity(offer.room().total(), rooms[index], List.of());
          offers.set(index, offer.withRoom(left));
        }
      }
      return hosts;
    }

    /** Returns the record of a guest that runs on a host, or whose start there is under way. */
    private GuestRecord started(GuestRecord guest, int host) {
      List<CountedRestart> restarts =
          List.of(new CountedRestart(SampleRecords.THEN, CountedRestart.Death.of(guest.run())));
      GuestRecord run = SampleRecords.on(host, true, guest);
      return random.nextBoolean()
          ? new GuestRecord(
              run.guest(),
              run.run(),
              run.leases(),
              restarts,
              false,
              Optional.empty(),
              Optional.empty(),
              run.home(),
              run.wish())
          : guest.attempted(guest.leases(), restarts, Optional.of(new Member(host, 1)));
    }
  }
}
