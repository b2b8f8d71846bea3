// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.PlacementRules;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * A host with its memory, now and after a failover. All values come from sealed records, so the
 * status page may use the name in a link or a command.
 *
 * @param reserved see {@link PlacementRules#isReserved}
 * @param awaitsFencing whether a guest waits for the confirmation that this host is off
 * @param memoryMib the memory for all guests of the host
 * @param usedMib how much of that memory its guests have
 * @param worstLoss empty if no guest would fail over to this host
 */
public record HostLoad(
    String name,
    boolean alive,
    boolean drained,
    boolean reserved,
    boolean awaitsFencing,
    long memoryMib,
    long usedMib,
    Optional<WorstLoss> worstLoss) {

  /**
   * The other host whose death would add the most memory to a host.
   *
   * @param usedMib the memory that the guests of the surviving host would then have
   */
  public record WorstLoss(String host, long usedMib) {}

  /**
   * Returns the hosts that have an offer, sorted by name. Of several machines with one name, as
   * after a reinstallation, only the one with the latest offer is listed.
   *
   * @param forecast the choices of the {@link FailoverForecast}
   * @param unfenced the machines for whose fencing a guest waits
   */
  public static List<HostLoad> of(
      FailoverFacts facts, Collection<Placement.Choice> forecast, Set<String> unfenced) {
    // For each machine, the memory that would come to it from each other host.
    Map<String, Map<String, Long>> arrivals = new HashMap<>();
    for (Placement.Choice choice : forecast) {
      GuestRecord guest = choice.guest();
      if (choice.target().filter(it -> !it.verdicts().isArriving(guest)).isPresent()) {
        arrivals
            .computeIfAbsent(choice.target().orElseThrow().machine(), _ -> new TreeMap<>())
            .merge(guest.run().host(), guest.guest().memory(), Long::sum);
      }
    }
    Map<String, HostLoad> hosts = new TreeMap<>();
    for (Offer offer : facts.offers().stream().sorted(Comparator.comparing(Offer::at)).toList()) {
      long used = offer.room().committed();
      Optional<WorstLoss> worst =
          arrivals.getOrDefault(offer.machine(), Map.of()).entrySet().stream()
              .max(Map.Entry.comparingByValue())
              .map(from -> new WorstLoss(from.getKey(), used + from.getValue()));
      hosts.put(
          offer.host(),
          new HostLoad(
              offer.host(),
              facts.isAlive().test(offer.member()),
              facts.policyOf(offer.machine()).drained(),
              facts.policyOf(PlacementRules.subjectOf(offer.host())).rules().isReserved(),
              unfenced.contains(offer.machine()),
              offer.room().total(),
              used,
              worst));
    }
    return List.copyOf(hosts.values());
  }
}
