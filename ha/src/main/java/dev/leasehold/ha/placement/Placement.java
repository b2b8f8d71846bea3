// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.CountedRestart.Death;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.HugePages;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.Verdicts;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Answers whether a guest may go to a host ({@link Round#fit}), and which host is best ({@link
 * Round#choose}). A failover and its check, a drain, a move, their dry runs and a start by hand all
 * use these two methods.
 *
 * <p>The guests are placed one by one. Among the hosts that take a guest, it goes to one with the
 * least drawbacks ({@link Fit.Fits}), then to its home, and then to the one with the most free
 * memory. Does no I/O. Immutable.
 */
public final class Placement {
  /** The most groups of hosts for which an obstacle names what they lack. */
  private static final int MAX_CAUSES = 3;

  /** An obstacle names at most this many hosts with the same cause. */
  private static final int MAX_HOSTS = 3;

  public static final FailoverObstacle NO_HOST =
      new FailoverObstacle(
          "no other host is available",
          "another host must be up, and be neither drained nor paused");

  /** The answer of one host. */
  public record Answer<F extends Fit>(Offer host, F fit) {}

  /**
   * The choice for one guest. It has a target or an obstacle, or both if its target has a doubt.
   *
   * @param best the host that takes the guest
   * @param obstacle why no host is sure to take the guest
   * @param isPending whether the guest has an obstacle, and a host has yet to check it
   * @param onlyCold why a guest with an obstacle cannot migrate to the hosts that could start it
   */
  public record Choice(
      Subject subject,
      Optional<Answer<Fit.Fits>> best,
      Optional<FailoverObstacle> obstacle,
      boolean isPending,
      Optional<FailoverObstacle> onlyCold) {

    static Choice nowhere(GuestRecord guest, FailoverObstacle obstacle, boolean isPending) {
      return new Choice(
          Subject.of(guest), Optional.empty(), Optional.of(obstacle), isPending, Optional.empty());
    }

    /** Returns the record of the guest, which must have one. */
    public GuestRecord guest() {
      return subject.record().orElseThrow();
    }

    /** Returns the offer of the host that takes the guest. */
    public Optional<Offer> target() {
      return best.map(Answer::host);
    }

    /** Says why the guest may not start although it has a target. */
    public Optional<FailoverObstacle> doubt() {
      return best.isPresent() ? obstacle : Optional.empty();
    }
  }

  private final FailoverFacts facts;
  private final Map<String, Set<Death>> deaths;
  private final List<Offer> takers;
  private final RuleBook rules;

  /** The MiB of the guests that the records have on each machine, or on their way to it. */
  private final Map<String, Long> recorded = new HashMap<>();

  /** Creates the placement for the cluster as it is at one moment. */
  public Placement(FailoverFacts facts) {
    this.facts = facts;
    this.takers =
        facts.liveOffers().stream()
            .filter(offer -> takesGuests(facts.policyOf(offer.machine()), facts))
            .toList();
    this.deaths = facts.recentDeaths();
    this.rules = new RuleBook(facts);
    facts
        .guestsByMachine()
        .forEach((machine, guests) ->
            recorded.put(machine, guests.stream().mapToLong(it -> it.guest().memory()).sum()));
  }

  public static boolean takesGuests(Policy host, FailoverFacts facts) {
    return !host.drained() && host.pauseAt(facts.now()).isEmpty();
  }

  /** Returns the rules, with the guests where they are now. */
  RuleBook rules() {
    return rules;
  }

  /**
   * Places the guests of a host that has died. This does not ask whether a guest may leave: {@link
   * FailoverForecast} knows what binds a guest to its host.
   *
   * @return a choice for each guest, in the order of a failover
   */
  public List<Choice> of(Collection<GuestRecord> guests) {
    List<GuestRecord> ordered = guests.stream().sorted(FailoverFacts.order(facts.rank())).toList();
    Round round = newRound(ordered, List.of());
    ordered.forEach(it -> round.loseCompanionsOf(Subject.of(it)));
    List<Choice> choices = new ArrayList<>();
    for (GuestRecord guest : ordered) {
      Choice choice = round.choose(Subject.of(guest), Terms.FAILOVER, _ -> true);
      round.take(choice);
      choices.add(choice);
    }
    return choices;
  }

  /** Chooses a host for one guest, while all others stay where they are. */
  public Choice choose(GuestRecord guest, Terms terms, Predicate<Offer> isAllowed) {
    return newRound(List.of(), List.of()).choose(Subject.of(guest), terms, isAllowed);
  }

  /**
   * Begins a placement in which the caller chooses a host for one guest after the other.
   *
   * @param leaving the guests that are going to get another host, so that their groups can follow
   * @param ahead the guests of the same placement that have their new hosts already. The caller
   *     calls {@link Round#pass} when it is their turn
   */
  Round newRound(List<GuestRecord> leaving, List<GuestRecord> ahead) {
    return new Round(leaving, ahead, (_, _) -> true);
  }

  /**
   * Begins the placement of a drain or a move.
   *
   * @param canMove whether a leaving guest can reach a host in a way that the user has allowed
   */
  Round newRoundOfMoves(List<GuestRecord> leaving, BiPredicate<GuestRecord, Offer> canMove) {
    return new Round(leaving, List.of(), canMove);
  }

  /** Returns the deaths of a machine in the last hour. */
  Set<Death> deathsOf(String machine) {
    return deaths.getOrDefault(machine, Set.of());
  }

  /** Returns the huge pages that a guest takes, as its own host has published them. */
  Optional<HugePages> hugePagesOf(GuestRecord guest) {
    return facts.offerOf(guest.run().machine()).flatMap(it -> it.verdicts().hugePages(guest));
  }

  /** A host that takes guests, as one placement has filled it so far. */
  private static final class Target {
    private final Offer offer;

    /** What is left for further guests. */
    private MemoryCapacity room;

    /**
     * The free MiB by which hosts are ranked. Unlike {@link #room}, this follows from the records,
     * and so does not depend on when the host has published its offer.
     */
    private long free;

    /** The MiB of the guests that may go to no other host, and whose turn has yet to come. */
    private long awaited;

    /**
     * A host publishes its room only some time after a start, but the records show it at once.
     *
     * @param recorded the MiB of the guests that the records have on this host
     */
    Target(Offer offer, long recorded) {
      MemoryCapacity published = offer.room();
      this.offer = offer;
      this.free = published.total() - published.unrecorded() - recorded;
      this.room = published.less(Math.max(0, published.memory() - free), Optional.empty());
    }

    void reserve(long memory, Optional<HugePages> pages) {
      room = room.less(memory, pages);
      free -= memory;
    }
  }

  /** What the hosts have taken so far in one placement. Not thread-safe. */
  public final class Round {
    private final Map<String, Target> hosts = new LinkedHashMap<>();
    private final RuleBook book = new RuleBook(rules);

    /** The leaving guests of each group that stays together, until their turn has come. */
    private final Map<String, List<Subject>> followers = new HashMap<>();

    /** The guests that have their new hosts already, until their turn has come. */
    private final Set<UUID> ahead = new HashSet<>();

    /** For each machine, the MiB of the followers whose group is there. */
    private final Map<String, Long> expected = new HashMap<>();

    /** The leaving guests that "only" allows on a single host, with that host, until their turn. */
    private final Map<UUID, Target> confined = new HashMap<>();

    private final BiPredicate<GuestRecord, Offer> canMove;

    private Round(
        List<GuestRecord> leaving,
        List<GuestRecord> early,
        BiPredicate<GuestRecord, Offer> canMove) {
      this.canMove = canMove;
      for (Offer offer : takers) {
        hosts.put(offer.machine(), new Target(offer, recorded.getOrDefault(offer.machine(), 0L)));
      }
      for (GuestRecord record : leaving) {
        Subject guest = Subject.of(record);
        book.remove(guest);
        String group = book.of(guest).together();
        if (!group.isEmpty()) {
          followers.computeIfAbsent(group, _ -> new ArrayList<>()).add(guest);
        } else if (!book.of(guest).only().isEmpty()) {
          noteIfConfined(guest);
        }
      }
      for (GuestRecord guest : early) {
        ahead.add(guest.uuid());
        facts.machineOf(guest).map(hosts::get).ifPresent(it -> it.free += guest.guest().memory());
      }
      expectFollowers();
    }

    private void noteIfConfined(Subject guest) {
      List<Target> allowed = hosts.values().stream().filter(it -> isAllowed(it, guest)).toList();
      if (allowed.size() == 1) {
        confined.put(guest.uuid(), allowed.getFirst());
        allowed.getFirst().awaited += guest.memory();
      }
    }

    /** Whether a host is not the one that a guest leaves, and no strict rule forbids it. */
    private boolean isAllowed(Target host, Subject guest) {
      return !host.offer.machine().equals(guest.machine())
          && book.forbids(guest, host.offer.host()).isEmpty();
    }

    /** The guests of a group that do not fail over end with their host, and hold nobody there. */
    private void loseCompanionsOf(Subject guest) {
      for (RuleBook.Mate mate : book.companionsOf(guest)) {
        if (mate.machine().equals(guest.machine())) {
          book.remove(mate.guest());
          expectFollowers();
        }
      }
    }

    /**
     * Sums up the memory that the followers of each group will need on the group's new host. For a
     * split group that is the host of its first guest by name, because a plan that is made in the
     * middle of a failover does not know in which order the guests were placed.
     */
    private void expectFollowers() {
      expected.clear();
      for (List<Subject> group : followers.values()) {
        long memory = group.stream().mapToLong(Subject::memory).sum();
        book.companionsOf(group.getFirst()).stream()
            .filter(it -> !ahead.contains(it.guest().uuid()))
            .min(Comparator.comparing(it -> it.guest().name()))
            .ifPresent(it -> expected.merge(it.machine(), memory, Long::sum));
      }
    }

    /** Says whether a guest may go to a host that is alive, and is neither drained nor paused. */
    private Fit fit(Subject guest, Target host, Terms terms) {
      Offer offer = host.offer;
      Optional<Breach> breach = book.breach(guest, offer.host(), offer.machine());
      if (breach.filter(Breach::isStrict).isPresent()) {
        return new Fit.Forbidden(breach.get());
      }
      Optional<Fit> refusal = refusal(guest, host, terms, guest.memory());
      if (refusal.isPresent()) {
        return refusal.get();
      }
      if (breach.isEmpty()) {
        breach = leftBehind(guest, host, terms);
      }
      if (breach.isPresent() && !terms.ignoresRules()) {
        return new Fit.Forbidden(breach.get());
      }
      Verdicts found = offer.verdicts();
      Optional<FailoverObstacle> notLive =
          terms.way() == Terms.Way.LIVE ? liveObstacle(guest, found) : Optional.empty();
      if (notLive.isPresent()) {
        return new Fit.OnlyCold(notLive.get());
      }
      long others = expected.getOrDefault(offer.machine(), 0L) + host.awaited;
      long spare = host.room.memory() - host.awaited;
      return new Fit.Fits(
          guest.record().flatMap(found::doubt),
          guest.record().flatMap(found::deadLink),
          host.awaited > 0 && spare >= 0 && guest.memory() > spare,
          breach,
          book.rivalsOn(offer.machine(), guest).size(),
          deathsOf(offer.machine()).size() > 1,
          others > 0 && !isExpectedOn(offer, guest) && guest.memory() + others > host.room.memory(),
          guest.record().filter(found::ejects).isPresent());
    }

    private Optional<FailoverObstacle> liveObstacle(Subject guest, Verdicts found) {
      if (!guest.hasHostCpu()) {
        return guest.record().flatMap(found::liveObstacle);
      }
      return facts
          .offerOf(guest.machine())
          .flatMap(it -> it.verdicts().cpu())
          .flatMap(source -> found.cpu().flatMap(it -> it.obstacleToGuestsOf(source)));
    }

    private boolean isExpectedOn(Offer host, Subject guest) {
      return book.companionsOf(guest).stream().anyMatch(it -> it.machine().equals(host.machine()));
    }

    /**
     * Says why a host cannot take a guest, whatever the rules are.
     *
     * @param memory the MiB that the host must have free
     */
    private Optional<Fit> refusal(Subject guest, Target host, Terms terms, long memory) {
      Offer offer = host.offer;
      if (offer.obstacle().isPresent()) {
        return Optional.of(new Fit.Unable(offer.obstacle().get()));
      }
      if (guest.record().isPresent() && !offer.machine().equals(guest.machine())) {
        GuestRecord record = guest.record().get();
        if (terms.way() != Terms.Way.START && !offer.verdicts().hasChecked(record)) {
          return Optional.of(new Fit.Unchecked());
        }
        if (offer.verdicts().isArriving(record)) {
          return Optional.empty();
        }
        Optional<FailoverObstacle> veto =
            terms.way() == Terms.Way.START && !record.guest().hostBinding().isEmpty()
                ? Optional.of(Veto.BOUND.beforeLoss(record))
                : offer.verdicts().obstacle(record);
        if (veto.isPresent()) {
          return Optional.of(new Fit.Unable(veto.get()));
        }
      }
      Optional<HugePages> pages = pagesOf(guest);
      long needed = terms.ignoresRoom() ? 0 : memory;
      return host.room.holds(needed, pages)
          ? Optional.empty()
          : Optional.of(new Fit.Full(host.room, needed, pages));
    }

    /**
     * Names a guest that could not follow the first guest of its group to a host. If the group may
     * be split, a guest that no host takes does not count, so that the others still stay together.
     */
    private Optional<Breach> leftBehind(Subject guest, Target host, Terms terms) {
      String group = book.of(guest).together();
      if (!followers.containsKey(group) || !book.companionsOf(guest).isEmpty()) {
        return Optional.empty();
      }
      long memory = guest.memory() + expected.getOrDefault(host.offer.machine(), 0L);
      for (Subject mate : followers.get(group)) {
        if (mate.uuid().equals(guest.uuid())) {
          continue;
        }
        if (book.breach(mate, host.offer.host(), host.offer.machine()).isEmpty()
            && takes(host, mate, terms, memory + mate.memory())) {
          memory += mate.memory();
        } else if (!terms.ignoresRules()
            || hosts.values().stream().anyMatch(it -> takes(it, mate, terms, mate.memory()))) {
          return Optional.of(new Breach.Together(group, mate.name()));
        }
      }
      return Optional.empty();
    }

    /** Whether a host takes a leaving guest, whatever its groups are, and has so many MiB free. */
    private boolean takes(Target host, Subject guest, Terms terms, long memory) {
      return isAllowed(host, guest)
          && refusal(guest, host, terms, memory).isEmpty()
          && canMove.test(guest.record().orElseThrow(), host.offer);
    }

    private Optional<HugePages> pagesOf(Subject guest) {
      return guest.record().flatMap(Placement.this::hugePagesOf);
    }

    private List<Answer<Fit>> answers(Subject guest, Terms terms) {
      List<Answer<Fit>> answers = new ArrayList<>();
      for (Target host : hosts.values()) {
        if (terms.way() == Terms.Way.START || !host.offer.machine().equals(guest.machine())) {
          answers.add(new Answer<>(host.offer, fit(guest, host, terms)));
        }
      }
      return answers;
    }

    private static Stream<Answer<Fit.Fits>> fitting(List<Answer<Fit>> answers) {
      return answers.stream()
          .filter(it -> it.fit() instanceof Fit.Fits)
          .map(it -> new Answer<>(it.host(), (Fit.Fits) it.fit()));
    }

    /** Chooses a guest's target among the allowed hosts. Only {@link #take} uses up its room. */
    public Choice choose(Subject guest, Terms terms, Predicate<Offer> isAllowed) {
      List<Answer<Fit>> answers =
          answers(guest, terms).stream().filter(it -> isAllowed.test(it.host())).toList();
      Optional<Answer<Fit.Fits>> best = fitting(answers).min(bestFirst(guest, terms));
      if (best.filter(it -> it.fit().doubt().isEmpty()).isPresent()) {
        return new Choice(guest, best, Optional.empty(), false, Optional.empty());
      }
      boolean isPending = answers.stream().anyMatch(it -> it.fit() instanceof Fit.Unchecked);
      List<Answer<Fit>> cold =
          answers.stream().filter(it -> it.fit() instanceof Fit.OnlyCold).toList();
      return new Choice(
          guest,
          best,
          Optional.of(answers.isEmpty() ? NO_HOST : summary(answers)),
          isPending,
          cold.isEmpty() ? Optional.empty() : Optional.of(summary(cold)));
    }

    private Comparator<Answer<Fit.Fits>> bestFirst(Subject guest, Terms terms) {
      String home = guest.record().map(it -> Home.nameOf(it, facts.policyOf(it))).orElse("");
      Comparator<Answer<Fit.Fits>> order =
          Comparator.comparing((Answer<Fit.Fits> it) -> it.fit(), Fit.Fits.BEST_FIRST)
              .thenComparing(it -> !it.host().host().equalsIgnoreCase(home))
              .thenComparingLong(it -> -targetOf(it.host()).free);
      if (terms.way() != Terms.Way.START) {
        return order;
      }
      return Comparator.comparing((Answer<Fit.Fits> it) -> it.fit().breach().isPresent())
          .thenComparing(it -> it.fit().isFlapping())
          .thenComparing(it -> !it.host().machine().equals(guest.machine()))
          .thenComparing(it -> guest.record().filter(it.host().verdicts()::hasChecked).isEmpty())
          .thenComparing(order);
    }

    private Target targetOf(Offer host) {
      return Objects.requireNonNull(hosts.get(host.machine()));
    }

    /** Counts a guest as running on its target. A guest without a target runs nowhere. */
    public void take(Choice choice) {
      Subject guest = choice.subject();
      if (choice.target().isPresent()) {
        Offer host = choice.target().get();
        if (guest.record().filter(host.verdicts()::isArriving).isEmpty()) {
          targetOf(host).reserve(guest.memory(), pagesOf(guest));
        }
        book.put(guest, host.machine());
      }
      endTurn(guest);
    }

    /** Counts a guest as staying on its host. */
    void keep(Subject guest) {
      book.put(guest, guest.machine());
      endTurn(guest);
    }

    /** Counts a guest that has its new host already, now that its turn has come. */
    void pass(GuestRecord guest) {
      ahead.remove(guest.uuid());
      facts.machineOf(guest).map(hosts::get).ifPresent(it -> it.free -= guest.guest().memory());
      endTurn(Subject.of(guest));
    }

    private void endTurn(Subject guest) {
      Target onlyHost = confined.remove(guest.uuid());
      if (onlyHost != null) {
        onlyHost.awaited -= guest.memory();
      }
      List<Subject> group = followers.get(book.of(guest).together());
      if (group != null) {
        group.removeIf(it -> it.uuid().equals(guest.uuid()));
        followers.values().removeIf(List::isEmpty);
        expectFollowers();
      }
    }

    /**
     * Takes the memory of guests that are on their way to a host, or that have no record there. The
     * host's offer may count them already.
     */
    void promise(String host, long memory) {
      for (Target target : hosts.values()) {
        if (target.offer.host().equals(host)) {
          MemoryCapacity published = target.offer.room();
          long all = recorded.getOrDefault(target.offer.machine(), 0L) + memory;
          long left = Math.min(target.room.memory(), published.total() - all);
          target.room = target.room.less(target.room.memory() - left, Optional.empty());
          target.free -= memory;
        }
      }
    }

    /** Returns the room that a host which takes guests has left. */
    MemoryCapacity roomOf(Offer host) {
      return targetOf(host).room;
    }

    /**
     * Returns the machines to which a guest could fail over with lesser drawbacks than to the given
     * one. If that one cannot take the guest, those are all that can.
     */
    List<String> betterThan(String machine, Subject guest) {
      List<Answer<Fit.Fits>> able = fitting(answers(guest, Terms.FAILOVER)).toList();
      Optional<Fit.Fits> given =
          able.stream()
              .filter(it -> it.host().machine().equals(machine))
              .map(Answer::fit)
              .findFirst();
      return able.stream()
          .filter(it -> given.isEmpty() || Fit.Fits.BEST_FIRST.compare(it.fit(), given.get()) < 0)
          .map(it -> it.host().machine())
          .toList();
    }
  }

  /** Combines the obstacles of several hosts into one: {@code on kvm2, kvm3: ...; on kvm4: ...}. */
  private static FailoverObstacle summary(List<Answer<Fit>> answers) {
    Map<FailoverObstacle, List<String>> names = new LinkedHashMap<>();
    for (Answer<Fit> answer : answers) {
      answer
          .fit()
          .obstacle()
          .ifPresent(
              it -> names.computeIfAbsent(it, _ -> new ArrayList<>()).add(answer.host().host()));
    }
    String cause =
        names.entrySet().stream()
            .limit(MAX_CAUSES)
            .map(entry -> "on " + listed(entry.getValue()) + ": " + entry.getKey().cause())
            .collect(Collectors.joining("; "));
    String remedy =
        names.keySet().stream()
            .limit(MAX_CAUSES)
            .map(FailoverObstacle::remedy)
            .filter(text -> !text.isEmpty())
            .distinct()
            .collect(Collectors.joining("; or "));
    return new FailoverObstacle(
        cause + (names.size() > MAX_CAUSES ? "; the other hosts have obstacles too" : ""), remedy);
  }

  /** Lists a few names, and counts the rest. */
  public static String listed(List<String> names) {
    return names.size() <= MAX_HOSTS
        ? String.join(", ", names)
        : "%s and %d more"
            .formatted(String.join(", ", names.subList(0, MAX_HOSTS)), names.size() - MAX_HOSTS);
  }
}
