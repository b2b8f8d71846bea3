// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.ha.placement.Breach;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.Homes;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.placement.RuleBook;
import dev.leasehold.ha.placement.Terms;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Addresses the requests that move guests. Only a running guest's own host knows its jobs and can
 * send it, and only a stopped guest's new host can check its disks, so the request goes to that
 * host. Its daemon judges whether the guest runs, and refuses a request that does not fit.
 */
record Relocation(Requester host, Set<Request.Flag> flags) {
  /** Moves one guest, given by its name or its UUID, and returns the command's exit code. */
  int move(String guest, Optional<String> target) throws IOException, Failure {
    String here = host.machine().name();
    Optional<UUID> process = host.processCalled(guest);
    if (process.isEmpty()) {
      return move(host.requireRecord(guest), target.orElse(here));
    }
    if (target.filter(host::isHere).isPresent()) {
      return reportAlreadyOn(guest, target.get());
    }
    boolean _ = host.announceLongPause();
    return host.ask(host.daemonOf(here), Request.Kind.MOVE, process.get(), target, flags);
  }

  private int move(GuestRecord record, String target) throws IOException, Failure {
    // A host that was reinstalled has its old name, but not its old definitions.
    if (host.isHere(target)
        ? record.run().machine().equals(host.machine().id())
        : target.equalsIgnoreCase(record.run().host())) {
      return reportAlreadyOn(record.guest().name(), target);
    }
    FailoverFacts facts = host.facts();
    announcePause(List.of(record), facts);
    return host.ask(request(record, target, facts, flags));
  }

  private void announcePause(List<GuestRecord> guests, FailoverFacts facts) {
    boolean _ = guests.stream().anyMatch(facts::runs) && host.announceLongPause();
  }

  private Requester.Asked request(
      GuestRecord guest, String target, FailoverFacts facts, Set<Request.Flag> options)
      throws IOException, Failure {
    if (facts.runs(guest)) {
      Requester.Host source = host.daemonOf(guest.run().host(), facts);
      return new Requester.Asked(
          source, Request.Kind.MOVE, guest.uuid(), Optional.of(target), options);
    }
    Requester.Host destination = host.daemonOf(target, facts);
    return new Requester.Asked(
        destination, Request.Kind.FETCH, guest.uuid(), Optional.empty(), options);
  }

  /**
   * Writes a request for each guest that is away, follows them all, and returns the command's exit
   * code. The daemons move the guests one after the other.
   */
  int sendHome(List<GuestRecord> chosen) throws IOException, Failure {
    FailoverFacts facts = host.facts();
    Homes homes = new Homes(facts);
    Set<Request.Flag> options = EnumSet.of(Request.Flag.HOME);
    options.addAll(flags);
    // The end of a drain may have waited for minutes since it has chosen the guests.
    Set<UUID> uuids = chosen.stream().map(GuestRecord::uuid).collect(Collectors.toSet());
    List<GuestRecord> guests =
        facts.records().stream().filter(it -> it.isListed() && uuids.contains(it.uuid())).toList();
    // A daemon sees only one move, so the rules of groups are applied here, to all moves at once.
    SequencedMap<GuestRecord, GuestStore.Offer> moves = movesHome(guests, facts);
    Map<UUID, Breach> refused =
        flags.contains(Request.Flag.IGNORE_RULES)
            ? Map.of()
            : new RuleBook(facts).refusedAmong(moves);
    Map<Requester.Asked, String> names = new LinkedHashMap<>();
    List<String> staying = new ArrayList<>();
    for (GuestRecord guest : guests) {
      String name = guest.guest().name();
      Optional<String> home = homes.of(guest);
      if (home.isPresent() && !homes.isAway(guest)) {
        host.printLine("guest %s is at home on %s".formatted(name, home.get()));
        continue;
      }
      Optional<String> obstacle = homes.obstacleOf(guest, host.machine().id());
      if (refused.containsKey(guest.uuid())) {
        obstacle = Optional.of(refused.get(guest.uuid()).obstacle().message());
      }
      try {
        if (obstacle.isEmpty()) {
          names.put(request(guest, home.orElseThrow(), facts, options), name);
        }
      } catch (Failure e) {
        obstacle = Optional.of(e.firstLine());
      }
      if (obstacle.isPresent()) {
        host.print(RequestOutcome.Code.STAYS_ON.of(name, guest.run().host(), obstacle.get()));
        staying.add(name);
      }
    }
    if (!names.isEmpty()) {
      announcePause(guests, facts);
      host.follow(List.copyOf(names.keySet()), host::print);
    }
    names.keySet().stream().filter(it -> !it.hasSucceeded()).map(names::get).forEach(staying::add);
    if (!flags.contains(Request.Flag.DRY_RUN)) {
      host.awaitEffect();
      if (!staying.isEmpty()) {
        host.printLine(
            "Not at home: %s.".formatted(String.join(", ", staying.stream().sorted().toList())));
      }
    }
    return host.exitCode(staying.isEmpty());
  }

  /** Returns the running guests that their homes would take, with the offers of those hosts. */
  private SequencedMap<GuestRecord, GuestStore.Offer> movesHome(
      List<GuestRecord> guests, FailoverFacts facts) {
    Homes homes = new Homes(facts);
    Placement placement = new Placement(facts);
    boolean restarts = flags.contains(Request.Flag.RESTART);
    boolean mayBeCold = restarts || flags.contains(Request.Flag.COLD);
    Terms terms = new Terms(mayBeCold ? Terms.Way.COLD : Terms.Way.LIVE, true, !restarts);
    SequencedMap<GuestRecord, GuestStore.Offer> moves = new LinkedHashMap<>();
    for (GuestRecord guest : guests) {
      Optional<GuestStore.Offer> home = homes.of(guest).flatMap(facts::liveOfferOf);
      if (home.isPresent() && facts.runs(guest) && guest.guest().hostBinding().isEmpty()) {
        Placement.Choice choice = placement.choose(guest, terms, home.get()::equals);
        if (choice.target().isPresent() || choice.isPending()) {
          moves.put(guest, home.get());
        }
      }
    }
    return moves;
  }

  private int reportAlreadyOn(String guest, String target) {
    host.printLine("guest %s is on %s already".formatted(guest, target));
    return ExitCode.OK.number();
  }
}
