// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.Mobility;
import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Collects what a {@link MovePlan} depends on, and waits a while for obstacles that may vanish.
 * Only the task of its operation uses an instance, which blocks on storage and on libvirt.
 */
record MovePlanner(Operation operation) {
  /** How long a guest waits until the other hosts have checked it. */
  private static final Duration PENDING = Duration.ofSeconds(15);

  /**
   * Returns the processes that the request is about. They come in the order of a failover, so that
   * the most important guests get the free memory.
   */
  List<GuestProcess> chosenGuests() {
    Request request = operation.job.request();
    RequestDesk desk = operation.job.desk();
    boolean isDrain = request.kind() == Request.Kind.DRAIN;
    Comparator<Guest> order =
        Comparator.comparing((Guest it) -> desk.controllerOf(it.uuid()).record().isEmpty())
            .thenComparingInt(it -> operation.ports.settings().restarts().rank(it.name()))
            .thenComparing(Guest::name);
    return desk.processes().stream()
        .filter(it -> isDrain || it.guest().uuid().equals(request.subject()))
        .sorted(Comparator.comparing(GuestProcess::guest, order))
        .toList();
  }

  /**
   * Returns a step for each guest, in their order.
   *
   * @param failed the names of the hosts to which a migration has failed
   * @param failure see {@link MovePlan#next}
   */
  List<MovePlan.Step> plan(
      List<GuestProcess> guests, Set<String> failed, Optional<MoveCause> failure)
      throws IOException {
    return plan(guests, operation.job.request().target(), failed, failure);
  }

  /** Plans a cold move once more, for the host that was chosen. */
  MovePlan.Step planAgain(GuestProcess guest, MovePlan.MoveCold move) throws IOException {
    return plan(List.of(guest), Optional.of(move.host()), Set.of(), Optional.of(move.cause()))
        .getFirst();
  }

  private List<MovePlan.Step> plan(
      List<GuestProcess> guests,
      Optional<String> target,
      Set<String> failed,
      Optional<MoveCause> failure)
      throws IOException {
    long since = operation.ports.nanos();
    while (true) {
      ClusterSnapshot snapshot = operation.freshSnapshot();
      FailoverFacts facts = snapshot.liveFacts();
      MovePlan plan = new MovePlan(choices(facts, target, failed), facts, promisedMemory());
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
      if (!isPending || operation.isOver(since, PENDING) || operation.job.isCancelled()) {
        return steps;
      }
      operation.proceed("waiting for the other hosts to check the guests");
      operation.ports.tasks().sleep(Operation.POLL);
    }
  }

  private MovePlan.Step stepOf(GuestProcess process, MovePlan plan, Optional<MoveCause> failure)
      throws IOException {
    Guest guest = process.guest();
    // Any look at such a guest's images might hang, and so might its migration.
    if (operation.ports.daemon().lacksDisks(guest.name())) {
      MoveCause cause = MoveCause.Code.DISK_UNAVAILABLE.of(ShellWord.of(guest.name()));
      return new MovePlan.Stay(Optional.empty(), cause, false);
    }
    operation.examine(guest);
    Optional<Mobility> mobility = operation.moves().mobility(guest);
    return mobility.isPresent()
        ? plan.next(guest, process.memory(), mobility.get(), failure)
        : new MovePlan.Stay(Optional.empty(), MoveCause.Code.PROCESS_GONE.of(), false);
  }

  private MovePlan.Choices choices(FailoverFacts facts, Optional<String> target, Set<String> failed)
      throws IOException {
    Request request = operation.job.request();
    String machine = operation.ports.machine();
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
    return new MovePlan.Choices(machine, target, failed, lostOn(), unconnected, way);
  }

  /**
   * Returns the hosts that have lost a guest of any job that this host still keeps. A person can
   * overrule that for one guest, by naming both the guest and the host.
   */
  private List<String> lostOn() {
    Request request = operation.job.request();
    boolean isOverruled =
        request.kind() == Request.Kind.MOVE
            && request.target().isPresent()
            && !request.has(Request.Flag.HOME);
    return isOverruled ? List.of() : operation.job.desk().lostOn();
  }

  /** Returns those hosts to which a migration cannot connect. A job tries each host once. */
  private List<String> unconnected(List<String> hosts) throws IOException {
    Job job = operation.job;
    List<String> untried = hosts.stream().filter(it -> !job.connections().containsKey(it)).toList();
    if (!untried.isEmpty()) {
      operation.proceed("trying the connection to " + String.join(", ", untried));
      for (GuestMoves.Connection tried :
          operation.moves().connect(untried, job.request().kind() == Request.Kind.DRAIN)) {
        job.connections().put(tried.host(), tried.works());
        tried.faults().forEach(job::add);
      }
    }
    return hosts.stream().filter(it -> !job.connections().getOrDefault(it, false)).toList();
  }

  /** Returns for each host name the MiB of the moved guests that no record counts there. */
  private Map<String, Long> promisedMemory() {
    Map<String, Long> promised = new HashMap<>();
    Stream<Move> unfinished =
        operation.job.desk().unfinished().filter(Move.class::isInstance).map(Move.class::cast);
    Stream.concat(operation.job.moves(), unfinished)
        .distinct()
        .filter(it -> !it.equals(operation))
        .forEach(it -> it.addPromisedMemory(promised));
    return promised;
  }

  /** Warns if a guest could not come back from the host to which it is to migrate. */
  void warnOfNoReturn(Guest guest, String host) {
    operation
        .moves()
        .obstacleToReturn(guest.uuid(), host)
        .map(it -> Code.NO_RETURN.of(guest.name(), host, operation.here(), it))
        .ifPresent(operation.job::add);
  }
}
