// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.control.ComparisonSchedule.Inputs;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.ports.LocalProcesses;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.RecordProblem;
import dev.leasehold.ha.ports.StoreLoss;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.ha.recorder.DefinitionRecorder;
import dev.leasehold.ha.recorder.GuestLedger;
import dev.leasehold.ha.recorder.RunRecorder;
import dev.leasehold.ha.recorder.SnapshotReturn;
import dev.leasehold.ha.recorder.StopRecorder;
import dev.leasehold.ha.rules.Action;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Decision;
import dev.leasehold.ha.rules.Downtime;
import dev.leasehold.ha.rules.Examination;
import dev.leasehold.ha.rules.GuestMachine;
import dev.leasehold.ha.rules.GuestReason;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.ha.rules.Stage;
import dev.leasehold.ha.rules.StartPurpose;
import dev.leasehold.ha.worker.LeftoverRemoval;
import dev.leasehold.ha.worker.ProcessGate;
import dev.leasehold.ha.worker.Restarter;
import dev.leasehold.ha.worker.StageWorkers;
import dev.leasehold.ha.worker.StartResult;
import dev.leasehold.ha.worker.Upkeep;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * The one driver of a guest on this host, whichever host that guest runs on. It collects a {@link
 * GuestView}, has {@link GuestMachine} decide, hands the blocking calls to workers, and takes their
 * results. The guest has at most one worker for its {@link Upkeep} and one for its orders, so a
 * guest whose disk hangs can still be destroyed, and holds up none of the other guests.
 *
 * <p>The state of a controller changes only under the scheduler's monitor, and nothing there waits
 * for shared storage. Any task may read the volatile fields.
 */
final class GuestController implements ProcessGate.Driver, StartCandidate {

  /** The most stages through which the guest's orders pass in one round. */
  private static final int MAX_STAGES = 20;

  /** The pause after an unexpected exception. */
  private static final Duration AFTER_BUG = Duration.ofSeconds(10);

  /** The pause after an action that has failed, or has found the guest claimed by another host. */
  private static final Duration RETRY_DELAY = Duration.ofSeconds(3);

  /** The longest pause between two starts of a guest whose disks are not there yet. */
  private static final Duration FOR_STORAGE = Duration.ofSeconds(20);

  private static final Duration MAX_PAUSE = Duration.ofMinutes(5);

  private final UUID uuid;
  private final Ports ports;
  private final ClusterReader cluster;

  private final Shared shared;

  private final GuestLedger ledger;
  private final RunRecorder runs;
  private final StopRecorder stops;
  private final DefinitionRecorder unrun;
  private final Upkeep upkeep;
  private final OrderDriver orders;
  private final Restarter restarter;
  private final ProcessGate gate;
  private final LeftoverRemoval leftover;
  private final ComparisonSchedule comparisons;

  private volatile Optional<Decided> decided = Optional.empty();
  private volatile Observed observed = new Observed(Optional.empty(), List.of());
  private volatile Action inProgress = Action.NONE;
  private volatile Optional<Arrival> arrival = Optional.empty();

  /** Whether something has changed since the last decision. */
  private volatile boolean isDirty = true;

  /** No action begins before this time, because the last one has failed. */
  private long pausedUntil;

  private Optional<Examination> examination = Optional.empty();
  private GuestView.Attempts attempts = GuestView.Attempts.NONE;
  private Optional<Integer> killed = Optional.empty();
  private Optional<Integer> autostartEnabledFor = Optional.empty();
  private String images = "";
  private Optional<Ranked> ranked = Optional.empty();
  private Optional<Superseded> superseded = Optional.empty();

  /**
   * This host's attempts to restart a run whose record another start has replaced. They count again
   * if that start fails and the record is put back. Otherwise two hosts whose starts fail would
   * reset each other's retry delays, and try every few seconds.
   */
  private record Superseded(GuestRecord lost, GuestView.Attempts attempts) {}

  /** The guest's process on this host, and the exclusive leases of that process. */
  private record Observed(Optional<GuestProcess> process, List<RecordedLease> leases) {}

  /** The last decision, and the record that the guest had then. */
  private record Decided(Decision decision, Optional<GuestRecord> record) {}

  /** A process that is the destination of a migration, and the host that the guest comes from. */
  private record Arrival(Guest guest, Optional<String> from) {}

  /** A decision, and the record to which it applies. */
  record Shown(GuestRecord record, Decision decision) {}

  /** The rank of a name. Ranking matches patterns, which is slow. */
  private record Ranked(String name, int rank) {}

  GuestController(UUID uuid, GuestNote note, Shared shared) {
    this.uuid = uuid;
    this.ports = shared.ports();
    this.cluster = shared.cluster();
    this.shared = shared;
    this.ledger = new GuestLedger(uuid, note, ports, this::markDirtyAndWake);
    this.runs = new RunRecorder(ports, ledger, cluster, shared.slots());
    this.stops = new StopRecorder(ports, ledger, cluster, runs, shared.slots());
    this.unrun = new DefinitionRecorder(ports, ledger, cluster);
    this.restarter = new Restarter(ports, ledger, cluster, this::isStopOrdered);
    this.leftover = new LeftoverRemoval(ports, ledger);
    this.gate = new ProcessGate(ports, this, restarter, leftover, ledger, runs, cluster);
    this.upkeep =
        new Upkeep(
            ports,
            ledger,
            new Upkeep.Recorders(runs, stops, unrun, new SnapshotReturn(ports, ledger, stops)),
            restarter,
            gate,
            leftover,
            shared.host());
    this.orders = new OrderDriver(uuid, shared, ledger, new StageWorkers(restarter, gate));
    // This runs under the lock of the scheduler's map, and so must wait for no other monitor.
    // The wish of a resumed order is handed to the ledger at once. Otherwise the first record that
    // a restarted daemon writes would lack the wish, as if it had been cancelled.
    orders.publishDeparture();
    this.pausedUntil = ports.nanos();
    this.comparisons = new ComparisonSchedule(pausedUntil);
  }

  // ---- what is known ----

  @Override
  public UUID uuid() {
    return uuid;
  }

  ProcessGate gate() {
    return gate;
  }

  @Override
  public Optional<Decision> decision() {
    return decided.map(Decided::decision);
  }

  @Override
  public Optional<StartPurpose> startPurpose() {
    boolean isRequested =
        orders
            .first()
            .filter(it -> it.is(Request.Kind.START) && it.stage() == Stage.STARTING)
            .isPresent();
    return isRequested ? Optional.of(StartPurpose.REQUEST) : inProgress.startPurpose();
  }

  @Override
  public boolean isStarting() {
    return startPurpose().isPresent();
  }

  @Override
  public boolean isStartRequested() {
    return orders.first().filter(it -> it.is(Request.Kind.START)).isPresent();
  }

  @Override
  public boolean isStopOrdered() {
    return shared.book().ordersOf(uuid).stream().anyMatch(it -> it.is(Request.Kind.STOP));
  }

  GuestNote note() {
    return ledger.note();
  }

  @Override
  public Optional<GuestRecord> record() {
    return ledger.record();
  }

  /** Returns the last decision with its record; empty if the guest had no record then. */
  Optional<Shown> shown() {
    return decided.flatMap(last -> last.record().map(it -> new Shown(it, last.decision())));
  }

  /** Returns the shared record, or else that of a run that an outage has stopped. */
  private Optional<GuestRecord> shownRecord() {
    return ledger.record().or(() -> note().outage().map(GuestNote.Outage::run));
  }

  @Override
  public String name() {
    return shownRecord()
        .map(it -> it.guest().name())
        .or(() -> note().autostart().map(GuestNote.Autostart::name))
        .or(() -> observed.process().map(it -> it.guest().name()))
        .or(unrun::definedName)
        .orElse(uuid.toString());
  }

  @Override
  public long memory() {
    return record().map(it -> it.guest().memory()).orElse(0L);
  }

  /** Returns the MiB that the guest takes on this host: it has a process, or is being started. */
  long committedMemory() {
    return process().map(GuestProcess::memory).orElseGet(() -> isStarting() ? memory() : 0);
  }

  @Override
  public long reservedMemory() {
    boolean comesBack =
        isStartPending()
            || record()
                .filter(
                    it -> ports.ranHere(it) && it.wantsFailover() && it.run().end() != End.MIGRATED)
                .isPresent();
    return comesBack && !hasProcess() && decision().filter(Decision::isDown).isEmpty()
        ? memory()
        : committedMemory();
  }

  @Override
  public boolean isStartPending() {
    GuestNote note = note();
    return note.autostart().isPresent() || note.outage().isPresent();
  }

  @Override
  public boolean lacksStorage() {
    return ports.definitions().lacksStorage(name());
  }

  @Override
  public boolean startsAtBoot() {
    Optional<Member> ranAs = record().filter(ports::ranHere).map(it -> it.run().member());
    return note().autostart().isPresent()
        || (ranAs.isPresent() && !ranAs.equals(ports.cluster().member()));
  }

  @Override
  public Optional<GuestProcess> process() {
    return observed.process();
  }

  boolean hasProcess() {
    return observed.process().isPresent();
  }

  /** Whether the guest had HA when this daemon last wrote its record; empty if it has not. */
  Optional<Boolean> wasWanted() {
    return runs.written().map(it -> it.guest().wantsRestart());
  }

  /** Whether the guest's process has ended here, and its record does not say so yet. */
  boolean hasUnrecordedEnd() {
    return runs.written()
        .filter(run ->
            record().filter(it -> it.isSameRun(run) && it.run().end() == End.NONE).isPresent())
        .filter(run -> !ports.processes().isAlive(uuid, run.run().pid()))
        .isPresent();
  }

  /** Returns what is wrong with the record of the guest's process. */
  Stream<RecordProblem> problems() {
    return observed.process().stream().flatMap(it -> runs.problemsOf(it.guest()));
  }

  /** Makes this controller decide again in the next round. */
  void markDirty() {
    isDirty = true;
  }

  private void markDirtyAndWake() {
    markDirty();
    shared.wake().run();
  }

  // ---- the scheduler's side: observations ----

  /** Takes the guest's record from a snapshot; see {@link GuestLedger#takeListed}. */
  void takeListed(Optional<GuestRecord> listed, ClusterSnapshot snapshot) {
    Optional<GuestRecord> before = ledger.record();
    boolean agrees = ledger.takeListed(listed, snapshot.readAt());
    if (!before.equals(ledger.record())) {
      markDirty();
    }
    if (agrees
        && listed.isEmpty()
        && !snapshot.keys().isEmpty()
        && note().ending().isPresent()
        && inProgress == Action.NONE
        && runs.written().isEmpty()) {
      ledger.change(it -> it.withEnding(Optional.empty())); // No record is left that needs it.
    }
  }

  /** Takes the name under which this host defines the guest; empty if it does not. */
  void takeDefinedName(Optional<String> name) {
    if (unrun.takeDefinedName(name)) {
      markDirty();
    }
  }

  /** Takes the guest's process on this host, and the exclusive leases of that process. */
  void observe(Optional<GuestProcess> now, List<RecordedLease> held) {
    Observed next = new Observed(now, held);
    if (next.equals(observed)) {
      return;
    }
    observed = next;
    markDirty();
    Optional<GuestProcess> complete = now.filter(it -> !it.isStarting() && !it.isArriving());
    if (complete.isPresent()) {
      ports.definitions().noteStart(uuid);
      ledger.change(it -> it.started(complete.get().id()));
      int pid = complete.get().guest().pid();
      if (!inProgress.isStart()
          && note()
              .outage()
              .filter(it -> it.run().run().id().matches(complete.get().id()))
              .isEmpty()) {
        ledger.change(GuestNote::running);
      }
      arrival.filter(it -> it.guest().pid() == pid).ifPresent(this::reportArrival);
      arrival = Optional.empty();
    }
  }

  private void reportArrival(Arrival arrived) {
    String name = arrived.guest().name();
    String from = arrived.from().map(it -> "from host " + it + " ").orElse("");
    String message = "guest %s has migrated %sto host %s".formatted(name, from, ports.hostName());
    GuestEvent event =
        GuestEvent.of(GuestEvent.Kind.MOVED, uuid, name, message).with("how", "live");
    ports.daemon().report(arrived.from().map(it -> event.with("from", it)).orElse(event));
  }

  /**
   * Notes on this host's disk that a process has exited. The cause is noted too if this daemon
   * knows it, and otherwise stays open until libvirt has answered.
   */
  void noteExit(LocalProcesses.Exit exit, List<StoreLoss> losses) {
    Guest guest = exit.last().guest();
    runs.forgetProcess(guest.pid());
    images = "";
    boolean hasNoRecord =
        record().isEmpty() && cluster.snapshot().filter(it -> !it.keys().isEmpty()).isPresent();
    if (hasNoRecord || note().isCopy(guest.pid())) {
      ledger.change(it -> it.withCopy(Optional.empty()));
      return;
    }
    GuestNote.Cause cause =
        note()
            .endingOf(exit.last().id())
            .filter(it -> it.at().isEmpty() && it.cause() != GuestNote.Cause.OPEN)
            .map(GuestNote.Ending::cause)
            .orElseGet(() -> causeOf(exit.last(), losses));
    Optional<List<String>> disks = Optional.of(exit.last().disks());
    GuestNote.Ending ending =
        new GuestNote.Ending(guest.name(), exit.last().id(), cause, disks, Optional.of(exit.at()));
    ledger.change(it -> it.withEnding(Optional.of(ending)));
  }

  private GuestNote.Cause causeOf(GuestProcess exited, List<StoreLoss> losses) {
    int pid = exited.guest().pid();
    // If the guest has ended after a loss was over, its end has another cause.
    boolean isStoppedByLoss =
        losses.stream().anyMatch(it -> !it.isOver() && it.pids().contains(pid));
    if (!isStoppedByLoss && !killed.equals(Optional.of(pid))) {
      return ports.processes().isHostShuttingDown()
          ? GuestNote.Cause.HOST_SHUTDOWN
          : GuestNote.Cause.OPEN;
    }
    if (exited.isSuspended()) {
      return GuestNote.Cause.ON_PURPOSE; // The other hosts may not have learned of the suspension.
    }
    return GuestNote.Cause.LEASES_LOST;
  }

  /**
   * Remembers the guest's images while its leases are at risk, because QEMU still has them open.
   */
  void rememberImages() {
    observed.process().ifPresent(it -> images = it.images(images));
  }

  /**
   * Notes that the guest's process is stopped, because an outage of its store has lasted too long.
   */
  void noteStopByOutage(Map<Integer, List<RecordedLease>> heldByPid, Member member) {
    Optional<GuestProcess> stopped =
        observed
            .process()
            .filter(it -> !it.isSuspended() && !it.isStarting())
            .filter(it -> heldByPid.containsKey(it.guest().pid()));
    if (stopped.isEmpty()
        || isStopOrdered()
        || runs.written(stopped.get().guest().pid())
            .filter(GuestRecord::wantsFailover)
            .isPresent()) {
      return;
    }
    Guest guest = stopped.get().guest();
    Instant now = ports.now();
    GuestRecord run =
        GuestRecord.of(
            Traits.of(uuid, guest.name(), 0, stopped.get().disks()),
            new Run(
                ports.machine(),
                ports.hostName(),
                member,
                false,
                0,
                stopped.get().id(),
                now,
                now,
                false,
                End.STORE_LOST,
                Optional.empty(),
                false),
            stopped.get().neededForRestart(heldByPid.getOrDefault(guest.pid(), List.of())));
    GuestNote.Outage outage = new GuestNote.Outage(run, stopped.get().images(images));
    ledger.change(it -> it.withOutage(Optional.of(outage)));
  }

  // ---- the scheduler's side: one round ----

  @Override
  public int rank() {
    String name = name();
    if (ranked.filter(it -> it.name().equals(name)).isEmpty()) {
      ranked = Optional.of(new Ranked(name, ports.settings().restarts().rank(name)));
    }
    return ranked.orElseThrow().rank();
  }

  /** Whether the guest must be decided in this round. An idle guest costs only this call. */
  boolean isDue(long now) {
    return isDirty || comparisons.isDue(now);
  }

  /** Whether nothing is known of the guest any more, so that its controller can go. */
  boolean isObsolete() {
    return !isDirty
        && inProgress == Action.NONE
        && observed.process().isEmpty()
        && record().isEmpty()
        && orders.first().isEmpty()
        && !unrun.isDefined()
        && note().equals(GuestNote.NONE);
  }

  /**
   * Decides the guest's next state, and begins the action.
   *
   * @param definitions see {@link LocalDefinitions#version}
   */
  void step(
      GuestView.Host here, Optional<ClusterSnapshot> snapshot, long definitions, StartQueue queue) {
    isDirty = false;
    askWhyEnded();
    boolean wasStarting = isStarting();
    if (!wasStarting) {
      restarter.expireRestart();
    }
    if (observed.process().isEmpty()) {
      runs.heldFirmware().releaseUnlessNeeded(uuid, record());
      ports.definitions().firmwareNotes().noteEndOfUse(uuid);
    }
    Optional<Inputs> inputs;
    GuestView view;
    Decision next;
    int stages = 0;
    do {
      orders.publishDeparture();
      inputs = inputsOfRecord(snapshot, definitions);
      GuestView.Comparison comparison =
          inputs
              .map(it -> comparisons.urgency(it, here.nanos()))
              .orElse(GuestView.Comparison.NOT_DUE);
      view = view(here, snapshot, comparison, queue.turnOf(this, snapshot));
      next = GuestMachine.decide(view);
      // A daemon that is about to exit leaves the orders to the next daemon.
    } while (next.step().isPresent()
        && !here.isRetired()
        && orders.apply(next.step().get(), view)
        && ++stages < MAX_STAGES);
    enter(view, next);
    boolean begins =
        next.action() != Action.NONE
            && inProgress == Action.NONE
            && stages < MAX_STAGES
            && here.nanos() - pausedUntil >= 0;
    if (next.action() == Action.KILL) {
      // The kill must not wait for an action that hangs.
      kill(observed.process().orElseThrow().guest());
    } else if (begins) {
      begin(view, next, inputs);
    }
    if (!hasRecordToKeep()) {
      comparisons.dueAt(here.nanos() + Duration.ofDays(1).toNanos());
    }
    queue.decided(this, view, next, begins || (isStarting() && !wasStarting));
    if (isTimeDependent(next, snapshot) || (next.action() != Action.NONE && !begins)) {
      markDirty();
    }
  }

  /** Whether the next decision may differ only because time passes. */
  private boolean isTimeDependent(Decision next, Optional<ClusterSnapshot> snapshot) {
    GuestNote note = note();
    Optional<GuestRecord> unstopped = record().filter(it -> it.run().end() != End.ON_PURPOSE);
    return next.downtime().isPresent()
        || next.step().isPresent()
        || next.reason() == GuestReason.RUNS_UNRECORDED
        || next.reason() == GuestReason.MIGRATION_UNRECORDED
        || isStartPending()
        || leftover.pending(unrun.isDefined()) != GuestView.Leftover.NONE
        || examination.filter(it -> it.hasFailed() && it.record().equals(record())).isPresent()
        || note.restart().isPresent()
        || note.ending().filter(it -> it.cause() == GuestNote.Cause.OPEN).isPresent()
        || snapshot.flatMap(it -> unstopped.flatMap(it::overdueOwner)).isPresent();
  }

  private void askWhyEnded() {
    Optional<GuestNote.Ending> open =
        note().ending().filter(it -> it.cause() == GuestNote.Cause.OPEN);
    Optional<GuestWatch.Ending> answer =
        open.flatMap(it -> ports.processes().endingOf(new Guest(uuid, it.name(), it.run().pid())));
    if (answer.isEmpty()) {
      return;
    }
    boolean isRescue = note().isRescue(open.orElseThrow().run());
    GuestNote.Cause cause =
        switch (answer.get()) {
          case INTENDED -> GuestNote.Cause.ON_PURPOSE;
          case DESTROYED -> GuestNote.Cause.DESTROYED;
          case START_FAILED -> isRescue ? GuestNote.Cause.CRASHED : GuestNote.Cause.START_FAILED;
          case MIGRATED -> GuestNote.Cause.MIGRATED;
          case CRASHED -> GuestNote.Cause.CRASHED;
          case UNKNOWN -> GuestNote.Cause.UNKNOWN;
        };
    Optional<GuestNote.Ending> known = open.map(it -> it.because(cause));
    ledger.change(it -> it.ending().equals(open) ? it.withEnding(known) : it);
  }

  private boolean hasRecordToKeep() {
    return observed.process().isPresent()
        || record().filter(stops::isConcernedWith).isPresent()
        || unrun.isConcernedWith(record());
  }

  /** Returns the inputs of the guest's record; empty if this host has no record to keep. */
  private Optional<Inputs> inputsOfRecord(Optional<ClusterSnapshot> snapshot, long definitions) {
    if (!hasRecordToKeep()) {
      return Optional.empty();
    }
    Observed now = observed;
    ComparisonSchedule.LocalState local =
        now.process().isPresent()
            ? new ComparisonSchedule.WithProcess(
                now.process().get(),
                now.leases(),
                ports.daemon().hasWatchdog(),
                runs.haltOf(now.process().get().guest()),
                ledger.departure())
            : new ComparisonSchedule.WithoutProcess(
                note().ending(), snapshot.map(ClusterSnapshot::hosts), ledger.departure());
    return Optional.of(new Inputs(local, record(), definitions, cluster.settingsOf(uuid)));
  }

  private GuestView view(
      GuestView.Host here,
      Optional<ClusterSnapshot> snapshot,
      GuestView.Comparison comparison,
      GuestView.Turn turn) {
    Optional<GuestView.LocalProcess> running =
        observed
            .process()
            .map(it ->
                new GuestView.LocalProcess(
                    it.id(),
                    it.guest().name(),
                    it.isStarting(),
                    it.isRunning(),
                    it.isSuspended(),
                    it.isPaused(),
                    it.migrates(),
                    runs.haltOf(it.guest()),
                    observed.leases().size(),
                    runs.written(it.guest().pid())));
    boolean hasEnabledAutostart = running.map(it -> it.id().pid()).equals(autostartEnabledFor);
    GuestView.Leftover due =
        leftover.isDue() ? leftover.pending(unrun.isDefined()) : GuestView.Leftover.NONE;
    GuestView.Progress progress =
        new GuestView.Progress(
            decision(), inProgress, comparison, hasEnabledAutostart, due, attempts);
    return new GuestView(
        here,
        snapshot,
        record(),
        running,
        note(),
        examination,
        progress,
        turn,
        orders.view(name()));
  }

  /**
   * Stores a new decision, logs a change of state, and reports a guest that is down or no longer
   * is.
   */
  private void enter(GuestView view, Decision next) {
    Optional<Decision> last = decision();
    Optional<GuestRecord> listed = decided.flatMap(Decided::record);
    Optional<GuestRecord> record =
        view.record().or(() -> view.note().outage().map(GuestNote.Outage::run));
    decided = Optional.of(new Decided(next, record));
    if (last.filter(it -> it.state() != next.state()).isPresent() && listed.isPresent()) {
      String message = next.message(ports.daemon()::shown);
      String name = record.orElse(listed.get()).guest().name();
      String change = last.get().state().displayName() + " -> " + next.state().displayName();
      ports.info("guest %s: %s%s".formatted(name, change, message.isEmpty() ? "" : ": " + message));
    }
    Optional<GuestRecord> lost = next.downtime().flatMap(Downtime::lost);
    Optional<GuestRecord> wasLost = last.flatMap(Decision::downtime).flatMap(Downtime::lost);
    if (wasLost.isPresent() && lost.filter(wasLost.get()::isSameRun).isEmpty()) {
      superseded =
          record
              .filter(it -> !it.isSameRun(wasLost.get()) && attempts.failures() > 0)
              .map(_ -> new Superseded(wasLost.get(), attempts));
      attempts = GuestView.Attempts.NONE;
    } else if (superseded.flatMap(it -> lost.filter(it.lost()::isSameRun)).isPresent()) {
      attempts = superseded.orElseThrow().attempts();
      superseded = Optional.empty();
    }
    boolean wasDown =
        last.filter(Decision::isDown).isPresent()
            && wasLost.flatMap(it -> lost.filter(it::isSameRun)).isPresent();
    if (next.isDown() && !wasDown) {
      ports.daemon().reportDown(lost.orElseThrow(), next.message(ports.daemon()::shown));
    }
  }

  private void kill(Guest guest) {
    if (!killed.equals(Optional.of(guest.pid()))) {
      killed = Optional.of(guest.pid());
      ports.warn("guest " + guest.name() + " is killed: it has no leases, and must be restarted");
      ports.processes().kill(guest);
    }
  }

  private void begin(GuestView view, Decision next, Optional<Inputs> inputs) {
    Action action = next.action();
    Optional<GuestProcess> running = observed.process();
    boolean isComparison = action == Action.RECORD_RUN || action == Action.RECORD_STOP;
    if (isComparison) {
      inputs.ifPresent(it -> comparisons.begin(it, view.host().nanos()));
    }
    if (action == Action.ENABLE_AUTOSTART) {
      autostartEnabledFor = running.map(it -> it.guest().pid());
    }
    boolean isRoutine =
        isComparison && view.progress().comparison() == GuestView.Comparison.ROUTINE;
    inProgress = action;
    List<RecordedLease> leases = observed.leases();
    ports
        .actions()
        .execute(() -> {
          Upkeep.Result result = upkeep.run(view, next, running, leases);
          boolean isNews = !isRoutine || !(result instanceof Upkeep.Done);
          shared.inNextRound().accept(() -> take(result, view, isNews));
          // A routine comparison that has changed nothing need not wake the scheduler.
          if (isNews || isDirty) {
            shared.wake().run();
          }
        });
  }

  /** Applies the result of an upkeep worker. The view is the one for which it was started. */
  private void take(Upkeep.Result result, GuestView view, boolean isNews) {
    boolean wasRestart = inProgress == Action.RESTART || inProgress == Action.START_AFTER_OUTAGE;
    inProgress = Action.NONE;
    isDirty |= isNews;
    switch (result) {
      case Upkeep.Done _ -> {}
      case Upkeep.Unfinished _ -> comparisons.dueAt(ports.nanos() + RETRY_DELAY.toNanos());
      case Upkeep.Examined examined -> examination = Optional.of(examined.found());
      case Upkeep.Attempted attempted -> {
        examination = attempted.found().or(() -> examination);
        noteAttempt(view.progress().attempts(), attempted.start());
      }
      case Upkeep.Failed failed -> {
        pauseAfterFailure(failed.cause());
        if (wasRestart) {
          noteAttempt(
              view.progress().attempts(), new StartResult.Failed(Reason.of(failed.cause())));
        }
      }
    }
  }

  /** Sets the time of the next attempt to start a lost guest. */
  private void noteAttempt(GuestView.Attempts before, StartResult start) {
    Optional<String> failure =
        start instanceof StartResult.Failed failed ? Optional.of(failed.error()) : Optional.empty();
    int failures = before.failures() + (failure.isPresent() ? 1 : 0);
    long pause =
        Math.min(
            RETRY_DELAY.toNanos() << Math.min(failures, Byte.SIZE),
            (lacksStorage() ? FOR_STORAGE : MAX_PAUSE).toNanos());
    attempts =
        new GuestView.Attempts(
            failures, failure.or(before::failure), Optional.of(ports.nanos() + pause));
  }

  /** Pauses after a failed decision or action. A fault of the storage is reported elsewhere. */
  void pauseAfterFailure(Exception e) {
    boolean isBug = !(e instanceof IOException);
    pausedUntil = ports.nanos() + (isBug ? AFTER_BUG : RETRY_DELAY).toNanos();
    comparisons.dueAt(pausedUntil);
    if (e instanceof RuntimeException bug) {
      ports.reportBug("the controller of guest " + name(), bug);
    } else {
      ports.debug(
          "the controller of guest %s has failed, and tries again: %s"
              .formatted(name(), Reason.of(e)));
    }
  }

  // ---- the gate's side ----

  @Override
  public long room() {
    return shared.roomFor().applyAsLong(uuid);
  }

  @Override
  public void catchUpBefore(Guest next) {
    if (observed.process().filter(it -> it.guest().pid() != next.pid()).isPresent()) {
      shared.observe().run();
    }
  }

  @Override
  public void expectArrival(Guest guest) {
    arrival =
        Optional.of(
            new Arrival(guest, record().filter(GuestRecord::isListed).map(it -> it.run().host())));
  }
}
