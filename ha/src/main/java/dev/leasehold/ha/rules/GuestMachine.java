// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import static dev.leasehold.ha.rules.GuestReason.BEING_MOVED;
import static dev.leasehold.ha.rules.GuestReason.CLUSTER_UNREADABLE;
import static dev.leasehold.ha.rules.GuestReason.CRASHED_WITHOUT_HA;
import static dev.leasehold.ha.rules.GuestReason.CRASH_UNRECORDED;
import static dev.leasehold.ha.rules.GuestReason.ENDED_WITHOUT_HA;
import static dev.leasehold.ha.rules.GuestReason.END_UNRECORDED;
import static dev.leasehold.ha.rules.GuestReason.FORGOTTEN;
import static dev.leasehold.ha.rules.GuestReason.HALTED;
import static dev.leasehold.ha.rules.GuestReason.HOST_UNRESPONSIVE;
import static dev.leasehold.ha.rules.GuestReason.HOST_UNRESPONSIVE_WITH_OBSTACLE;
import static dev.leasehold.ha.rules.GuestReason.LOST_WITHOUT_HA;
import static dev.leasehold.ha.rules.GuestReason.MOVE_OVERDUE;
import static dev.leasehold.ha.rules.GuestReason.NOT_FENCED;
import static dev.leasehold.ha.rules.GuestReason.NO_RECORD;
import static dev.leasehold.ha.rules.GuestReason.PLAIN;
import static dev.leasehold.ha.rules.GuestReason.SHUTTING_DOWN;
import static dev.leasehold.ha.rules.GuestReason.START_UNFULFILLED;
import static dev.leasehold.ha.rules.GuestReason.START_WISHED;
import static dev.leasehold.ha.rules.GuestReason.STOP_OVERDUE;
import static dev.leasehold.ha.rules.GuestReason.STOP_UNPROVEN;
import static dev.leasehold.ha.rules.GuestReason.SUSPENDED;
import static dev.leasehold.ha.rules.GuestReason.UNDEFINED;
import static dev.leasehold.ha.rules.GuestState.ACTIVE;
import static dev.leasehold.ha.rules.GuestState.DELETED;
import static dev.leasehold.ha.rules.GuestState.FAILED;
import static dev.leasehold.ha.rules.GuestState.FAILING_OVER;
import static dev.leasehold.ha.rules.GuestState.MIGRATING;
import static dev.leasehold.ha.rules.GuestState.MOVING_COLD;
import static dev.leasehold.ha.rules.GuestState.PAUSED;
import static dev.leasehold.ha.rules.GuestState.RUNNING;
import static dev.leasehold.ha.rules.GuestState.STOPPED;
import static dev.leasehold.ha.rules.GuestState.STOPPING;
import static dev.leasehold.ha.rules.GuestState.UNKNOWN;
import static dev.leasehold.ha.rules.GuestState.WAITING_FOR_FENCING;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.ondisk.ShellWord;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.Set;

/**
 * The state machine of a guest: one pure function from a view to the state, the reason, the upkeep
 * and the next step of the guest's orders. It does no I/O, reads no clock, and keeps nothing
 * between two calls.
 *
 * <p>The state follows from the guest's record, from the {@link Wish} in that record, and from the
 * liveness of its host, so all hosts come to the same state without talking to each other. {@link
 * RestartRules} is the handler for a guest that is lost, {@link AutostartRules} for a guest that is
 * to be started at boot, and {@link OrderRules} for what a person has asked of this host.
 */
public record GuestMachine(GuestView view) {
  /**
   * How long after its join a host waits for libvirt to say why a guest has ended. Afterwards the
   * cause is recorded as unknown, because the other hosts would restart it once {@link
   * RestartRules#OWN_HOST_FIRST} is over.
   */
  private static final Duration CAUSE_OF_END = Duration.ofSeconds(30);

  /**
   * For this long after its process has exited, a guest keeps its last state. So it is not shown as
   * unknown if its end is recorded promptly.
   */
  private static final Duration EXIT_GRACE = Duration.ofSeconds(5);

  /** How long a start that a person has asked for may take before the guest counts as down. */
  private static final Duration WISHED_START = Duration.ofMinutes(5);

  /** Decides the next state of a guest, and what this host is to do for it. */
  public static Decision decide(GuestView view) {
    GuestMachine machine = new GuestMachine(view);
    Decision decision = machine.withoutOrders().withStep(Optional.empty());
    return view.orders().map(orders -> machine.withOrders(orders, decision)).orElse(decision);
  }

  /** Adds the next step of the guest's orders, and drops the upkeep that those orders exclude. */
  private Decision withOrders(OrderView orders, Decision decision) {
    Action upkeep = decision.action();
    boolean isExcluded =
        (orders.order().stage() == Stage.STARTING && upkeep != Action.KILL)
            || (orders.hasStop() && upkeep.isStart());
    return decision
        .withAction(isExcluded ? Action.NONE : upkeep)
        .withStep(Optional.of(OrderRules.next(view, orders, upkeep)));
  }

  private Decision withoutOrders() {
    Optional<Decision> last = view.progress().last();
    Optional<Downtime> downtime = last.flatMap(Decision::downtime);
    if (view.progress().inProgress().isStart()
        && downtime.filter(it -> !isOvertaken(it)).isPresent()) {
      return RestartRules.whileStarting(view, last.get());
    }
    Decision byRecord =
        view.record()
            .map(it -> orUnstarted(it, byRecord(it)))
            .orElse(Decision.of(UNKNOWN, NO_RECORD));
    return view.process()
        .map(process -> withProcess(process, byRecord))
        .orElseGet(() -> withoutProcess(byRecord));
  }

  /** Whether another host has recorded a new run of a guest whose start hangs on this host. */
  private boolean isOvertaken(Downtime downtime) {
    return view.record()
        .filter(it -> it.run().end() == End.NONE && !view.isFromThisMachine(it))
        .filter(it -> downtime.lost().filter(lost -> !lost.isSameRun(it)).isPresent())
        .isPresent();
  }

  // ---- what this host has to do for the guest ----

  /** The guest has a process here. It need not be the recorded one, as during a migration. */
  private Decision withProcess(GuestView.LocalProcess process, Decision byRecord) {
    boolean isUnrecorded =
        !process.isStarting()
            && !view.note().isCopy(process.id().pid())
            && view.record()
                .map(it -> it.run().end())
                .filter(end -> end != End.ON_PURPOSE && end != End.MIGRATED)
                .isEmpty();
    Decision decision = isUnrecorded ? Decision.of(ACTIVE, PLAIN) : orByProcess(byRecord, process);
    if (isLeftOver(process)) {
      return decision.withAction(Action.KILL);
    }
    Decision next =
        lacksAutostart(process) ? decision.withAction(Action.ENABLE_AUTOSTART) : decision;
    // A process that is starting has leases, but its start may still fail.
    return process.isStarting() ? next : orComparing(next, Action.RECORD_RUN);
  }

  /** While the records cannot be read, a host still knows the guests that hold leases on it. */
  private Decision orByProcess(Decision byRecord, GuestView.LocalProcess process) {
    Optional<GuestRecord> own =
        view.record().filter(it -> it.isOf(view.host().settings().machine(), process.id()));
    if (byRecord.reason() != CLUSTER_UNREADABLE
        || !process.hasLeases()
        || process.isStarting()
        || own.isEmpty()) {
      return byRecord;
    }
    if (process.isRunning()) {
      return Decision.of(RUNNING, PLAIN);
    }
    return own.get().run().halt().isPresent() ? onLiveHost(own.get()) : Decision.of(PAUSED, PLAIN);
  }

  /** Replaces the action of a decision if the guest is to be compared with its record first. */
  private Decision orComparing(Decision decision, Action comparison) {
    boolean goesFirst =
        switch (view.progress().comparison()) {
          case NOT_DUE -> false;
          case ROUTINE -> decision.action() == Action.NONE;
          case URGENT -> true;
        };
    return goesFirst && view.host().member().isPresent()
        ? decision.withAction(comparison)
        : decision;
  }

  /**
   * Whether a process must be killed, because the other hosts are going to restart its guest. This
   * host has lost the store, in which the guest's record still names a lease. The process has given
   * up all its leases since, so the loss of that store has not stopped it.
   */
  private boolean isLeftOver(GuestView.LocalProcess process) {
    Optional<GuestRecord> restartable =
        process
            .written()
            .filter(it ->
                it.guest().wantsRestart()
                    && it.isConsistent()
                    && it.guest().unfitReason().isEmpty());
    return restartable.isPresent()
        && !process.hasLeases()
        && !process.isSuspended()
        && view.host().losses().stream()
            .filter(loss -> !loss.isOver() && !loss.pids().contains(process.id().pid()))
            .filter(loss -> StoreAddress.isStore(loss.lockspace()) && loss.member().isPresent())
            .anyMatch(loss -> loss.member().equals(RecordedLeases.owner(restartable.get())));
  }

  private boolean lacksAutostart(GuestView.LocalProcess process) {
    Definition known =
        process.written().map(it -> it.guest().definition()).orElse(Definition.UNKNOWN);
    return view.host().mayStart()
        && !process.isStarting()
        && !view.progress().hasEnabledAutostart()
        && known.autostart()
        && !known.hasAutostartThere()
        && known.presence() == Definition.Presence.DEFINED;
  }

  /** The guest has no process here, but this host may have the task to start it. */
  private Decision withoutProcess(Decision byRecord) {
    Decision decision = byRecord;
    if (view.note().outage().isPresent()) {
      decision = RestartRules.afterOutage(view, view.note().outage().get().run(), byRecord);
    } else if (view.note().autostart().isPresent() && view.host().hasLibvirtAnswered()) {
      decision = AutostartRules.catchUp(view, byRecord);
    } else if (mayUndefine(byRecord)) {
      decision = byRecord.withAction(Action.UNDEFINE);
    }
    return orComparing(decision, Action.RECORD_STOP);
  }

  /**
   * Whether the guest has settled or was deleted on another host, so that its definition here can
   * go. A move from this host still needs that definition, to send its checkpoints after the guest.
   */
  private boolean mayUndefine(Decision byRecord) {
    Optional<GuestRecord> record =
        view.record().filter(it -> it.hasLeft(view.host().settings().machine()));
    if (record.isEmpty()
        || !view.host().mayStart()
        || view.hosts().isEmpty()
        || byRecord.action() != Action.NONE) {
      return false;
    }
    return switch (view.progress().leftover()) {
      case NONE -> false;
      case RECORDED ->
          Set.of(RUNNING, PAUSED, STOPPING, MIGRATING, MOVING_COLD, STOPPED, DELETED)
              .contains(byRecord.state());
      case UNRECORDED ->
          view.orders().isEmpty()
              && RecordedLeases.liveness(record.get(), view.hosts().get()) == Liveness.ALIVE;
    };
  }

  // ---- the state of the guest, by its record ----

  private Decision byRecord(GuestRecord record) {
    if (record.run().end() == End.ON_PURPOSE) {
      return RestartRules.afterStop(view, record, stopped(record));
    }
    if (view.cluster().isEmpty()) {
      return Decision.of(UNKNOWN, CLUSTER_UNREADABLE);
    }
    if (view.hosts().isEmpty()) {
      return unchanged(); // This host has just lost its lease, and the snapshot is about to expire.
    }
    MembershipView hosts = view.hosts().get();
    Liveness liveness = RecordedLeases.liveness(record, hosts);
    if (hasUnrecordedEnd(record)) {
      return justEnded(record, liveness);
    }
    if (record.isToStop() && liveness.isGone()) {
      return lostWhileStopping(record, liveness);
    }
    if (record.destination().isPresent() && isLostWithItsHost(record, liveness)) {
      return lostWhileMovingCold(record, liveness);
    }
    End end = record.run().end();
    if (end == End.MIGRATED || (end == End.UNKNOWN && record.wantsFailover())) {
      return RestartRules.inDoubt(view, record);
    }
    if (RecordedLeases.seemsLost(record, hosts)) {
      return RestartRules.lost(view, record);
    }
    if (end == End.NONE && !liveness.isGone()) {
      Decision decision = onItsHost(record, liveness);
      return RestartRules.isWorthFencing(view, record)
          ? decision.withAction(Action.FENCE)
          : decision;
    }
    return endedWithoutHa(record, liveness);
  }

  /** Returns the last decision without its action. */
  private Decision unchanged() {
    return view.progress()
        .last()
        .orElse(Decision.of(UNKNOWN, CLUSTER_UNREADABLE))
        .withAction(Action.NONE);
  }

  /** The guest was shut down, destroyed or saved, or its failover was cancelled. */
  private static Decision stopped(GuestRecord record) {
    if (record.isForgotten()) {
      return Decision.of(DELETED, FORGOTTEN);
    }
    return record.isDeleted()
        ? Decision.of(DELETED, UNDEFINED, record.run().host())
        : Decision.of(STOPPED, PLAIN);
  }

  /** Whether the recorded process has exited here, although its leases were not lost. */
  private boolean hasUnrecordedEnd(GuestRecord record) {
    return view.isFromThisMachine(record) && view.note().hasUnrecordedEnd(record);
  }

  /**
   * Decides about a guest whose process has just exited here. It is not restarted before {@link
   * Action#RECORD_STOP} has recorded the cause.
   */
  private Decision justEnded(GuestRecord record, Liveness liveness) {
    GuestNote.Ending ending = view.note().endingOf(record.run().id()).orElseThrow();
    if (ending.at().filter(it -> view.host().now().isBefore(it.plus(EXIT_GRACE))).isPresent()
        && !liveness.isGone()) {
      return unchanged();
    }
    boolean isCauseOpen = ending.cause() == GuestNote.Cause.OPEN;
    boolean isOverdue =
        isCauseOpen && liveness.isGone() && !RestartRules.hasJoinedWithin(CAUSE_OF_END, view);
    boolean mayHaveCrashed = isCauseOpen || ending.cause() == GuestNote.Cause.CRASHED;
    return Decision.of(UNKNOWN, mayHaveCrashed ? CRASH_UNRECORDED : END_UNRECORDED)
        .withAction(isOverdue ? Action.RECORD_UNKNOWN_END : Action.NONE);
  }

  /**
   * Whether the guest's host has lost its lease before it could record the end of the guest's run.
   */
  private static boolean isLostWithItsHost(GuestRecord record, Liveness liveness) {
    return record.run().end() == End.NONE && liveness.isGone() && !record.hasRestartAttempt();
  }

  /**
   * Whether a guest whose host has lost its lease cannot run there any more: a watchdog has reset
   * that host, it was fenced, it has left in order, or it is this host, and has joined anew.
   */
  private boolean isEndProven(GuestRecord record, Liveness liveness) {
    return record.run().watchdog()
        || liveness == Liveness.FENCED
        || liveness == Liveness.LEFT
        || record.isUnderHostId(view.host().settings().machine(), cluster().hosts().me());
  }

  // ---- what a person has asked for ----

  /** The guest runs on a live host, and a stop or a move is under way. */
  private static Decision withWish(GuestRecord record, Wish wish) {
    String name = ShellWord.of(record.guest().name());
    return switch (wish) {
      case Wish.Stop stop ->
          stop.isOverdue()
              ? Decision.of(STOPPING, STOP_OVERDUE, name)
              : Decision.of(STOPPING, SHUTTING_DOWN);
      case Wish.MoveCold move ->
          move.isOverdue()
              ? Decision.of(MOVING_COLD, MOVE_OVERDUE, name, move.host())
              : Decision.of(MOVING_COLD, BEING_MOVED, move.host());
      case Wish.Migrate move -> Decision.of(MIGRATING, BEING_MOVED, move.host());
      case Wish.Run run -> Decision.of(RUNNING, GuestReason.STARTING, run.host());
    };
  }

  /**
   * The guest's host has died during a stop. The guest is never restarted, and any host records its
   * stop once its end is proven.
   */
  private Decision lostWhileStopping(GuestRecord record, Liveness liveness) {
    return isEndProven(record, liveness)
        ? Decision.of(STOPPED, PLAIN).withAction(Action.RECORD_WISHED_STOP)
        : Decision.of(UNKNOWN, STOP_UNPROVEN, record.run().host(), hostOperand(record));
  }

  /**
   * The guest's host has died during a cold move, whether the guest had shut down or not. Once the
   * guest's end is proven, any host records it as {@link End#DRAINED}, as the dead host would have.
   * By that end the guest is lost even without HA, so {@link RestartRules#lost} starts it: on the
   * destination in its wish, or on any host with room if the destination dies, fails, or has not
   * started it within three minutes.
   *
   * <p>Without that proof no host starts the guest, and all report that it waits for fencing.
   */
  private Decision lostWhileMovingCold(GuestRecord record, Liveness liveness) {
    if (isEndProven(record, liveness)) {
      return unchanged().withAction(Action.RECORD_DRAINED);
    }
    if (record.wantsFailover()) {
      return RestartRules.lost(
          view, record); // It waits in the same way, unless HA is switched off.
    }
    Downtime waited = view.downtime(Optional.of(record));
    return waitingForFencing(record).during(waited.blockedAt(view.host().nanos(), Duration.ZERO));
  }

  /**
   * Shows a wish to run that no failover takes care of. It becomes an alarm, and starts nothing.
   */
  private Decision orUnstarted(GuestRecord record, Decision decision) {
    if (!(record.wish().orElse(null) instanceof Wish.Run wish)
        || record.wantsFailover()
        || (decision.state() != STOPPED && decision.state() != FAILED)) {
      return decision;
    }
    Downtime waited =
        view.downtime(Optional.of(record)).blockedAt(view.host().nanos(), WISHED_START);
    Decision shown =
        waited.isDown()
            ? Decision.of(
                FAILED, START_UNFULFILLED, ShellWord.of(record.guest().name()), wish.host())
            : Decision.of(decision.state(), START_WISHED, wish.host());
    return shown.during(waited).withAction(decision.action());
  }

  // ---- the state of the guest, by its host ----

  /** The guest's host still has its leases. */
  private Decision onItsHost(GuestRecord record, Liveness liveness) {
    boolean wasReset = liveness != Liveness.ALIVE && hasOtherHostId(record);
    if (liveness != Liveness.UNRESPONSIVE) {
      return wasReset ? Decision.of(UNKNOWN, GuestReason.HOST_WAS_RESET) : onLiveHost(record);
    }
    // Storage that refuses this host's renewals may refuse those of the guest's host, too.
    return view.host().doubtsHeartbeats()
        ? Decision.of(UNKNOWN, HOST_UNRESPONSIVE)
        : onUnresponsiveHost(record, wasReset ? GuestReason.HOST_WAS_RESET : HOST_UNRESPONSIVE);
  }

  /**
   * Whether the guest's machine is alive under another host id, as a virtual machine is after a
   * power cut.
   */
  private boolean hasOtherHostId(GuestRecord record) {
    return cluster()
        .facts()
        .offerOf(record.run().machine())
        .filter(it -> it.member().hostId() != record.run().member().hostId())
        .filter(it -> cluster().hosts().liveness(it.member()) == Liveness.ALIVE)
        .isPresent();
  }

  /** The guest has a process on a host that renews its lease, or is only late with that. */
  private Decision onLiveHost(GuestRecord record) {
    Optional<Halt> halt = record.run().halt();
    if (halt.isPresent()) {
      return Decision.of(
          halt.get() == Halt.PANIC ? FAILED : PAUSED,
          HALTED,
          halt.get().message(record.guest().name(), record.run().host(), hasHa(record)));
    }
    Optional<Decision> wished = record.wish().map(it -> withWish(record, it));
    if (!record.run().paused() || wished.filter(Decision::isShutdownOverdue).isPresent()) {
      return wished.orElse(Decision.of(RUNNING, PLAIN));
    }
    return Decision.of(PAUSED, hasHa(record) && !record.guest().wantsRestart() ? SUSPENDED : PLAIN);
  }

  /** The guest's host has stopped renewing its lease, and still holds it. */
  private Decision onUnresponsiveHost(GuestRecord record, GuestReason reason) {
    if (record.wish().orElse(null) instanceof Wish.Migrate move) {
      // The destination cannot record its run while the source still has its share of the leases.
      return Decision.of(UNKNOWN, GuestReason.HOST_UNRESPONSIVE_IN_MIGRATION, move.host());
    }
    boolean isToRun = record.wantsFailover() || record.destination().isPresent();

    if (isToRun && !record.run().watchdog()) {
      return waitingForFencing(record);
    }
    Optional<String> obstacle = cluster().forecast().obstacle(record.uuid());
    if (obstacle.isPresent()) {
      return Decision.of(UNKNOWN, HOST_UNRESPONSIVE_WITH_OBSTACLE, obstacle.get());
    }
    return isToRun
        ? Decision.of(FAILING_OVER, reason).failingOverAt(freeAt(record))
        : Decision.of(UNKNOWN, reason);
  }

  private Decision waitingForFencing(GuestRecord record) {
    return Decision.of(WAITING_FOR_FENCING, NOT_FENCED, record.run().host(), hostOperand(record));
  }

  private String hostOperand(GuestRecord record) {
    return StartAdvice.hostOperand(record, cluster().hosts());
  }

  /** The guest has crashed, or has ended with its host, and was not to be restarted then. */
  private Decision endedWithoutHa(GuestRecord record, Liveness liveness) {
    if (record.run().end().isMaintenance()) {
      return Decision.of(STOPPED, PLAIN);
    }
    String when =
        record.run().paused()
            ? " while it was suspended, and HA restarts no suspended guest"
            : " before its HA took effect";
    return Decision.of(
        FAILED,
        switch (record.run().end()) {
          case CRASHED -> CRASHED_WITHOUT_HA;
          case UNKNOWN -> ENDED_WITHOUT_HA;
          default -> LOST_WITHOUT_HA;
        },
        hasHa(record) ? when : "",
        StartAdvice.of(record, liveness, cluster().hosts()));
  }

  /** Returns when the leases of a guest on an unresponsive host expire. */
  private Optional<Instant> freeAt(GuestRecord record) {
    return RecordedLeases.owner(record).map(cluster().freeAt()::get).map(view.host()::timeOf);
  }

  private boolean hasHa(GuestRecord record) {
    return cluster().hasHa(record.uuid(), record.guest().autostart());
  }

  private ClusterSnapshot cluster() {
    return view.cluster().orElseThrow();
  }
}
