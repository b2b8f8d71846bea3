// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Policy;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * Applies the site's {@link PlacementRules}. It knows on which host each guest of a group runs, or
 * is arriving, and a {@link Placement.Round} moves the guests in its own copy. A {@code machine} is
 * a host's id, and a {@code host} is its name, as the rules have it. Does no I/O. Not thread-safe.
 */
public final class RuleBook {
  /** A guest of a group, with its host. */
  record Mate(Subject guest, String machine) {}

  private final FailoverFacts facts;
  private final Map<UUID, PlacementRules> rules;

  /** The names of the reserved hosts, in any case. */
  private final Set<String> reserved;

  /** The placed guests of each group. A list is replaced and never changed, so copies share it. */
  private final Map<String, List<Mate>> together;

  private final Map<String, List<Mate>> apart;

  /** Reads the rules, and where the guests are. */
  public RuleBook(FailoverFacts facts) {
    this.facts = facts;
    this.rules = new HashMap<>();
    this.reserved = new TreeSet<>(String.CASE_INSENSITIVE_ORDER);
    this.together = new TreeMap<>();
    this.apart = new TreeMap<>();
    facts
        .policies()
        .forEach((subject, policy) -> {
          if (policy.rules().isReserved()) {
            PlacementRules.hostOf(subject).ifPresent(reserved::add);
          }
        });
    for (GuestRecord guest : facts.records()) {
      PlacementRules own = facts.policyOf(guest).rules();
      rules.put(guest.uuid(), own);
      if (!own.together().isEmpty() || !own.apart().isEmpty()) {
        facts.machineOf(guest).ifPresent(it -> put(Subject.of(guest), it));
      }
    }
  }

  /** Copies a book, so that its guests can be moved. */
  RuleBook(RuleBook original) {
    this.facts = original.facts;
    this.rules = original.rules;
    this.reserved = original.reserved;
    this.together = new TreeMap<>(original.together);
    this.apart = new TreeMap<>(original.apart);
  }

  /** Returns the rules of a guest, even of one without a record. */
  PlacementRules of(Subject guest) {
    PlacementRules known = rules.get(guest.uuid());
    return known != null ? known : facts.policyOf(guest.uuid().toString()).rules();
  }

  /** Returns the placed guests of each group that is to stay together. */
  Map<String, List<Mate>> together() {
    return Collections.unmodifiableMap(together);
  }

  /** Returns the placed guests of each group that is to stay apart. */
  Map<String, List<Mate>> apart() {
    return Collections.unmodifiableMap(apart);
  }

  /** Notes that a guest is on a machine, and no longer where it was. */
  void put(Subject guest, String machine) {
    replace(guest, List.of(new Mate(guest, machine)));
  }

  /** Notes that a guest is on no machine. */
  void remove(Subject guest) {
    replace(guest, List.of());
  }

  private void replace(Subject guest, List<Mate> entry) {
    replace(together, of(guest).together(), guest, entry);
    replace(apart, of(guest).apart(), guest, entry);
  }

  private static void replace(
      Map<String, List<Mate>> groups, String group, Subject guest, List<Mate> entry) {
    if (!group.isEmpty()) {
      groups.put(
          group, Stream.concat(matesOf(groups, group, guest).stream(), entry.stream()).toList());
    }
  }

  private static List<Mate> matesOf(Map<String, List<Mate>> groups, String group, Subject guest) {
    if (group.isEmpty()) {
      return List.of();
    }
    return groups.getOrDefault(group, List.of()).stream()
        .filter(it -> !it.guest().uuid().equals(guest.uuid()))
        .toList();
  }

  /** Returns the other placed guests with which a guest is to stay together. */
  List<Mate> companionsOf(Subject guest) {
    return matesOf(together, of(guest).together(), guest);
  }

  /** Returns the guests on a machine from which a guest is to stay apart. */
  List<Mate> rivalsOn(String machine, Subject guest) {
    List<Mate> all = matesOf(apart, of(guest).apart(), guest);
    return all.isEmpty() ? all : all.stream().filter(it -> it.machine().equals(machine)).toList();
  }

  /** Returns the strict rule that forbids a guest to run on the named host. */
  Optional<Breach> forbids(Subject guest, String host) {
    return forbids(guest, of(guest), host, reserved.contains(host), facts);
  }

  /**
   * Returns the strict rule that forbids a guest to run on the named host. This does not read the
   * rules of all guests, as the constructor does.
   *
   * @param policy the guest's policy, which may be newer than the facts
   */
  public static Optional<Breach> forbids(
      GuestRecord guest, Policy policy, String host, FailoverFacts facts) {
    boolean isReserved = facts.policyOf(PlacementRules.subjectOf(host)).rules().isReserved();
    return forbids(Subject.of(guest), policy.rules(), host, isReserved, facts);
  }

  private static Optional<Breach> forbids(
      Subject guest, PlacementRules rules, String host, boolean isReserved, FailoverFacts facts) {
    if (!rules.only().isEmpty()) {
      return rules.only().stream().anyMatch(host::equalsIgnoreCase)
          ? Optional.empty()
          : Optional.of(new Breach.Only(guest.name(), rules.only()));
    }
    if (!isReserved) {
      return Optional.empty();
    }
    // A guest without a record is at home on the host that has it.
    Optional<String> home =
        guest
            .record()
            .map(it -> Home.nameOf(it, facts.policyOf(it)))
            .or(() -> facts.offerOf(guest.machine()).map(Offer::host));
    return home.filter(host::equalsIgnoreCase).isPresent()
        ? Optional.empty()
        : Optional.of(new Breach.Reserved(host));
  }

  /**
   * Returns the gravest rule that a guest breaks on a host. A group that is split already may be
   * joined on any of its hosts.
   */
  public Optional<Breach> breach(Subject guest, String host, String machine) {
    Optional<Breach> strict = forbids(guest, host);
    if (strict.isPresent()) {
      return strict;
    }
    List<Mate> rivals = rivalsOn(machine, guest);
    if (!rivals.isEmpty()) {
      return Optional.of(new Breach.Apart(of(guest).apart(), rivals.getFirst().guest().name()));
    }
    List<Mate> companions = companionsOf(guest);
    return companions.isEmpty() || companions.stream().anyMatch(it -> it.machine().equals(machine))
        ? Optional.empty()
        : Optional.of(
            new Breach.Together(of(guest).together(), companions.getFirst().guest().name()));
  }

  /**
   * Judges several moves by where the guests end up. Guests move one after the other, so they may
   * have to break a rule on their way.
   *
   * @param moves the host to which each running guest is to go. Of two moves that exclude each
   *     other, the one that comes first is made
   * @return for each guest that has to stay, the rule that its move would break
   */
  public Map<UUID, Breach> refusedAmong(SequencedMap<GuestRecord, Offer> moves) {
    RuleBook after = new RuleBook(this);
    moves.forEach((guest, host) -> after.put(Subject.of(guest), host.machine()));
    Map<UUID, Breach> refused = new HashMap<>();
    // A guest that stays may be in the way of another one, so this repeats until none is added.
    for (int known = -1; known < refused.size(); ) {
      known = refused.size();
      for (Map.Entry<GuestRecord, Offer> move : moves.reversed().entrySet()) {
        Subject guest = Subject.of(move.getKey());
        Optional<Breach> breach = breachAfter(guest, move.getValue(), after);
        if (breach.isPresent() && refused.putIfAbsent(guest.uuid(), breach.get()) == null) {
          after.put(guest, guest.machine());
        }
      }
    }
    return refused;
  }

  /** Moves break the rule to stay together if they spread a group over more hosts than before. */
  private Optional<Breach> breachAfter(Subject guest, Offer host, RuleBook after) {
    Optional<Breach> breach = after.breach(guest, host.host(), host.machine());
    if (breach.isPresent() && !(breach.get() instanceof Breach.Together)) {
      return breach;
    }
    String group = of(guest).together();
    if (after.countHostsOf(group) <= countHostsOf(group)) {
      return Optional.empty();
    }
    return after.companionsOf(guest).stream()
        .filter(it -> !it.machine().equals(host.machine()))
        .findFirst()
        .map(it -> new Breach.Together(group, it.guest().name()));
  }

  private long countHostsOf(String group) {
    return together.getOrDefault(group, List.of()).stream().map(Mate::machine).distinct().count();
  }
}
