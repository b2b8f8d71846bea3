// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.placement.Placement.Choice;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Three hosts race for the guests of a fourth one, with little room and at random speeds. */
class FailoverPlanTest {
  private static final int SEEDS = 300;

  @Test
  void eachPromisedGuestGetsAHostWhoeverIsFastest() {
    assertThat(IntStream.range(0, SEEDS).filter(seed -> !keepsPromise(seed, true))).isEmpty();
  }

  @Test
  void withoutThePlanSomeWouldNot() {
    assertThat(IntStream.range(0, SEEDS).filter(seed -> !keepsPromise(seed, false))).isNotEmpty();
  }

  private static boolean keepsPromise(int seed, boolean followsPlan) {
    Random random = new Random(seed);
    List<GuestRecord> lost = new ArrayList<>();
    for (int i = 0; i < 9; i++) {
      lost.add(SampleRecords.of("guest" + i, 1 + random.nextInt(8), "", 0));
    }
    List<Offer> offers = new ArrayList<>();
    for (int host = 2; host <= 4; host++) {
      Map<String, String> obstacles = new HashMap<>();
      lost.stream()
          .filter(_ -> random.nextInt(4) == 0)
          .forEach(it -> obstacles.put(it.guest().name(), "no"));
      offers.add(SampleOffers.of(host, 5 + random.nextInt(15), lost, obstacles));
    }
    FailoverFacts facts =
        new FailoverFacts(lost, offers, Map.of(), _ -> true, _ -> 0, SampleRecords.THEN);
    List<Choice> promises = new Placement(facts).of(lost);
    List<FailoverPlan> plans =
        offers.stream().map(it -> new FailoverPlan(facts, lost, it.machine())).toList();
    long[] rooms = offers.stream().mapToLong(it -> it.room().memory()).toArray();
    List<GuestRecord> waiting = new ArrayList<>(lost);
    for (int turn = 0; turn < 200; turn++) {
      int host = random.nextInt(offers.size());
      Optional<GuestRecord> next =
          waiting.stream()
              .filter(it -> it.guest().memory() <= rooms[host])
              .filter(it -> offers.get(host).verdicts().obstacle(it).isEmpty())
              .filter(
                  it ->
                      !followsPlan
                          || !plans.get(host).takesReservedRoom(it, rooms[host], waiting::contains))
              .findFirst();
      if (next.isPresent()) {
        waiting.remove(next.get());
        rooms[host] -= next.get().guest().memory();
      }
    }
    return promises.stream()
        .noneMatch(it -> it.target().isPresent() && waiting.contains(it.guest()));
  }
}
