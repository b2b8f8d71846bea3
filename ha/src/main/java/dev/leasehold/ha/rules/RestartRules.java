// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import static dev.leasehold.ha.rules.GuestReason.BOUND;
import static dev.leasehold.ha.rules.GuestReason.CAUSE_UNKNOWN;
import static dev.leasehold.ha.rules.GuestReason.DISKS_CHANGING;
import static dev.leasehold.ha.rules.GuestReason.DISKS_USED;
import static dev.leasehold.ha.rules.GuestReason.EARLIER_GROUP;
import static dev.leasehold.ha.rules.GuestReason.END_UNRECORDED;
import static dev.leasehold.ha.rules.GuestReason.EXAMINING;
import static dev.leasehold.ha.rules.GuestReason.FAILOVER_PAUSED;
import static dev.leasehold.ha.rules.GuestReason.FIRMWARE_UNSAVED;
import static dev.leasehold.ha.rules.GuestReason.GROUP_NOT_READY;
import static dev.leasehold.ha.rules.GuestReason.HOST_DRAINED;
import static dev.leasehold.ha.rules.GuestReason.HOST_SHUT_DOWN;
import static dev.leasehold.ha.rules.GuestReason.HOST_UNFIT;
import static dev.leasehold.ha.rules.GuestReason.LEASES_IN_USE;
import static dev.leasehold.ha.rules.GuestReason.LEAVES_THIS_HOST;
import static dev.leasehold.ha.rules.GuestReason.LEFT_TO_HOST;
import static dev.leasehold.ha.rules.GuestReason.LEFT_TO_OTHERS;
import static dev.leasehold.ha.rules.GuestReason.LOST_UNRECORDED;
import static dev.leasehold.ha.rules.GuestReason.MIGRATED_AWAY;
import static dev.leasehold.ha.rules.GuestReason.MIGRATION_UNRECORDED;
import static dev.leasehold.ha.rules.GuestReason.NOT_FENCED;
import static dev.leasehold.ha.rules.GuestReason.NO_ROOM;
import static dev.leasehold.ha.rules.GuestReason.OVERDUE;
import static dev.leasehold.ha.rules.GuestReason.QUEUED;
import static dev.leasehold.ha.rules.GuestReason.RECORD_UNFIT;
import static dev.leasehold.ha.rules.GuestReason.REPLACED_NOT_FENCED;
import static dev.leasehold.ha.rules.GuestReason.RUNS_UNRECORDED;
import static dev.leasehold.ha.rules.GuestReason.STARTING;
import static dev.leasehold.ha.rules.GuestReason.START_FAILED;
import static dev.leasehold.ha.rules.GuestReason.STORE_AWAY;
import static dev.leasehold.ha.rules.GuestReason.TOO_OFTEN;
import static dev.leasehold.ha.rules.GuestReason.UNREADABLE;
import static dev.leasehold.ha.rules.GuestState.ACTIVE;
import static dev.leasehold.ha.rules.GuestState.FAILED;
import static dev.leasehold.ha.rules.GuestState.FAILING_OVER;
import static dev.leasehold.ha.rules.GuestState.UNKNOWN;
import static dev.leasehold.ha.rules.GuestState.WAITING_FOR_FENCING;
import static dev.leasehold.ha.rules.GuestState.WAITING_FOR_HOST;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.FailoverPlan;
import dev.leasehold.ha.placement.RuleBook;
import dev.leasehold.ha.placement.Veto;
import dev.leasehold.ha.record.CountedRestart;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.ondisk.ShellWord;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The part of {@link GuestMachine} that decides whether and when this host restarts a guest. Like
 * the rest of that machine, it does no I/O.
 *
 * <p><b>A guest is lost</b> if its record says so ({@link RecordedLeases#seemsLost}), and its
 * leases are still as the record has them: the guest has not released them on purpose, and nobody
 * can have written to its disks since ({@link LeaseEvidence}).
 *
 * <p>Hosts do not talk to each other. Each goes through the lost guests in the same order, and
 * starts those that the {@link FailoverPlan} gives to it. It starts the others too if their targets
 * do not. The claim is a lease that lets only one host restart a guest.
 */
public final class RestartRules {
  /** For this long, a host that may be coming back has the first right to restart its guests. */
  static final Duration OWN_HOST_FIRST = Duration.ofSeconds(60);

  /** For this long, only the destination of a cold move may start its guest. */
  private static final Duration DESTINATION_FIRST = Duration.ofMinutes(3);

  /**
   * By this much one turn of a {@link FailoverPlan.Precedence} is longer than a renewal interval,
   * which is how far apart the hosts may see the end of a lease.
   */
  private static final Duration TURN_MARGIN = Duration.ofSeconds(10);

  /** The obstacles that keep only this host from starting a guest. */
  private static final Set<GuestReason> ONLY_HERE =
      Set.of(NO_ROOM, HOST_DRAINED, HOST_UNFIT, GuestReason.FORBIDDEN_HERE);

  /**
   * How long other hosts get to start a guest that this host cannot start, before this host reports
   * the guest as down.
   */
  private static final Duration REPORT_DELAY = Duration.ofSeconds(15);

  /** After this long, a guest that has not started counts as blocked, even without an obstacle. */
  private static final Duration OVERDUE_AFTER = Duration.ofMinutes(2);

  /**
   * How long an NFS 4 server may keep the locks of a fenced host. Its lease time is usually 90 s.
   */
  private static final Duration DEAD_HOSTS_LOCKS = Duration.ofMinutes(2);

  /** The most attempts after an outage. A guest's disks may come back later than its leases. */
  private static final int MAX_STARTS_AFTER_OUTAGE = 10;

  private final GuestView view;
  private final GuestView.Host host;
  private final GuestRecord record;
  private final Downtime downtime;

  private RestartRules(GuestView view, GuestRecord record) {
    this.view = view;
    this.host = view.host();
    this.record = record;
    this.downtime = view.downtime(Optional.of(record));
  }

  // ---- the handlers ----

  /** Decides about a guest that is lost according to its record. */
  static Decision lost(GuestView view, GuestRecord record) {
    return new RestartRules(view, record).lost();
  }

  private Decision lost() {
    Optional<Examination> examined = examination();
    if (examined.isEmpty()) {
      return unexamined();
    }
    Examination found = examined.get();
    if (found.fault().isPresent()) {
      return again(found, blocked(UNREADABLE, found.fault().get()));
    }
    if (found.arrived().isPresent() || found.leases().hasEndedUnrecorded()) {
      return inDoubt(found);
    }
    if (found.policies().isHaOff(record) || found.isTakenInHand() || isSuspendedHere()) {
      return unexamined().withAction(Action.CANCEL_FAILOVER);
    }
    return forMaintenance()
        .or(() -> forHeldLease(found))
        .or(() -> forLockedImage(found))
        .or(this::forAnotherHost)
        .or(() -> refusal(found).or(this::forRoom).map(this::unlessOthersWait))
        .or(this::forEarlierGroup)
        .or(this::forReservedRoom)
        .map(held -> again(found, held))
        .orElseGet(() -> inTurn(found, Action.RESTART));
  }

  /** Decides about a guest whose recorded run has migrated, or has ended for an unknown cause. */
  static Decision inDoubt(GuestView view, GuestRecord record) {
    RestartRules rules = new RestartRules(view, record);
    Optional<Examination> examined = view.examinationOf(Optional.of(record));
    if (examined.isEmpty()) {
      return rules.asBefore().withAction(Action.EXAMINE);
    }
    Examination found = examined.get();
    return found.fault().isPresent() && record.wantsFailover()
        ? rules.again(found, rules.blocked(UNREADABLE, found.fault().get()))
        : rules.inDoubt(found);
  }

  /**
   * Decides about a guest whose recorded run is over, and of which no record says whether it should
   * run. It is never restarted by this record, and never counts as stopped.
   */
  private Decision inDoubt(Examination found) {
    LeaseEvidence leases = found.leases();
    if (found.arrived().isPresent()) {
      return asBefore().withAction(host.isStale(found) ? Action.EXAMINE : Action.RECORD_ARRIVAL);
    }
    if (!leases.liveSuccessors().isEmpty()
        || (leases.hasEndedUnrecorded() && leases.inUse() && record.run().end() == End.NONE)) {
      return again(found, Decision.of(ACTIVE, RUNS_UNRECORDED));
    }
    if (!record.wantsFailover()) {
      return again(found, Decision.of(UNKNOWN, MIGRATION_UNRECORDED));
    }
    if (found.policies().isHaOff(record) || found.isTakenInHand()) {
      return asBefore().withAction(Action.CANCEL_FAILOVER);
    }
    // Another host may still know the cause, and gets a moment to record it.
    Downtime next =
        downtime.blockedAt(
            host.nanos(), record.run().end() == End.UNKNOWN ? Duration.ZERO : REPORT_DELAY);
    String name = ShellWord.of(record.guest().name());
    GuestReason reason = record.run().end() == End.MIGRATED ? MIGRATED_AWAY : CAUSE_UNKNOWN;
    return again(
        found,
        Decision.of(next.isDown() ? FAILED : UNKNOWN, reason, name, StartAdvice.afterEnd(record))
            .during(next));
  }

  /** Returns the last decision, for the moment until the record or its leases say more. */
  private Decision asBefore() {
    return view.progress().last().orElse(Decision.of(UNKNOWN, END_UNRECORDED));
  }

  /**
   * Decides about a guest whose recorded run has ended on purpose. That is also how the source of a
   * migration to a host without records ends, and that host may die. So the leases are read once,
   * and again if a host that had them then has died. The guest is never restarted.
   *
   * @param stopped the decision if nothing is wrong
   */
  static Decision afterStop(GuestView view, GuestRecord record, Decision stopped) {
    boolean mayBeLost =
        record.guest().wantsRestart()
            && !record.hasRestartAttempt()
            && view.hosts().isPresent()
            && view.process().isEmpty()
            && view.note().autostart().isEmpty();
    return mayBeLost ? new RestartRules(view, record).afterStop(stopped) : stopped;
  }

  private Decision afterStop(Decision stopped) {
    Optional<Examination> examined = view.examinationOf(Optional.of(record));
    if (examined.filter(it -> it.fault().isEmpty()).isEmpty()) {
      boolean wasLost =
          view.progress().last().filter(it -> it.reason() == LOST_UNRECORDED).isPresent();
      Decision meanwhile = wasLost ? lostUnrecorded() : stopped;
      return view.examination()
          .filter(Examination::hasFailed)
          .map(failed -> again(failed, meanwhile))
          .orElse(meanwhile.withAction(Action.EXAMINE));
    }
    Examination found = examined.orElseThrow();
    if (found.leases().isLostUnrecorded() && !found.policies().isHaOff(record)) {
      return again(found, lostUnrecorded());
    }
    return found.leases().isOutdated(hosts()) ? stopped.withAction(Action.EXAMINE) : stopped;
  }

  private Decision lostUnrecorded() {
    return blocked(LOST_UNRECORDED, ShellWord.of(record.guest().name()), startAdvice());
  }

  private String startAdvice() {
    return StartAdvice.of(record, liveness(), hosts());
  }

  /**
   * Decides about a guest that this host has stopped because an outage of the storage lasted too
   * long. Such a guest is started on this host again even without HA.
   *
   * @param run the stopped run, as this host has noted it on its own disk
   */
  static Decision afterOutage(GuestView view, GuestRecord run, Decision byRecord) {
    return isLeftToItsRecord(view, run)
        ? byRecord.withAction(Action.FORGET_OUTAGE)
        : new RestartRules(view, run).afterOutage();
  }

  /**
   * Whether a guest that an outage has stopped has HA, and so is restarted from its shared record
   * like any lost guest, or whether a person has meanwhile said that it is to stay off.
   */
  public static boolean isLeftToItsRecord(GuestView view, GuestRecord run) {
    return view.record()
        .filter(it -> it.wantsFailover() || it.run().end() == End.ON_PURPOSE || it.isToStop())
        .filter(it -> it.isOf(run.run().machine(), run.run().id()))
        .isPresent();
  }

  private Decision afterOutage() {
    if (view.hosts().isEmpty()) {
      return notDue(STORE_AWAY);
    }
    Optional<Examination> examined = examination();
    if (examined.isEmpty()) {
      return unexamined();
    }
    Examination found = examined.get();
    if (found.fault().isPresent()) {
      return again(found, blocked(UNREADABLE, found.fault().get()));
    }
    if (!found.leases().coversAll(record)
        || !record.isConsistent()
        || found.isTakenInHand()
        || view.progress().attempts().failures() >= MAX_STARTS_AFTER_OUTAGE) {
      return unexamined().withAction(Action.FORGET_OUTAGE);
    }
    if (found.leases().inUse()) {
      return again(found, notDue(LEASES_IN_USE));
    }
    // The examination of an outage reads no policy, and only the shared record knows the home.
    return forRule(view.record().orElse(record), cluster().facts().policyOf(record))
        .map(held -> again(found, held))
        .orElseGet(() -> inTurn(found, Action.START_AFTER_OUTAGE));
  }

  /** Decides about a guest whose start by this host is under way. */
  static Decision whileStarting(GuestView view, Decision last) {
    return last.downtime()
        .flatMap(Downtime::lost)
        .map(lost -> new RestartRules(view, lost).starting())
        .orElse(last.withAction(Action.NONE));
  }

  /**
   * Whether this host would restart a guest if its host, which has missed a renewal, were fenced.
   */
  static boolean isWorthFencing(GuestView view, GuestRecord record) {
    if (!record.wantsFailover() || !view.turn().mayAskForFencing()) {
      return false;
    }
    FailoverFacts facts = view.cluster().orElseThrow().facts();
    Optional<Examination> found =
        view.examinationOf(Optional.of(record)).filter(it -> it.fault().isEmpty());
    Examination.Policies listed =
        new Examination.Policies(
            facts.policyOf(record),
            facts.policyOf(record.run().machine()),
            facts.policyOf(view.host().settings().machine()));
    Examination.Policies policies =
        found.filter(it -> !view.host().isStale(it)).map(Examination::policies).orElse(listed);
    Instant now = view.host().now();
    Veto.Loss fenced = new Veto.Loss(policies.pausedUntil(now).isPresent(), false, true, true);
    return Veto.of(record, fenced, now).isEmpty()
        && !policies.isHaOff(record)
        && !policies.ofThisHost().drained()
        && RuleBook.forbids(record, policies.ofGuest(), view.host().settings().name(), facts)
            .isEmpty()
        && view.host().obstacle().isEmpty()
        && record.guest().memory() <= Math.max(0, view.turn().room())
        && found.filter(it -> !it.leases().isStillHeld()).isEmpty();
  }

  /** Whether a decision keeps a lost guest down for a reason that the other hosts have too. */
  public static boolean holdsOnAllHosts(Decision decision) {
    GuestReason reason = decision.reason();
    boolean isBlocked = decision.downtime().flatMap(Downtime::blockedSince).isPresent();
    return reason == HOST_SHUT_DOWN
        || (isBlocked
            && !ONLY_HERE.contains(reason)
            && reason != START_FAILED
            && reason != OVERDUE);
  }

  // ---- what holds a restart back, in the order in which it is asked ----

  /** Returns the examination of the record, unless it is older than the loss. */
  private Optional<Examination> examination() {
    Optional<Decision> last = view.progress().last();
    boolean isActive = last.filter(it -> it.reason() == RUNS_UNRECORDED).isPresent();
    return view.examinationOf(Optional.of(record))
        .filter(it -> isActive || it.at() - downtime.since() >= 0);
  }

  /**
   * Asks for an examination. The guest keeps its last state for a moment, because its leases may
   * yet show that it is not lost.
   */
  private Decision unexamined() {
    boolean keepsState =
        downtime.blockedSince().isPresent() || !host.isOver(downtime.since(), Examination.FRESH);
    return view.progress()
        .last()
        .filter(last -> keepsState || last.state() == WAITING_FOR_HOST)
        .map(last -> last.during(downtime))
        .orElseGet(() -> waiting(EXAMINING))
        .withAction(Action.EXAMINE);
  }

  /**
   * Adds the action {@code EXAMINE} to a decision without an action, if the last examination is
   * stale.
   */
  private Decision again(Examination found, Decision decision) {
    return host.isStale(found) && decision.action() == Action.NONE
        ? decision.withAction(Action.EXAMINE)
        : decision;
  }

  /** Whether a person has suspended the guest here, while its host could not record that. */
  private boolean isSuspendedHere() {
    return record.run().end() == End.NONE
        && view.process()
            .filter(it -> record.isOf(host.settings().machine(), it.id()) && it.isSuspended())
            .isPresent();
  }

  /**
   * Holds back a guest that was stopped for the maintenance of its host. That host starts the guest
   * only after it has joined the store anew. The other hosts give it time to reboot, unless it is
   * confirmed as fenced.
   */
  private Optional<Decision> forMaintenance() {
    Run run = record.run();
    boolean isOwn = view.isFromThisMachine(record);
    if (isOwn && !run.member().equals(hosts().me())) {
      return Optional.empty();
    }
    Duration rebootWait = host.settings().rebootWait();
    if (run.end() == End.HOST_SHUTDOWN
        && hosts().liveness(run.member()) != Liveness.FENCED
        && !host.isOver(downtime.since(), rebootWait)) {
      return Optional.of(
          Decision.of(WAITING_FOR_HOST, HOST_SHUT_DOWN)
              .failingOverAt(Optional.of(host.timeOf(downtime.since() + rebootWait.toNanos())))
              .during(downtime.unblocked().notDueAt(host.nanos())));
    }
    // A guest that its destination has not started comes back to this host.
    return isOwn
            && (run.end() == End.HOST_SHUTDOWN
                || (run.end() == End.DRAINED && destination().isPresent()))
        ? Optional.of(notDue(LEAVES_THIS_HOST))
        : Optional.empty();
  }

  /** Holds back a guest while one of its leases is held. */
  private Optional<Decision> forHeldLease(Examination found) {
    return found.leases().inUse() ? Optional.of(waiting(LEASES_IN_USE)) : Optional.empty();
  }

  /**
   * Holds back a guest whose QEMU would fail. All hosts see the same lock, so the placement and the
   * order of the groups begin only when it is gone. A lock that stays fails the start, and so
   * raises the alarm.
   */
  private Optional<Decision> forLockedImage(Examination found) {
    return found.isImageLocked() && !host.isOver(downtime.since(), DEAD_HOSTS_LOCKS)
        ? Optional.of(notDue(GuestReason.IMAGE_LOCKED))
        : Optional.empty();
  }

  /**
   * Holds back a guest that a drain has meant for another host, or that its own host may restart.
   */
  private Optional<Decision> forAnotherHost() {
    return targetOfDrain()
        .filter(target -> !target.equalsIgnoreCase(host.settings().name()))
        .or(() -> Optional.of(record.run().host()).filter(_ -> isLeftToItsHost()))
        .map(other -> notDue(LEFT_TO_HOST, other));
  }

  /**
   * Returns the host that has the first right to a guest in a cold move. That is its destination,
   * and afterwards the host that it was to leave.
   */
  private Optional<String> targetOfDrain() {
    boolean mayGoBack =
        record.run().end() == End.DRAINED
            && liveness().isLive()
            && !host.isOver(downtime.since(), DESTINATION_FIRST.plus(OWN_HOST_FIRST));
    return destination().or(() -> Optional.of(record.run().host()).filter(_ -> mayGoBack));
  }

  /** Returns the destination of a cold move, until that host has died, failed or had its time. */
  private Optional<String> destination() {
    boolean hasFailed = record.hasRestartAttempt() && record.starter().isEmpty();
    return record
        .destination()
        .filter(_ -> record.run().end() == End.DRAINED && !hasFailed)
        .filter(_ -> !host.isOver(downtime.since(), DESTINATION_FIRST))
        .filter(target -> cluster().facts().liveOfferOf(target).isPresent());
  }

  /**
   * Whether the guest's own host may still have it, or may restart it. After a cluster-wide outage
   * the hosts come back one by one, and a host that is a virtual machine comes back under another
   * host id. Also, a host whose watchdog fires later than ours has not been reset yet when we count
   * it as dead.
   */
  private boolean isLeftToItsHost() {
    Liveness liveness = liveness();
    End end = record.run().end();
    if (isSameHost()
        || record.hasRestartAttempt()
        || liveness == Liveness.FENCED
        || end.isMaintenance()) {
      return false;
    }
    Duration later = Duration.ofSeconds((long) record.run().fireTimeout() - host.fireTimeout());
    if (!end.isUnintended() && !host.isOver(downtime.since(), later)) {
      return true;
    }
    if (view.isFromThisMachine(record)) {
      return false;
    }
    if (hasJoinedWithin(OWN_HOST_FIRST, view)) {
      return true;
    }
    boolean mayBeBack =
        liveness.isLive()
            || liveness == Liveness.REPLACED
            || liveness == Liveness.LEFT
            || cluster().isAlive(record.run().machine());
    return mayBeBack
        && !host.isOver(downtime.since(), OWN_HOST_FIRST)
        && !view.turn().shunsOwnHost();
  }

  /** Whether this host has only just joined the lease store. */
  static boolean hasJoinedWithin(Duration time, GuestView view) {
    return !view.host().isOver(view.cluster().orElseThrow().joinedAt(), time);
  }

  /** Says why the guest may not be started here, and what to do. */
  private Optional<Decision> refusal(Examination found) {
    String here = host.settings().name();
    if (found.leases().isLostUnrecorded() && !found.leases().coversAll(record)) {
      return Optional.of(lostUnrecorded());
    }
    if (found.leases().untouched().isEmpty()) {
      return Optional.of(blocked(DISKS_USED, ShellWord.of(record.guest().name()), startAdvice()));
    }
    if (host.obstacle().isPresent()) {
      return Optional.of(blocked(HOST_UNFIT, here, host.obstacle().get().message()));
    }
    if (view.process().filter(GuestView.LocalProcess::isStarting).isPresent()) {
      return Optional.of(waiting(QUEUED)); // libvirt is starting it, which may be refused.
    }
    if (view.process().isPresent()) {
      return Optional.of(
          blocked(
              HOST_UNFIT,
              here,
              "a guest with its UUID has a process here; if that is a suspended old copy, run on"
                  + " host %s: %s".formatted(here, OldCopy.command(record.guest().name()))));
    }
    Optional<Decision> forbidden = forRule(record, found.policies().ofGuest());
    if (forbidden.isPresent()) {
      return forbidden;
    }
    if (record.run().end() == End.HOST_SHUTDOWN
        && isSameHost()
        && found.leases().coversAll(record)) {
      return Optional.empty(); // This is no failover, but only what libvirt-guests would do.
    }
    if (!view.isFromThisMachine(record) && found.policies().ofThisHost().drained()) {
      return Optional.of(blocked(HOST_DRAINED));
    }
    Optional<Instant> paused = found.policies().pausedUntil(host.now());
    // A host rejoins only after its guests have ended. If a restart was tried before, the host that
    // tried it has made sure that the guest had ended.
    boolean hasEnded =
        record.run().end().isUnintended()
            || liveness() == Liveness.FENCED
            || liveness() == Liveness.LEFT
            || record.isUnderHostId(host.settings().machine(), hosts().me())
            || record.hasRestartAttempt();
    Veto.Loss loss =
        new Veto.Loss(paused.isPresent(), isSameHost(), found.leases().coversAll(record), hasEnded);
    return Veto.of(record, loss, host.now())
        .map(veto -> vetoed(veto, paused))
        .or(this::forFirmware);
  }

  /** Holds back a guest that an "only" rule or a reservation forbids on this host. */
  private Optional<Decision> forRule(GuestRecord guest, Policy policy) {
    String here = host.settings().name();
    return RuleBook.forbids(guest, policy, here, cluster().facts())
        .map(it -> blocked(GuestReason.FORBIDDEN_HERE, here, it.obstacle().message()));
  }

  private Decision vetoed(Veto veto, Optional<Instant> pausedUntil) {
    List<CountedRestart> recent = record.recentRestarts(host.now());
    return switch (veto) {
      case PAUSED -> blocked(FAILOVER_PAUSED, pausedUntil.orElseThrow());
      case UNFIT -> blocked(RECORD_UNFIT, record.guest().unfitReason().orElseThrow().message());
      case DISKS_CHANGING ->
          blocked(
              DISKS_CHANGING,
              String.join(", ", record.leases().stream().map(RecordedLease::disk).toList()));
      case BOUND -> blocked(BOUND, record.guest().hostBinding(), record.run().host());
      case UNPROTECTED ->
          blocked(
              GuestReason.UNPROTECTED,
              record.guest().unleasedDisks().getFirst(),
              record.run().host());
      case NOT_FENCED -> notFenced();
      case TOO_OFTEN -> blocked(TOO_OFTEN, recent.size(), recent.getFirst().at().plusSeconds(3600));
    };
  }

  private Decision notFenced() {
    String other = record.run().host();
    if (liveness() == Liveness.REPLACED) {
      return blocked(REPLACED_NOT_FENCED, startAdvice());
    }
    String operand = StartAdvice.hostOperand(record, hosts());
    return Decision.of(WAITING_FOR_FENCING, NOT_FENCED, other, operand)
        .during(downtime.blockedAt(host.nanos(), REPORT_DELAY));
  }

  /**
   * Holds back a guest whose newest firmware state lies on a live host that has not recorded it.
   */
  private Optional<Decision> forFirmware() {
    return cluster()
        .unsavedFirmware(record)
        .filter(it -> !it.machine().equals(host.settings().machine()))
        .map(it -> blocked(FIRMWARE_UNSAVED, it.host()));
  }

  /** Holds back a guest that does not fit. A guest that ran on this host fits, as it did before. */
  private Optional<Decision> forRoom() {
    long room = Math.max(0, view.turn().room());
    if (isSameHost() || record.guest().memory() <= room) {
      return Optional.empty();
    }
    boolean mayFit = view.turn().areStartsInProgress() && downtime.blockedSince().isEmpty();
    return Optional.of(mayFit ? waiting(QUEUED) : blocked(NO_ROOM, record.guest().memory(), room));
  }

  /**
   * Holds back a guest for {@code restart_wait}. A cold move is exempt, because its drain would
   * time out. So is a guest whose start has failed, because it has waited already.
   */
  private Optional<Decision> forEarlierGroup() {
    return view.turn()
        .awaited()
        .filter(_ -> record.run().end() != End.DRAINED)
        .filter(_ -> view.progress().attempts().failure().isEmpty())
        .map(it -> notDue(GROUP_NOT_READY, it.what(), host.timeOf(it.until())));
  }

  /**
   * Replaces a refusal that concerns only this host with the wait for an earlier restart group or
   * for the guest's target. Another host may start the guest afterwards, so no alarm is due yet.
   */
  private Decision unlessOthersWait(Decision refused) {
    return !downtime.isDown() && ONLY_HERE.contains(refused.reason())
        ? forEarlierGroup().or(this::forTarget).orElse(refused)
        : refused;
  }

  /** Passes over a guest that would take the memory which the placement has given to others. */
  private Optional<Decision> forReservedRoom() {
    return view.turn().takesReservedRoom() && !isSameHost() && isPlaced()
        ? Optional.of(waiting(LEFT_TO_OTHERS))
        : Optional.empty();
  }

  /** Leaves a guest to the host that the placement has chosen, but only for a while. */
  private Optional<Decision> forTarget() {
    long since = downtime.leftSince().orElse(host.nanos());
    Duration turn = host.renewalInterval().plus(TURN_MARGIN);
    return view.turn()
        .precedence()
        .filter(it -> !host.isOver(since, turn.multipliedBy(it.turns())))
        .filter(_ -> isPlaced() && (!view.isFromThisMachine(record) || view.turn().shunsOwnHost()))
        .map(it -> waiting(LEFT_TO_HOST, it.host()))
        .map(left -> left.during(left.downtime().orElseThrow().leftAt(host.nanos())));
  }

  /**
   * Whether the placement chooses the guest's host, which it does unless a cold move has named one.
   */
  private boolean isPlaced() {
    return targetOfDrain().isEmpty();
  }

  /** Starts a guest that nothing holds back, once its turn has come. */
  private Decision inTurn(Examination found, Action start) {
    Optional<Decision> held = forEarlierGroup();
    if (held.isPresent()) {
      return held.get();
    }
    Optional<String> earlier = view.turn().earlierGuest();
    if (earlier.isPresent()) {
      return notDue(EARLIER_GROUP, earlier.get());
    }
    if (view.progress().attempts().notBefore().filter(at -> host.nanos() - at < 0).isPresent()) {
      return again(found, waiting(QUEUED));
    }
    if (!view.turn().isOpen() || !host.mayStart()) {
      return waiting(QUEUED);
    }
    // The target's time begins only now, because it has to wait for the same earlier guests.
    return forTarget()
        .map(left -> again(found, left))
        .orElseGet(() -> starting().withAction(start));
  }

  // ---- the three kinds of decision ----

  private Decision starting() {
    return waiting(STARTING, host.settings().name());
  }

  /** The guest waits, and nothing is wrong. After a failed start it stays blocked until it runs. */
  private Decision waiting(GuestReason reason, Object... details) {
    Optional<String> failure = view.progress().attempts().failure();
    if (failure.isPresent()) {
      return blocked(START_FAILED, host.settings().name(), failure.get());
    }
    boolean wasBlocked =
        downtime.blockedSince().isPresent()
            && view.progress().last().filter(it -> it.reason() != OVERDUE).isPresent();
    if (wasBlocked) {
      return Decision.of(FAILING_OVER, reason, details)
          .during(downtime.unblocked().notDueAt(host.nanos()));
    }
    return host.isOver(downtime.dueSince(), OVERDUE_AFTER)
        ? blocked(OVERDUE)
        : Decision.of(FAILING_OVER, reason, details).during(downtime);
  }

  /** The guest waits for something that may take long, and that time does not make it overdue. */
  private Decision notDue(GuestReason reason, Object... details) {
    return view.progress().attempts().failure().isPresent()
        ? waiting(reason, details)
        : Decision.of(FAILING_OVER, reason, details)
            .during(downtime.unblocked().notDueAt(host.nanos()));
  }

  /** This host cannot start the guest. It counts as failed if no other host starts it soon. */
  private Decision blocked(GuestReason reason, Object... details) {
    Downtime next = downtime.blockedAt(host.nanos(), REPORT_DELAY);
    return Decision.of(next.isDown() ? FAILED : FAILING_OVER, reason, details).during(next);
  }

  private boolean isSameHost() {
    return host.settings().isHostOf(record, hosts().me());
  }

  private Liveness liveness() {
    return RecordedLeases.liveness(record, hosts());
  }

  private MembershipView hosts() {
    return cluster().hosts();
  }

  private ClusterSnapshot cluster() {
    return view.cluster().orElseThrow();
  }
}
