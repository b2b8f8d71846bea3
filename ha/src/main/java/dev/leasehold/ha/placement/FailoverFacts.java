// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.CountedRestart.Death;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;

/**
 * What is known of all guests and hosts at one moment. {@link Placement} and {@link
 * FailoverForecast} work on this alone, and do no I/O.
 *
 * @param policies the policies, by the UUID of a guest or by a machine id; see {@link
 *     GuestStore#policies}
 * @param isAlive whether a generation of a host still renews its lease
 * @param rank ranks the guests by name, as {@code restart_first} says
 */
public record FailoverFacts(
    List<GuestRecord> records,
    List<Offer> offers,
    Map<String, Policy> policies,
    Predicate<Member> isAlive,
    ToIntFunction<String> rank,
    Instant now) {
  /** Returns the order in which all hosts go through the lost guests. */
  static Comparator<GuestRecord> order(ToIntFunction<String> rank) {
    Map<String, Integer> ranks = new HashMap<>(); // Ranking matches patterns, which is slow.
    return Comparator.comparing(
        record -> record.guest().name(),
        Comparator.<String>comparingInt(name -> ranks.computeIfAbsent(name, rank::applyAsInt))
            .thenComparing(Comparator.naturalOrder()));
  }

  /** Whether no guest and no policy has changed since earlier facts, and no pause has ended. */
  public boolean hasSameGuestsAndPolicies(FailoverFacts earlier) {
    return records.equals(earlier.records)
        && policies.equals(earlier.policies)
        && policies.values().stream()
            .allMatch(it -> it.pauseAt(now).equals(it.pauseAt(earlier.now)));
  }

  /** Returns these facts as if no failover were paused; empty if none is. */
  Optional<FailoverFacts> withoutPauses() {
    if (policies.values().stream().allMatch(it -> it.pauseAt(now).isEmpty())) {
      return Optional.empty();
    }
    Map<String, Policy> unpaused = new HashMap<>(policies);
    unpaused.replaceAll((_, policy) -> policy.withPause(Instant.EPOCH));
    return Optional.of(new FailoverFacts(records, offers, unpaused, isAlive, rank, now));
  }

  /** Returns the policy of a machine. */
  public Policy policyOf(String machine) {
    return policies.getOrDefault(machine, Policy.DEFAULT);
  }

  /** Returns the policy of a guest. */
  public Policy policyOf(GuestRecord guest) {
    return policyOf(guest.uuid().toString());
  }

  /** Returns the last offer of a machine, however old it is. */
  public Optional<Offer> offerOf(String machine) {
    for (Offer offer : offers) {
      if (offer.machine().equals(machine)) {
        return Optional.of(offer);
      }
    }
    return Optional.empty();
  }

  /** Returns the offers of the hosts on which failover works now, sorted by name. */
  public List<Offer> liveOffers() {
    return offers.stream()
        .filter(offer -> !offer.isStale() && isAlive.test(offer.member()))
        .sorted(Comparator.comparing(Offer::host).thenComparing(Offer::machine))
        .toList();
  }

  /** Returns the offer of the named host, if failover works there now. */
  public Optional<Offer> liveOfferOf(String host) {
    return liveOffers().stream().filter(it -> it.host().equalsIgnoreCase(host)).findFirst();
  }

  /** Returns the offer of the live host that is restarting a guest now. */
  Optional<Offer> starterOf(GuestRecord guest) {
    return guest
        .starter()
        .filter(isAlive)
        .flatMap(starter -> offers.stream().filter(it -> it.member().equals(starter)).findFirst());
  }

  /**
   * Returns the host to which a running guest is being moved. The guest's record names the
   * destination of a cold move, and the destination of a migration says so in its offer, but only
   * after some seconds.
   */
  public Optional<String> destinationOf(GuestRecord guest) {
    if (guest.destination().isPresent()) {
      return guest.destination();
    }
    return offers.stream()
        .filter(it -> it.verdicts().isArriving(guest))
        .filter(it -> !it.machine().equals(guest.run().machine()))
        .filter(it -> isAlive.test(it.member()))
        .map(Offer::host)
        .findFirst();
  }

  /**
   * Returns the live machine that is starting a guest, or to which the guest is being moved, or
   * else on which it runs.
   */
  Optional<String> machineOf(GuestRecord guest) {
    Optional<String> destination =
        switch (guest.wish().orElse(null)) {
          case Wish.Migrate move when runs(guest) -> Optional.of(move.host());
          case Wish.MoveCold move -> Optional.of(move.host());
          case null, default -> Optional.empty();
        };
    return starterOf(guest)
        .or(() -> destination.flatMap(this::liveOfferOf))
        .map(Offer::machine)
        .or(() -> runs(guest) ? Optional.of(guest.run().machine()) : Optional.empty());
  }

  /** Returns these facts with another policy of one guest or host. */
  public FailoverFacts with(String subject, Policy policy) {
    Map<String, Policy> changed = new HashMap<>(policies);
    changed.put(subject, policy);
    return new FailoverFacts(records, offers, changed, isAlive, rank, now);
  }

  /** Returns the guests that run or are being restarted on each live machine. */
  Map<String, List<GuestRecord>> guestsByMachine() {
    Map<String, List<GuestRecord>> guests = new HashMap<>();
    for (GuestRecord guest : running()) {
      guests.computeIfAbsent(guest.run().machine(), _ -> new ArrayList<>()).add(guest);
    }
    for (GuestRecord guest : records) {
      starterOf(guest)
          .ifPresent(it -> guests.computeIfAbsent(it.machine(), _ -> new ArrayList<>()).add(guest));
    }
    return guests;
  }

  /** Returns each machine's deaths of the last hour, as far as they have cost an HA guest. */
  Map<String, Set<Death>> recentDeaths() {
    return records.stream()
        .flatMap(guest -> guest.restarts().stream())
        .filter(restart -> restart.isRecent(now))
        .flatMap(restart -> restart.death().stream())
        .collect(Collectors.groupingBy(Death::machine, Collectors.toSet()));
  }

  /** Returns the guests that run on live hosts, with or without HA. */
  public List<GuestRecord> running() {
    return records.stream().filter(this::runs).toList();
  }

  /** Whether the recorded run of a guest goes on, on a host that is alive. */
  public boolean runs(GuestRecord guest) {
    return guest.run().end() == GuestRecord.End.NONE
        && !guest.hasRestartAttempt()
        && isAlive.test(guest.run().member());
  }

  /** Names the live host that is starting a guest which does not run, or that was last asked to. */
  public Optional<String> hostStarting(GuestRecord guest) {
    return liveOffers().stream()
        .filter(it ->
            guest
                .starter()
                .map(it.member()::equals)
                .orElse(guest.wish().equals(Optional.of(new Wish.Run(it.host())))))
        .map(Offer::host)
        .findFirst();
  }
}
