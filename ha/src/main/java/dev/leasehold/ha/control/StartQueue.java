// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.FailoverPlan;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.lease.Member;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Keeps the order and the memory of one host's starts. In each round the scheduler shows it the
 * guests in the order of {@code restart_first}: it asks for a guest's {@link GuestView.Turn}, and
 * tells the queue what was decided. Only the scheduler's task uses this class.
 */
final class StartQueue {
  /**
   * The most guests that this host starts at the same time. Each start occupies one of libvirt's 20
   * worker threads, and waits more than it computes.
   */
  private static final int MAX_CONCURRENT_STARTS = 8;

  /** How long a guest holds up the later groups of {@code restart_first} if it does not start. */
  private static final Duration GROUP_TIME = Duration.ofSeconds(60);

  /** How often the fencing of a host is asked for. */
  private static final Duration ROUTINE = Duration.ofSeconds(3);

  private final Ports ports;
  private final Collection<GuestController> all;
  private final RestartGroups groups;
  private final Map<Member, Long> fencingAskedAt = new HashMap<>();

  private Optional<Plan> plan = Optional.empty();
  private Optional<Start> lastStart = Optional.empty();

  // The following fields describe the present round.
  private final List<GuestController> starting = new ArrayList<>();
  private final Set<UUID> waiting = new HashSet<>();
  private final Set<UUID> passed = new HashSet<>();
  private Optional<GuestController> firstPending = Optional.empty();
  private boolean isRoomAwaited;

  /** The MiB that this host has left for guests; empty until a guest asks for its turn. */
  private Optional<Long> left = Optional.empty();

  private record Plan(MembershipView hosts, FailoverPlan placement) {}

  private record Start(String guest, long endedAt) {}

  /**
   * Creates the queue of a host.
   *
   * @param all a live view of all controllers of this host
   */
  StartQueue(Ports ports, Collection<GuestController> all) {
    this.ports = ports;
    this.all = all;
    this.groups = new RestartGroups(ports);
  }

  /**
   * Resets the queue for a new round of the scheduler.
   *
   * @param due the controllers that decide in this round, which must include those of all guests
   *     that wait for a start
   */
  void beginRound(List<GuestController> due, Optional<ClusterSnapshot> cluster) {
    groups.update(all, cluster);
    left = Optional.empty();
    starting.stream()
        .filter(GuestController::hasProcess)
        .forEach(it -> lastStart = Optional.of(new Start(it.name(), ports.nanos())));
    starting.clear();
    waiting.clear();
    passed.clear();
    for (GuestController guest : due) {
      if (guest.inProgress().isStart()) {
        starting.add(guest);
      }
      guest
          .decision()
          .flatMap(Decision::downtime)
          .ifPresent(
              downtime -> {
                waiting.add(guest.uuid());
                if (downtime.blockedSince().isPresent() || guest.inProgress().isStart()) {
                  passed.add(guest.uuid());
                }
              });
    }
    long now = ports.nanos();
    fencingAskedAt.values().removeIf(at -> now - at >= ROUTINE.toNanos());
    plan = plan.filter(_ -> !waiting.isEmpty());
    plan.ifPresent(it -> it.placement().retain(waiting));
    firstPending = Optional.empty();
    isRoomAwaited = false;
  }

  /**
   * Returns the turn of a guest, after all earlier guests of this round have been {@link #decided}.
   */
  GuestView.Turn turnOf(GuestController guest, Optional<ClusterSnapshot> cluster) {
    Optional<GuestRecord> record =
        guest.record().filter(it -> cluster.isPresent() && it.wantsFailover());
    boolean seemsLost =
        record
            .filter(it -> RecordedLeases.seemsLost(it, cluster.orElseThrow().hosts()))
            .isPresent();
    Optional<Member> overdue =
        record
            .filter(_ -> !cluster.orElseThrow().freeAt().isEmpty())
            .flatMap(it -> RecordedLeases.overdueOwner(it, cluster.orElseThrow().hosts()));
    if (!seemsLost && overdue.isEmpty() && !guest.isStartPending()) {
      return GuestView.Turn.NONE;
    }
    long room = left.orElseGet(this::room);
    left = Optional.of(room);
    Optional<FailoverPlan> placement =
        record
            .filter(_ -> seemsLost && waiting.contains(guest.uuid()))
            .map(it -> planFor(it, cluster.orElseThrow()));
    Predicate<GuestRecord> waits = it -> !passed.contains(it.uuid());
    return new GuestView.Turn(
        room,
        !starting.isEmpty(),
        starting.size() < MAX_CONCURRENT_STARTS
            && !isRoomAwaited
            && (seemsLost || !guest.lacksStorage()),
        firstPending
            .filter(it -> it.rank() < guest.rank())
            .map(GuestController::name)
            .or(() -> delayedBy(guest)),
        groups.awaitedBy(guest.rank()),
        placement.filter(it -> it.takesReservedRoom(record.orElseThrow(), room, waits)).isPresent(),
        placement
            .filter(
                it ->
                    it.isLastChoice(record.orElseThrow())
                        || it.sharesHostWithGroup(
                            record.orElseThrow(), guestsHere(cluster.orElseThrow()), waits))
            .isPresent(),
        overdue.filter(host -> !fencingAskedAt.containsKey(host)).isPresent());
  }

  /**
   * Notes the decision about a guest.
   *
   * @param hasBegun whether the controller has begun the action of that decision
   */
  void decided(GuestController guest, GuestView view, Decision decision, boolean hasBegun) {
    if (hasBegun && decision.action().isStart()) {
      starting.add(guest);
      passed.add(guest.uuid());
      left = left.map(it -> it - guest.memory());
    }
    if (decision.reason() == GuestReason.GROUP_NOT_READY) {
      groups.holdsUp();
    }
    if (hasBegun && decision.action() == Action.FENCE) {
      RecordedLeases.overdueOwner(view.record().orElseThrow(), view.hosts().orElseThrow())
          .ifPresent(it -> fencingAskedAt.put(it, view.host().nanos()));
    }
    // Later guests must not take the memory that this guest may get if a start under way fails.
    isRoomAwaited |=
        decision.reason() == GuestReason.QUEUED
            && view.turn().areStartsInProgress()
            && guest.memory() > Math.max(0, view.turn().room());
    if (firstPending.isEmpty() && blocksLaterGroups(decision, view.host())) {
      firstPending = Optional.of(guest);
    }
  }

  /**
   * A group begins when each guest of the groups before it runs, has failed, or has had its time.
   */
  private static boolean blocksLaterGroups(Decision decision, GuestView.Host host) {
    boolean isFarOff =
        decision.failoverAt().filter(host.now().plus(GROUP_TIME)::isBefore).isPresent();
    return !isFarOff
        && decision.reason() != GuestReason.STORE_AWAY
        && decision.reason() != GuestReason.LEAVES_THIS_HOST
        && decision
            .downtime()
            .filter(it -> it.blockedSince().isEmpty() && !host.isOver(it.dueSince(), GROUP_TIME))
            .isPresent();
  }

  /** Names the guest after whose start libvirt's {@code auto_start_delay} has yet to pass. */
  private Optional<String> delayedBy(GuestController guest) {
    Duration delay = ports.settings().autostartDelay();
    if (!delay.isPositive() || !guest.startsAtBoot()) {
      return Optional.empty();
    }
    return starting.stream()
        .map(GuestController::name)
        .findFirst()
        .or(
            () ->
                lastStart
                    .filter(it -> ports.nanos() - it.endedAt() < delay.toNanos())
                    .map(Start::guest));
  }

  private long room() {
    long committed = all.stream().mapToLong(GuestController::committedMemory).sum();
    long installed = ports.processes().installedMemory();
    return MemoryCapacity.of(ports.settings().restarts(), installed, committed).memory();
  }

  private Stream<GuestRecord> records() {
    return all.stream().flatMap(it -> it.record().stream());
  }

  /** Returns the guests that run on this host, or are being started on it. */
  private Stream<GuestRecord> guestsHere(ClusterSnapshot cluster) {
    return Stream.concat(
        records()
            .filter(
                it -> it.run().end() == End.NONE && it.run().member().equals(cluster.hosts().me())),
        starting.stream().flatMap(it -> it.record().stream()));
  }

  /**
   * Places a lost guest together with all others that wait. No room is kept for guests that wait
   * for the reboot of another host.
   */
  private FailoverPlan planFor(GuestRecord lost, ClusterSnapshot cluster) {
    MembershipView hosts = cluster.hosts();
    if (plan.filter(it -> it.hosts().equals(hosts) && it.placement().covers(lost)).isEmpty()) {
      FailoverFacts known = cluster.facts();
      FailoverFacts facts =
          new FailoverFacts(
              known.records(),
              known.offers(),
              known.policies(),
              it -> hosts.liveness(it).isLive(),
              known.rank(),
              known.now());
      List<GuestRecord> together =
          records()
              .filter(it -> waiting.contains(it.uuid()) && RecordedLeases.seemsLost(it, hosts))
              .filter(
                  it ->
                      !it.run().end().isMaintenance()
                          || it.run().machine().equals(lost.run().machine()))
              .toList();
      plan =
          Optional.of(
              new Plan(hosts, new FailoverPlan(facts, together, ports.settings().machine())));
    }
    return plan.orElseThrow().placement();
  }
}
