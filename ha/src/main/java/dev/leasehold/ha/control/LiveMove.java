// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import static dev.leasehold.ha.control.Operation.POLL;
import static dev.leasehold.ha.control.Operation.RECORDED;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.placement.Mobility;
import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.Requests;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;

/** Migrates a running guest to one host. */
final class LiveMove extends MoveAttempt {
  /** How long libvirt has to begin a migration, and to clean up after one. */
  private static final Duration LIBVIRT_STEP = Duration.ofMinutes(1);

  /** How long the destination has to prepare for the guest, and to record its arrival. */
  private static final Duration DESTINATION_STEP = Duration.ofMinutes(1);

  /**
   * The phases, in their order. The next daemon plans anew unless {@link #MIGRATING} was reached.
   */
  private enum Phase {
    /**
     * The destination prepares for the guest, and the list of snapshots is parked in the record.
     */
    PREPARING,
    /** The list of snapshots is removed from libvirt, so this move must now run to its end. */
    FORGETTING_SNAPSHOTS,
    /** The guest's images are checked, and its definitions for the destination are made. */
    CHECKING,
    /** An earlier phase has failed, or the job was cancelled before the migration. */
    GIVING_UP,
    /** libvirt migrates the guest. */
    MIGRATING,
    /** libvirt cleans up, after which the guest either runs here as before, or has left. */
    SETTLING,
    /** The guest has left, and the destination has yet to record it. */
    ARRIVING,
    /** The autostart setting and the checkpoints follow the guest, and its definition here goes. */
    CLEANING_UP,
    ENDED
  }

  private volatile Phase phase = Phase.PREPARING;

  /** How many exclusive leases the guest had before the migration. */
  private final int leasesBefore;

  // The following fields are not saved, and so are empty in an attempt that is resumed.
  private Optional<GuestRecord> record = Optional.empty();
  private Optional<String> overcommitment = Optional.empty();
  private Optional<GuestArchive> parked = Optional.empty();
  private Optional<GuestMoves.PreparedMigration> prepared = Optional.empty();
  private Optional<MoveCause> failure = Optional.empty();
  private boolean isFailureTemporary;

  /**
   * @param own the record of the process that is to migrate, if that process has one
   */
  LiveMove(Move move, MovePlan.Migrate plan, GuestProcess process, Optional<GuestRecord> own) {
    super(
        move,
        plan.host(),
        process,
        own.filter(_ -> offerOf(move, plan.host()).isPresent()),
        // A guest without a record could not be defined here again, so its standby definition
        // stays.
        definitionOf(move)
            .filter(_ -> own.isPresent() || !move.moves().isDefinedOn(move.uuid, plan.host())));
    this.record = own;
    this.leasesBefore = move.ports.leasesOf(process.guest().pid()).size();
    this.overcommitment = plan.warning();
  }

  /** Parses the result of {@link #fields}. */
  LiveMove(Move move, Fields saved) throws DamagedRecordException {
    super(move, saved);
    this.phase = saved.get("phase", Phase::valueOf);
    this.leasesBefore = saved.find("leases", Integer::parseInt).orElse(0);
  }

  @Override
  Fields fields() {
    return super.fields().put("phase", phase).put("leases", leasesBefore);
  }

  @Override
  boolean hasBegun() {
    return phase.compareTo(Phase.MIGRATING) >= 0;
  }

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    for (Phase next = advance(); next != Phase.ENDED; next = advance()) {
      phase = next;
      boolean mustFinish = hasBegun() || next == Phase.FORGETTING_SNAPSHOTS;
      job.enter(move, mustFinish ? Operation.Phase.MOVING : Operation.Phase.PREPARING);
    }
    return outcome;
  }

  /** Does the work of the present phase, and returns the next phase. */
  private Phase advance() throws IOException {
    try {
      return switch (phase) {
        case PREPARING -> prepare();
        case FORGETTING_SNAPSHOTS -> forgetSnapshots();
        case CHECKING -> check();
        case MIGRATING -> migrate();
        case GIVING_UP, SETTLING -> settle();
        case ARRIVING -> awaitArrival();
        case CLEANING_UP -> cleanUp();
        case ENDED -> Phase.ENDED;
      };
    } catch (Operation.Abandoned e) {
      throw e;
    } catch (IOException e) {
      failure = failure.or(() -> Optional.of(failed(e)));
      isFailureTemporary = move.moves().isTemporary(e);
      return switch (phase) {
        case PREPARING, FORGETTING_SNAPSHOTS, CHECKING -> Phase.GIVING_UP;
        case MIGRATING -> Phase.SETTLING;
        case GIVING_UP, SETTLING, ARRIVING, CLEANING_UP, ENDED -> throw e;
      };
    }
  }

  private MoveCause failed(IOException error) {
    return MoveCause.Code.MIGRATION_FAILED.of(host, Starter.messageOf(error));
  }

  private Phase end(RequestOutcome result) {
    outcome = Optional.of(result);
    return Phase.ENDED;
  }

  private Phase prepare() throws IOException {
    move.planner.warnOfNoReturn(move.guest, host);
    move.proceed("preparing the migration of " + name);
    prepareDestination();
    if (record.isEmpty() || !hasSnapshots()) {
      return Phase.CHECKING;
    }
    // libvirt migrates no guest whose snapshots it knows, so the record carries their list.
    if (offerOf(move, host).isEmpty()) {
      throw new IOException("host " + host + " has gone offline");
    }
    String parking = newId().toString();
    move.controller()
        .ledger()
        .beginDeparture(move, new Departure(move.run, Optional.empty(), Optional.of(parking)));
    if (!move.await(
        "the record of the snapshots of " + name,
        RECORDED,
        () -> parkedAs(parking::equals).isPresent())) {
      throw new IOException("its snapshots cannot be recorded; see \"leasehold status\"");
    }
    parked = parkedAs(parking::equals);
    return Phase.FORGETTING_SNAPSHOTS;
  }

  /**
   * Has the destination activate the guest's logical volumes and put its namesake aside. If that
   * daemon does not answer, the migration is tried all the same, and libvirt decides.
   */
  private void prepareDestination() throws IOException {
    // The destination's libvirt is always asked first, because a migration would hang with it.
    boolean isNeeded =
        move.moves().hasNamesakeOn(move.guest, host)
            || record.stream()
                .flatMap(it -> it.guest().identities().stream())
                .anyMatch(DiskIdentity::isLogicalVolume);
    Optional<GuestStore.Offer> target = offerOf(move, host);
    if (!isNeeded || record.isEmpty() || target.isEmpty()) {
      return;
    }
    Requests requests = move.ports.requesting().requests();
    Request.Addressee daemon = Request.Addressee.of(target.get());
    Request request =
        new Request(newId(), daemon, Request.Kind.PREPARE, uuid, Optional.empty(), Set.of());
    requests.submit(request);
    boolean _ =
        move.await(
            host + " to prepare for " + name,
            DESTINATION_STEP,
            () ->
                job.isCancelled() || requests.replyTo(request).filter(Reply::isFinal).isPresent());
    Optional<RequestOutcome> refusal = requests.replyTo(request).flatMap(Reply::failure);
    if (refusal.isPresent()) {
      // A request that has expired or hangs says nothing about the guest, and causes no cold move.
      throw refusal.get().code() == Code.FAULT
          ? LibvirtException.refused(refusal.get().details().getLast())
          : LibvirtException.unanswered(refusal.get().message());
    }
  }

  /** Returns an id that no other attempt of any move has. */
  private UUID newId() {
    String unique = job.request().id() + " " + uuid + " " + move.ports.nanos();
    return UUID.nameUUIDFromBytes(unique.getBytes(StandardCharsets.UTF_8));
  }

  private boolean hasSnapshots() throws IOException {
    return parkedAs(_ -> true).isPresent()
        || move.moves()
            .mobility(move.guest)
            .filter(it -> it.has(Mobility.Limit.SNAPSHOTS))
            .isPresent();
  }

  /** Returns the guest's archive, if its list of snapshots is parked under a matching id. */
  private Optional<GuestArchive> parkedAs(Predicate<String> id) throws IOException {
    GuestArchive archive = move.controller().ledger().archive();
    return archive.parking().filter(id).map(_ -> archive);
  }

  private Phase forgetSnapshots() throws IOException {
    GuestArchive archive = parked.orElseThrow(() -> new IOException("its record has just changed"));
    move.moves().forgetSnapshots(move.guest, archive);
    return Phase.CHECKING;
  }

  private Phase check() throws IOException {
    prepared = Optional.of(move.moves().prepareMigration(move.guest, record, host));
    return job.isCancelled() ? Phase.GIVING_UP : Phase.MIGRATING;
  }

  /**
   * Begins the migration unless the previous daemon has, and waits for its end. A migration is
   * aborted if the job is cancelled, the destination is drained, or it makes no progress.
   */
  private Phase migrate() throws IOException {
    Optional<Libvirt.Migration> migration =
        prepared.isPresent() ? Optional.of(prepared.get().begin()) : Optional.empty();
    if (migration.isEmpty()) {
      move.ports.tasks().sleep(SETTLED); // That daemon may have ended before libvirt had begun.
    }
    Convergence convergence = new Convergence(move.memory);
    long since = move.ports.nanos();
    boolean wasSeen = migration.isEmpty();
    int highest = -1;
    while (true) {
      int percent = migration.map(Libvirt.Migration::percent).orElse(0);
      String progress = convergence.note(percent, move.ports.nanos());
      move.proceed("migrating %s to %s: %s".formatted(name, host, progress));
      if (percent > highest) {
        highest = percent;
        move.noteProgress();
      }
      Optional<GuestProcess> process = move.process();
      boolean migrates = process.filter(GuestProcess::migrates).isPresent();
      wasSeen |= migrates || process.isEmpty();
      boolean isCalledOff = job.isCancelled() || isDestinationDrained();
      if (!wasSeen && (isCalledOff || move.isOver(since, LIBVIRT_STEP))) {
        migration.orElseThrow().cutOff();
        throw LibvirtException.unanswered("libvirt has not begun the migration in time");
      }
      // Without the percentage, nothing tells a slow migration from one that does not converge.
      boolean isGivenUp = migration.isPresent() && convergence.isGivenUp();
      if (migrates && (isCalledOff || isGivenUp)) {
        abort();
      }
      try {
        if (migration.isPresent() ? migration.get().isDone() : !migrates) {
          return Phase.SETTLING;
        }
      } catch (LibvirtException e) {
        if (!isGivenUp) {
          throw e;
        }
        failure = Optional.of(convergence.failure(host));
        isFailureTemporary = true; // A connection that loses its packets looks the same.
        return Phase.SETTLING;
      }
      if (migration.isEmpty()) {
        move.ports.tasks().sleep(POLL);
      }
    }
  }

  private void abort() {
    try {
      move.moves().abortMigration(uuid);
    } catch (IOException e) {
      // libvirt refuses this once the guest switches over, and the migration then completes.
    }
  }

  /**
   * Whether the destination has begun a drain of its own. Each drain first marks its host as
   * drained and then lists its guests. So either that list has the guest that is on its way there,
   * or this method sees the mark.
   */
  private boolean isDestinationDrained() {
    Optional<ClusterSnapshot> cluster = job.desk().cluster().last();
    return offerOf(move, host)
        .flatMap(offer -> cluster.map(it -> it.facts().policyOf(offer.machine()).drained()))
        .orElse(false);
  }

  /**
   * Judges the migration by where the guest is, because libvirt's call also fails if its connection
   * is lost after the switch-over.
   */
  private Phase settle() throws IOException {
    boolean _ =
        move.await(
            "libvirt to end the migration of " + name,
            LIBVIRT_STEP,
            () -> move.process().filter(GuestProcess::migrates).isEmpty());
    // The snapshots stay parked meanwhile, because libvirt ends no stale copy that has any.
    boolean _ =
        !hasBegun()
            || move.await(
                "the leases to show where " + name + " runs", DESTINATION_STEP, this::isDecided);
    move.release();
    Optional<GuestProcess> process = move.process();
    if (process.isEmpty()) {
      return hasBegun() ? Phase.ARRIVING : end(Code.ENDED_IN_MOVE.of(name, move.here()));
    }
    if (hasBegun() && !process.get().isRunning() && isRecordedOnDestination()) {
      return Phase.ARRIVING;
    }
    awaitSnapshots();
    Optional<MoveCause> cause =
        isDestinationDrained() ? Optional.of(MoveCause.Code.TARGET_DRAINED.of(host)) : failure;
    cause.ifPresent(it -> move.noteFailure(host, it, isFailureTemporary));
    // After a further migration, the guest would stay paused as if a person had suspended it.
    if (process.get().migrates()
        || (process.get().isPaused() && (!wasPaused || lacksLeases(process.get())))) {
      MoveCause cutOff = MoveCause.Code.MIGRATION_CUT_OFF.of(host);
      return end(Code.LEFT_PAUSED.of(name).because(cause.orElse(cutOff)));
    }
    return Phase.ENDED;
  }

  /**
   * Whether it is clear which host has the guest. libvirt leaves the source paused if it has missed
   * the destination's answer. The daemon then ends that process or resumes it, as soon as the
   * leases prove which is right. The leases prove nothing while the guest stays suspended.
   */
  private boolean isDecided() throws IOException {
    Optional<GuestProcess> process = move.process();
    if (process.isEmpty() || process.get().isRunning()) {
      return true;
    }
    return wasPaused && (!lacksLeases(process.get()) || isRecordedOnDestination());
  }

  private boolean lacksLeases(GuestProcess process) {
    return move.ports.leasesOf(process.guest().pid()).size() < leasesBefore;
  }

  private boolean isRecordedOnDestination() throws IOException {
    return isRecorded
        && move.readRecord().filter(it -> it.run().host().equalsIgnoreCase(host)).isPresent();
  }

  private Phase awaitArrival() throws IOException {
    boolean _ =
        !isRecorded
            || move.await(
                host + " to record " + name,
                DESTINATION_STEP,
                () ->
                    move.readRecord().filter(it -> !move.isOfRun(it) || hasEnded(it)).isPresent());
    Optional<GuestRecord> next = move.readRecord().filter(_ -> isRecorded);
    if (next.filter(this::showsDeath).isPresent()) {
      return end(died());
    }
    if (next.filter(it -> move.isOfRun(it) ? hasEnded(it) : !it.run().host().equalsIgnoreCase(host))
        .isPresent()) {
      return end(Code.ENDED_IN_MOVE.of(name, move.here()));
    }
    Optional<Boolean> hasProcess = stateOn(host).map(DomainState::hasProcess);
    boolean isRecordedThere = next.filter(it -> !move.isOfRun(it)).isPresent();
    boolean wasStopped = next.filter(it -> it.run().end() == End.ON_PURPOSE).isPresent();
    if (hasProcess.equals(Optional.of(false)) && isRecordedThere && !wasStopped) {
      return end(died());
    }
    if (isRecorded ? !isRecordedThere : !hasProcess.orElse(false)) {
      isLost = true; // Whatever has happened there must not happen to the next guest.
      return end(Code.ARRIVAL_UNCONFIRMED.of(name, host));
    }
    hasArrived = true;
    return Phase.CLEANING_UP;
  }

  private static boolean hasEnded(GuestRecord record) {
    return record.run().end() == End.CRASHED || record.run().end() == End.ON_PURPOSE;
  }

  private Phase cleanUp() throws IOException {
    Optional<Definition.Local> defined = definitionOf(move);
    if (defined.isPresent()) {
      Optional<String> obstacle = sendSettings(defined.get());
      if (obstacle.isPresent()) {
        keepDefinition(obstacle.get());
      } else if (move.process().isPresent()) {
        keepDefinition("an old copy is paused there, which this ends: " + OldCopy.command(name));
      } else {
        removeDefinition();
      }
    }
    awaitSnapshots();
    if (isDestinationDrained()) {
      job.add(Code.TARGET_DRAINED.of(name, host));
    }
    if (job.request().kind() == Request.Kind.DRAIN && move.readRecord().isEmpty()) {
      job.add(Code.NO_HOME.of(name, host, ShellWord.of(name), ShellWord.of(move.here())));
    }
    overcommitment.ifPresent(it -> job.add(Code.OVERCOMMITS.of(name, it)));
    return end(Code.MIGRATED.of(name, host));
  }

  /**
   * Gives the destination the autostart setting and the checkpoints, and returns what has failed.
   */
  private Optional<String> sendSettings(Definition.Local defined) {
    try {
      // libvirt refuses this for a transient guest. So if it succeeds, the guest is defined there.
      move.moves().setAutostartOn(uuid, host, defined.hasAutostart());
      return move.moves().listCheckpointsOn(uuid, host, move.moves().checkpoints(move.guest));
    } catch (IOException e) {
      return Optional.of(
          "its autostart setting or its checkpoints have not moved: " + Starter.messageOf(e));
    }
  }

  /** Waits until the guest's host has given a parked list of snapshots back to its libvirt. */
  private void awaitSnapshots() throws IOException {
    if (isRecorded
        && !move.await("the snapshots of " + name, RECORDED, () -> parkedAs(_ -> true).isEmpty())) {
      job.add(Code.SNAPSHOTS_PARKED.of(name));
    }
  }
}
