// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.FailoverPlan;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.rules.Action;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Decision;
import dev.leasehold.ha.rules.Downtime;
import dev.leasehold.ha.rules.GuestReason;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.ha.rules.RecordedLeases;
import dev.leasehold.ha.rules.RestartRules;
import dev.leasehold.ha.rules.StartPurpose;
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

/**
 * Keeps the order and the memory of all starts that Leasehold makes on one host, whatever their
 * {@link StartPurpose} is. In each round the scheduler shows it the guests in the order of {@code
 * restart_first}: it asks for a guest's {@link GuestView.Turn}, and tells the queue what was
 * decided. The scheduler's monitor guards this class.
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
  private final Collection<? extends StartCandidate> all;
  private final RestartGroups groups;
  private final Map<Member, Long> fencingAskedAt = new HashMap<>();

  private Optional<Start> lastStart = Optional.empty();

  // The following fields describe the present round.
  private final List<StartCandidate> starting = new ArrayList<>();
  private final Set<UUID> waiting = new HashSet<>();
  private final Set<UUID> passed = new HashSet<>();

  /** The lost guests that no host may start for now, so that no room is kept for them. */
  private final Set<UUID> held = new HashSet<>();

  /** The plans with and without the {@link #held} guests, once a guest has needed them. */
  private final Map<Boolean, FailoverPlan> plans = new HashMap<>();

  private Optional<StartCandidate> firstPending = Optional.empty();
  private boolean isRoomAwaited;

  /** The MiB that this host has left for guests; empty until a guest asks for its turn. */
  private Optional<Long> left = Optional.empty();

  private record Start(String guest, long endedAt) {}

  /**
   * Creates the queue of a host.
   *
   * @param all a live view of all controllers of this host
   */
  StartQueue(Ports ports, Collection<? extends StartCandidate> all) {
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
  void beginRound(List<? extends StartCandidate> due, Optional<ClusterSnapshot> cluster) {
    groups.update(all, cluster);
    left = Optional.empty();
    starting.stream()
        .filter(it -> it.process().isPresent())
        .forEach(it -> lastStart = Optional.of(new Start(it.name(), ports.nanos())));
    starting.clear();
    waiting.clear();
    passed.clear();
    held.clear();
    plans.clear();
    for (StartCandidate guest : due) {
      if (guest.isStarting()) {
        starting.add(guest);
      }
      Optional<Downtime> downtime = guest.decision().flatMap(Decision::downtime);
      if (downtime.isPresent()) {
        waiting.add(guest.uuid());
        if (downtime.get().blockedSince().isPresent() || guest.isStarting()) {
          passed.add(guest.uuid());
        }
      }
      if (guest.decision().filter(RestartRules::holdsOnAllHosts).isPresent()) {
        held.add(guest.uuid());
      }
    }
    long now = ports.nanos();
    fencingAskedAt.values().removeIf(at -> now - at >= ROUTINE.toNanos());
    firstPending = Optional.empty();
    isRoomAwaited = false;
  }

  /**
   * Returns the turn of a guest, after all earlier guests of this round have been {@link #decided}.
   */
  GuestView.Turn turnOf(StartCandidate guest, Optional<ClusterSnapshot> cluster) {
    Optional<GuestRecord> record =
        guest.record().filter(it -> cluster.isPresent() && it.wantsFailover());
    boolean seemsLost =
        record
            .filter(it -> RecordedLeases.seemsLost(it, cluster.orElseThrow().hosts()))
            .isPresent();
    Optional<Member> overdue = record.flatMap(it -> cluster.orElseThrow().overdueOwner(it));
    if (!seemsLost && overdue.isEmpty() && !guest.isStartPending() && !guest.isStartRequested()) {
      return GuestView.Turn.NONE;
    }
    left = Optional.of(left.orElseGet(this::room));
    long room = left.get() + guest.reservedMemory();
    Optional<FailoverPlan> placement =
        record
            .filter(_ -> seemsLost && waiting.contains(guest.uuid()))
            .map(it -> held.contains(it.uuid()))
            .map(isHeld -> plans.computeIfAbsent(isHeld, it -> plan(it, cluster.orElseThrow())));
    Predicate<GuestRecord> waits = it -> !passed.contains(it.uuid());
    return new GuestView.Turn(
        room,
        !starting.isEmpty(),
        starting.size() < MAX_CONCURRENT_STARTS
            && !isRoomAwaited
            && (seemsLost || guest.isStartRequested() || !guest.lacksStorage()),
        firstPending
            .filter(it -> it.rank() < guest.rank())
            .map(StartCandidate::name)
            .or(() -> delayedBy(guest)),
        groups.awaitedBy(guest.rank()),
        placement.filter(it -> it.takesReservedRoom(record.orElseThrow(), room, waits)).isPresent(),
        placement.flatMap(it -> it.precedence(record.orElseThrow())),
        placement.filter(it -> it.shunsOwnHost(record.orElseThrow())).isPresent(),
        overdue.filter(host -> !fencingAskedAt.containsKey(host)).isPresent());
  }

  /**
   * Notes the decision about a guest.
   *
   * @param hasBegun whether the controller has begun the action of that decision, or a requested
   *     start
   */
  void decided(StartCandidate guest, GuestView view, Decision decision, boolean hasBegun) {
    if (hasBegun && guest.isStarting()) {
      starting.add(guest);
      passed.add(guest.uuid());
      left = Optional.empty();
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
  private Optional<String> delayedBy(StartCandidate guest) {
    Duration delay = ports.settings().autostartDelay();
    if (!delay.isPositive() || !guest.startsAtBoot()) {
      return Optional.empty();
    }
    if (!starting.isEmpty()) {
      return Optional.of(starting.getFirst().name());
    }
    return lastStart.filter(it -> ports.nanos() - it.endedAt() < delay.toNanos()).map(Start::guest);
  }

  /** Returns the MiB that no guest has, is being started with, or is about to come back to. */
  long room() {
    long committed = all.stream().mapToLong(StartCandidate::reservedMemory).sum();
    long installed = ports.processes().installedMemory();
    return MemoryCapacity.of(ports.settings().restarts(), installed, committed).memory();
  }

  /**
   * Places the lost guests.
   *
   * @param withHeld whether the plan is for a guest that was held in the last round. The end of a
   *     reboot wait or a confirmed fencing frees many guests at once, so it must have the others
   *     too
   */
  private FailoverPlan plan(boolean withHeld, ClusterSnapshot cluster) {
    MembershipView hosts = cluster.hosts();
    // A controller's record may be newer than the snapshot's.
    List<GuestRecord> records = all.stream().flatMap(it -> it.record().stream()).toList();
    // A healthy host may seem late to only some hosts, whose plans would then differ.
    FailoverFacts facts = cluster.factsOf(records, it -> it.isLive() || it == Liveness.LATE);
    List<GuestRecord> together =
        records.stream()
            .filter(it -> waiting.contains(it.uuid()) && RecordedLeases.seemsLost(it, hosts))
            .filter(it -> withHeld || !held.contains(it.uuid()))
            .toList();
    return new FailoverPlan(facts, together, ports.machine());
  }
}
