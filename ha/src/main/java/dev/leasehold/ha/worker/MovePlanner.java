// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.Mobility;
import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.placement.NetworkMates;
import dev.leasehold.ha.ports.GuestMoves;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.rules.Attempt;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Order;
import dev.leasehold.ha.rules.Stage;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Collects what a {@link MovePlan} depends on, and waits a while for obstacles that may vanish.
 * Only one worker uses an instance, which blocks on storage and on libvirt.
 *
 * @param onExamine is told of each guest before calls that may hang on its disks
 */
public record MovePlanner(
    Ports ports, Request request, Work work, Neighbours neighbours, Consumer<Guest> onExamine) {

  /** How long a guest waits for an obstacle that may vanish. */
  private static final Duration PENDING = Duration.ofSeconds(15);

  /**
   * What a plan needs to know of this host's other moves.
   *
   * @param moves the other moves of all requests that this host still keeps
   * @param connections for each host that the request has tried, whether a migration can connect to
   *     it. The planner adds to this map, which must be thread-safe
   */
  public record Neighbours(List<Order> moves, Map<String, Boolean> connections) {}

  /**
   * Returns a step for each guest, in their order.
   *
   * @param target the only host that may get the guests
   * @param failed the names of the hosts to which a migration has failed
   * @param failure see {@link MovePlan#next}
   */
  List<MovePlan.Step> plan(
      List<GuestProcess> guests,
      Optional<String> target,
      Set<String> failed,
      Optional<MoveCause> failure)
      throws IOException {
    long since = ports.nanos();
    while (true) {
      ClusterSnapshot snapshot = work.freshSnapshot();
      FailoverFacts facts = snapshot.factsOfRequest();
      MovePlan.Choices choices = choices(facts, target, failed);
      MovePlan plan =
          new MovePlan(choices, facts, promisedMemory(), leaving(guests, choices, facts));
      List<MovePlan.Step> steps = new ArrayList<>();
      for (GuestProcess guest : guests) {
        steps.add(stepOf(guest, plan, failure));
      }
      // After a stall, the other hosts look overdue until this host has read their renewals.
      boolean isAnyOverdue = snapshot.hosts().all().values().stream().anyMatch(Liveness::isOverdue);
      boolean isPending =
          steps.stream()
              .anyMatch(
                  it -> it instanceof MovePlan.Stay stay && (stay.isPending() || isAnyOverdue));
      if (!isPending || work.isOver(since, patience(steps))) {
        tellOfNetworkMates(guests, facts);
        return steps;
      }
      work.proceed("waiting for the other hosts to check the guests");
      work.noteProgress(); // The wait has a limit, and the next move must not begin beside it.
      ports.tasks().sleep(Work.POLL);
    }
  }

  /**
   * If no host can take a guest, the wait is two renewal intervals longer. A host that has stalled
   * must first renew, and this host sees that only with its own next renewal. A request does not
   * wait so long again after one of its guests has stayed.
   */
  private Duration patience(List<MovePlan.Step> steps) {
    boolean hasGuestStayed =
        neighbours.moves().stream()
            .anyMatch(
                it -> isOfThisRequest(it) && it.stage() == Stage.ENDED && it.attempt().isEmpty());
    boolean waitsForHost =
        !hasGuestStayed
            && steps.stream()
                .anyMatch(it ->
                    it instanceof MovePlan.Stay stay
                        && stay.obstacle().code() == MoveCause.Code.NO_TARGET);
    return waitsForHost ? PENDING.plus(ports.cluster().renewalInterval().multipliedBy(2)) : PENDING;
  }

  private void tellOfNetworkMates(List<GuestProcess> moving, FailoverFacts facts) {
    List<UUID> uuids = moving.stream().map(it -> it.guest().uuid()).toList();
    for (NetworkMates mates : NetworkMates.in(facts)) {
      if (mates.guests().stream().map(GuestRecord::uuid).anyMatch(uuids::contains)) {
        work.tell(Code.NOTICE.of(mates.cause() + "; " + mates.remedy()));
      }
    }
  }

  private GuestMoves moves() {
    return ports.requesting().moves();
  }

  void examine(Guest guest) throws IOException {
    onExamine.accept(guest);
    work.proceed("examining guest " + guest.name());
  }

  private MovePlan.Step stepOf(GuestProcess process, MovePlan plan, Optional<MoveCause> failure)
      throws IOException {
    Guest guest = process.guest();
    // Any look at such a guest's images might hang, and so might its migration.
    if (ports.daemon().lacksDisks(guest.name())) {
      MoveCause cause = MoveCause.Code.DISK_UNAVAILABLE.of(ShellWord.of(guest.name()));
      return new MovePlan.Stay(Optional.empty(), cause, false);
    }
    examine(guest);
    Optional<Mobility> mobility = moves().mobility(guest);
    return mobility.isPresent()
        ? plan.next(guest, process.memory(), mobility.get(), failure)
        : new MovePlan.Stay(Optional.empty(), MoveCause.Code.PROCESS_GONE.of(), false);
  }

  private MovePlan.Choices choices(FailoverFacts facts, Optional<String> target, Set<String> failed)
      throws IOException {
    String machine = ports.machine();
    MovePlan.Way way =
        request.has(Request.Flag.RESTART)
            ? MovePlan.Way.COLD
            : request.has(Request.Flag.COLD) ? MovePlan.Way.LIVE_OR_COLD : MovePlan.Way.LIVE;
    List<String> takers =
        facts.liveOffers().stream()
            .filter(it -> !it.machine().equals(machine) && it.obstacle().isEmpty())
            .filter(it -> !facts.policyOf(it.machine()).drained())
            .map(GuestStore.Offer::host)
            .toList();
    List<String> unconnected =
        way == MovePlan.Way.COLD ? List.of() : unconnected(target.map(List::of).orElse(takers));
    return new MovePlan.Choices(
        machine,
        target,
        failed,
        lostOn(facts),
        unconnected,
        way,
        request.has(Request.Flag.IGNORE_RULES) || request.has(Request.Flag.HOME));
  }

  /**
   * Returns the guests that a drain is going to take from this host, as far as they are to stay
   * together with the planned guests. A group with a guest that cannot leave stays as a whole.
   */
  private List<GuestRecord> leaving(
      List<GuestProcess> planned, MovePlan.Choices choices, FailoverFacts facts)
      throws IOException {
    if (request.kind() != Request.Kind.DRAIN) {
      return List.of();
    }
    Set<String> groups = new HashSet<>();
    planned.forEach(
        it -> groups.add(facts.policyOf(it.guest().uuid().toString()).rules().together()));
    groups.remove("");
    Set<UUID> done =
        neighbours.moves().stream()
            .filter(it -> isOfThisRequest(it) && it.stage() == Stage.ENDED)
            .map(Order::guest)
            .collect(Collectors.toSet());
    List<GuestRecord> leaving = new ArrayList<>();
    for (GuestRecord record : facts.running()) {
      Guest guest = new Guest(record.uuid(), record.guest().name(), record.run().pid());
      // A cold move is planned again after its wish has been recorded.
      boolean isPlanned = planned.stream().anyMatch(it -> it.guest().uuid().equals(record.uuid()));
      if (groups.contains(facts.policyOf(record).rules().together())
          && ports.ranHere(record)
          && (record.wish().isEmpty() || isPlanned)
          && !done.contains(record.uuid())
          && !ports.daemon().lacksDisks(guest.name())) {
        examine(guest);
        if (moves()
            .mobility(guest)
            .filter(it -> MovePlan.mayLeave(record, it, choices.way()))
            .isPresent()) {
          leaving.add(record);
        }
      }
    }
    return List.copyOf(leaving);
  }

  /**
   * Returns the hosts that have lost a moved guest. A person can overrule that for one guest, by
   * naming both the guest and the host.
   */
  private List<String> lostOn(FailoverFacts facts) {
    if (request.kind() == Request.Kind.MOVE
        && request.target().isPresent()
        && !request.has(Request.Flag.HOME)) {
      return List.of();
    }
    return neighbours.moves().stream()
        .filter(it -> it.hasFate(Attempt.Fate.LOST) || hasJustDied(it, facts))
        .map(it -> it.attempt().orElseThrow().host())
        .distinct()
        .toList();
  }

  /** The snapshot may show a death that the driver has not seen yet. */
  private boolean hasJustDied(Order move, FailoverFacts facts) {
    return isOfThisRequest(move)
        && move.hasFate(Attempt.Fate.ARRIVED)
        && facts.records().stream()
            .anyMatch(it -> it.uuid().equals(move.guest()) && move.showsDeath(it, ports.machine()));
  }

  private boolean isOfThisRequest(Order move) {
    return move.request().id().equals(request.id());
  }

  /** Returns those hosts to which a migration cannot connect. A request tries each host once. */
  private List<String> unconnected(List<String> hosts) throws IOException {
    Map<String, Boolean> connections = neighbours.connections();
    List<String> untried = hosts.stream().filter(it -> !connections.containsKey(it)).toList();
    if (!untried.isEmpty()) {
      work.proceed("trying the connection to " + String.join(", ", untried));
      for (GuestMoves.Connection tried :
          moves().connect(untried, request.kind() == Request.Kind.DRAIN)) {
        connections.put(tried.host(), tried.works());
        tried.faults().forEach(work::tell);
      }
    }
    return hosts.stream().filter(it -> !connections.getOrDefault(it, false)).toList();
  }

  /** Returns for each host name the MiB of the moved guests that no record counts there. */
  private Map<String, Long> promisedMemory() {
    Map<String, Long> promised = new HashMap<>();
    for (Order move : neighbours.moves()) {
      boolean isOpen = move.stage() != Stage.ENDED;
      move.attempt()
          .filter(it ->
              it.fate() == Attempt.Fate.ARRIVED
                  ? !it.before().isRecorded() && (isOpen || isOfThisRequest(move))
                  : isOpen)
          .ifPresent(it -> promised.merge(it.host(), it.before().memory(), Long::sum));
    }
    return promised;
  }

  /** Warns if a guest could not come back from the host to which it is to migrate. */
  void warnOfNoReturn(Guest guest, String host) {
    moves()
        .obstacleToReturn(guest.uuid(), host)
        .map(it -> Code.NO_RETURN.of(guest.name(), host, ports.hostName(), it))
        .ifPresent(work::tell);
  }
}
