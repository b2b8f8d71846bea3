// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.placement.Placement.Choice;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Verdicts;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Says for each running HA guest of the cluster what would become of it if its host alone died now.
 * Does no I/O. Immutable.
 */
public final class FailoverForecast {
  private static final FailoverObstacle UNCHECKED =
      new FailoverObstacle(
          "its own host has not checked it yet",
          "wait some seconds; if that does not help, run \"leasehold status\" there");

  private final Map<UUID, Choice> choices = new LinkedHashMap<>();

  /** Simulates the loss of each host. */
  public FailoverForecast(FailoverFacts facts) {
    Placement placement = new Placement(facts);
    List<Offer> fencers = facts.liveOffers().stream().filter(Offer::fences).toList();
    Map<String, List<GuestRecord>> byMachine =
        facts.running().stream()
            .filter(GuestRecord::wantsFailover)
            .collect(Collectors.groupingBy(guest -> guest.run().machine()));
    List<Choice> all = new ArrayList<>();
    byMachine.forEach((machine, guests) -> {
      boolean isFenced = fencers.stream().anyMatch(host -> !host.machine().equals(machine));
      List<GuestRecord> leaving = new ArrayList<>();
      for (GuestRecord guest : guests) {
        stays(guest, isFenced, facts).ifPresentOrElse(all::add, () -> leaving.add(guest));
      }
      all.addAll(placement.of(leaving));
    });
    all.sort(
        Comparator.<Choice, String>comparing(choice -> choice.guest().run().host())
            .thenComparing(choice -> choice.guest().guest().name()));
    all.forEach(choice -> choices.put(choice.guest().uuid(), choice));
  }

  /** Returns the choice for a guest that cannot fail over, or that its host has not checked. */
  private static Optional<Choice> stays(GuestRecord guest, boolean isFenced, FailoverFacts facts) {
    Optional<FailoverObstacle> obstacle = obstacleAtSource(guest, isFenced, facts);
    if (obstacle.isPresent()) {
      return Optional.of(Choice.nowhere(guest, obstacle.get(), false));
    }
    return ownVerdicts(guest, facts).hasChecked(guest)
        ? Optional.empty()
        : Optional.of(Choice.nowhere(guest, UNCHECKED, true));
  }

  /**
   * Says why a guest cannot fail over, whatever the other hosts have.
   *
   * @param isFenced whether another host would fence the guest's host
   */
  static Optional<FailoverObstacle> obstacleAtSource(
      GuestRecord guest, boolean isFenced, FailoverFacts facts) {
    boolean isPaused =
        facts.policyOf(guest).pauseAt(facts.now()).isPresent()
            || facts.policyOf(guest.run().machine()).pauseAt(facts.now()).isPresent();
    return Veto.of(guest, new Veto.Loss(isPaused, false, true, isFenced), facts.now())
        .map(veto -> veto.beforeLoss(guest))
        .or(() -> ownVerdicts(guest, facts).obstacle(guest));
  }

  private static Verdicts ownVerdicts(GuestRecord guest, FailoverFacts facts) {
    return facts.offerOf(guest.run().machine()).map(Offer::verdicts).orElse(Verdicts.NONE);
  }

  /** Returns the choice for each running HA guest, sorted by the names of host and guest. */
  public Collection<Choice> choices() {
    return List.copyOf(choices.values());
  }

  /** Returns the choice for a guest; empty unless it is a running HA guest. */
  public Optional<Choice> choice(UUID guest) {
    return Optional.ofNullable(choices.get(guest));
  }
}
