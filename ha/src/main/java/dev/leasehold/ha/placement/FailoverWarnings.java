// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.ha.placement.Placement.Choice;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Says what keeps the cluster from surviving the loss of any one host. A host needs a moment to
 * publish its first offer and to check a new guest, so a missing offer or an unchecked guest counts
 * only after a grace period. Does no I/O. Not thread-safe.
 */
public final class FailoverWarnings {
  private static final Duration GRACE = Duration.ofSeconds(45);
  private static final String IN_DOUBT = "libvirt may refuse a guest";

  /** Since when each guest has been unchecked, by its fingerprint, in nanoseconds. */
  private final Map<Long, Long> uncheckedSince = new HashMap<>();

  /** Since when each live host has had no offer, in nanoseconds. */
  private final Map<Member, Long> offerlessSince = new HashMap<>();

  /**
   * Returns a problem for each host with HA guests that would or might stay down if it died. The
   * problem is a notice if its only cause is that an administrator has paused failover.
   */
  public List<Problem> lostCover(FailoverFacts facts, long nanos) {
    FailoverForecast forecast = new FailoverForecast(facts);
    List<Long> unchecked =
        forecast.choices().stream()
            .filter(Choice::isPending)
            .map(choice -> Verdicts.fingerprintOf(choice.guest()))
            .toList();
    Set<Long> overdue = lasting(uncheckedSince, unchecked, nanos);
    Map<String, List<String>> stranded = stranded(facts, forecast, overdue);
    Map<String, List<String>> despitePauses =
        facts
            .withoutPauses()
            .map(it -> stranded(it, new FailoverForecast(it), overdue))
            .orElse(stranded);
    Set<String> withDoubts =
        forecast.choices().stream()
            .filter(choice -> choice.doubt().isPresent())
            .map(choice -> choice.guest().run().host())
            .collect(Collectors.toSet());
    return stranded.entrySet().stream()
        .map(host ->
            ProblemKind.HOST_LOSS_NOT_COVERED
                .problem()
                .with(Field.HOST, host.getKey())
                .with(Field.HOLDER, Placement.listed(host.getValue()))
                .with(Field.VALUE, host.getValue().size())
                .noticeIf(!despitePauses.containsKey(host.getKey())))
        .map(it -> withDoubts.contains(it.get(Field.HOST)) ? it.because(IN_DOUBT) : it)
        .toList();
  }

  /**
   * Names the HA guests that would or might stay down, by the name of their host. A host that has
   * always been alone has none, because nobody expects a failover from it.
   *
   * @param overdue the fingerprints of the guests that have been unchecked for too long
   */
  private static Map<String, List<String>> stranded(
      FailoverFacts facts, FailoverForecast forecast, Set<Long> overdue) {
    return forecast.choices().stream()
        .filter(choice -> facts.offers().size() > 1 && choice.obstacle().isPresent())
        .filter(it -> !it.isPending() || overdue.contains(Verdicts.fingerprintOf(it.guest())))
        .map(Choice::guest)
        .collect(
            Collectors.groupingBy(
                guest -> guest.run().host(),
                TreeMap::new,
                Collectors.mapping(guest -> guest.guest().name(), Collectors.toList())));
  }

  /**
   * Returns those live hosts that have had no fresh offer, readable by this host, for the whole
   * grace period.
   */
  public Set<Member> withoutOffer(FailoverFacts facts, Collection<Member> live, long nanos) {
    Set<Member> offering =
        facts.liveOffers().stream().map(Offer::member).collect(Collectors.toSet());
    return lasting(
        offerlessSince, live.stream().filter(it -> !offering.contains(it)).toList(), nanos);
  }

  private static <T> Set<T> lasting(Map<T, Long> since, List<T> present, long nanos) {
    since.keySet().retainAll(new HashSet<>(present));
    return present.stream()
        .filter(it -> nanos - since.computeIfAbsent(it, _ -> nanos) >= GRACE.toNanos())
        .collect(Collectors.toSet());
  }
}
