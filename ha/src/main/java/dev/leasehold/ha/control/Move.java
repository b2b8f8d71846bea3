// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.placement.MovePlan;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.MoveCause;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * Moves one process of a guest to another host. The move waits for its turn, and is planned only
 * then, because a block job may begin, and other hosts may be drained, fill up or die meanwhile. A
 * {@link LiveMove} or a {@link ColdMove} carries the plan out. If a migration fails and the guest
 * still runs here, the move is planned again.
 *
 * <p>Safety does not depend on these classes: the leases follow the guest as in any migration or
 * start.
 */
final class Move extends Operation {
  /** A migration may fail only after minutes, so a guest is offered to at most this many hosts. */
  private static final int MAX_HOSTS = 2;

  /** A move that makes no progress for this long lets the next move begin. */
  private static final Duration STALLED = Duration.ofMinutes(1);

  /** A migration gets longer, because its percentage stands still while QEMU copies dirty pages. */
  private static final Duration MIGRATION_STALLED = Duration.ofMinutes(3);

  final Guest guest;
  final RunId run;
  final long memory;
  final MovePlanner planner = new MovePlanner(this);

  /** The attempt that is under way, or that has ended this move. */
  private volatile Optional<MoveAttempt> attempt = Optional.empty();

  private volatile Optional<Long> progressedAt = Optional.empty();
  private volatile boolean wantsTurn = true;

  // Only this operation's task uses the following fields, which describe the failed migrations.
  private final Set<String> failedHosts = new HashSet<>();
  private Optional<MoveCause> failures = Optional.empty();
  private boolean mayMigrateLater;

  Move(Job job, Guest guest, RunId run, long memory) {
    super(job, guest.uuid());
    this.guest = guest;
    this.run = run;
    this.memory = memory;
  }

  /** Parses the result of {@link #fields}. */
  static Move restore(Job job, Fields fields) throws DamagedRecordException {
    RunId run = RunId.in(fields);
    Guest guest = new Guest(fields.get("guest", UUID::fromString), fields.text("name"), run.pid());
    Move move = new Move(job, guest, run, fields.get("memory", Long::parseLong));
    for (Fields item : fields.items("live")) {
      move.attempt = Optional.of(new LiveMove(move, item));
    }
    for (Fields item : fields.items("cold")) {
      move.attempt = Optional.of(new ColdMove(move, item));
    }
    return move;
  }

  @Override
  Fields fields() {
    Fields fields =
        run.putInto(new Fields().put("guest", uuid).put("name", guest.name()))
            .put("memory", memory);
    attempt.ifPresent(
        it -> fields.putItems(it instanceof LiveMove ? "live" : "cold", List.of(it.fields())));
    return fields;
  }

  /** Takes back the turn and the departure that this move had when the previous daemon ended. */
  void resume() {
    if (resumable().isPresent()) {
      wantsTurn = false;
      noteProgress();
      boolean _ = job.desk().takeTurn(this);
      if (attempt.orElseThrow() instanceof ColdMove cold) {
        cold.nameDestination();
      }
    }
  }

  /** Returns the saved attempt if it must be continued. Any other attempt is planned anew. */
  private Optional<MoveAttempt> resumable() {
    return attempt.filter(it -> phase() == Phase.MOVING && it.hasBegun());
  }

  @Override
  String name() {
    return guest.name();
  }

  @Override
  void release() {
    // A guest that was shut down for its move must be restarted, however late that is recorded.
    if (attempt.filter(it -> it instanceof ColdMove cold && cold.isDown()).isEmpty()) {
      controller().ledger().endDeparture(this);
    }
  }

  // ---- what other operations ask ----

  boolean wantsTurn() {
    return wantsTurn;
  }

  /** Whether this move has done nothing yet but wait for its turn. */
  boolean isQueued() {
    return progressedAt.isEmpty();
  }

  /** Whether this move has made progress so lately that the next move must wait. */
  boolean keepsTurn() {
    boolean migrates = attempt.filter(it -> it instanceof LiveMove && it.hasBegun()).isPresent();
    Duration limit = migrates ? MIGRATION_STALLED : STALLED;
    return phase() != Phase.ENDED && progressedAt.filter(at -> !isOver(at, limit)).isPresent();
  }

  /** Adds the guest's memory to its destination, unless that host has a record which counts it. */
  void addPromisedMemory(Map<String, Long> promised) {
    attempt
        .filter(it -> it.hasArrived ? !it.isRecorded : phase() != Phase.ENDED)
        .ifPresent(it -> promised.merge(it.host, memory, Long::sum));
  }

  /** Returns the host of the attempt that is under way. */
  Optional<String> destination() {
    return attempt.filter(it -> !it.hasArrived).map(it -> it.host);
  }

  /** Returns the destination if the guest has died there, or has not been seen to run there. */
  Optional<String> lostOn() {
    return attempt.filter(it -> it.isLost).map(it -> it.host);
  }

  /** Reports a guest that has died on its new host after this move had succeeded. */
  void reportLateDeath() {
    attempt
        .filter(it -> it.hasArrived && !it.isLost)
        .filter(it -> controller().record().filter(it::showsDeath).isPresent())
        .ifPresent(it -> job.add(it.died()));
  }

  // ---- what an attempt needs ----

  void noteProgress() {
    progressedAt = Optional.of(ports.nanos());
  }

  /** Notes a migration that has failed while the guest has kept running here. */
  void noteFailure(String host, MoveCause cause, boolean isTemporary) {
    failedHosts.add(host);
    job.connections().remove(host);
    mayMigrateLater |= isTemporary;
    failures = Optional.of(failures.map(it -> it.and(cause)).orElse(cause));
  }

  /** Returns the process that is to move; empty once it has exited. */
  Optional<GuestProcess> process() {
    return ports.processes().find(guest).filter(it -> it.id().matches(run));
  }

  /** Whether a record is that of the process which is to move. */
  boolean isOfRun(GuestRecord record) {
    return record.isOf(ports.machine(), run);
  }

  // ---- the course of a move ----

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    Optional<MoveAttempt> resumed = resumable();
    Optional<RequestOutcome> outcome =
        resumed.isPresent() ? resumed.get().carryOut() : Optional.empty();
    while (outcome.isEmpty()) {
      outcome = awaitTurn() ? planAndTry() : stays(MoveCause.Code.CANCELLED.of());
    }
    return outcome;
  }

  private Optional<RequestOutcome> stays(MoveCause cause) {
    return Optional.of(Code.STAYS.of(name()).because(cause));
  }

  /**
   * Waits for this move's turn, and for the end of any other start, stop or migration of the guest.
   * Returns false if the job is cancelled.
   */
  private boolean awaitTurn() throws IOException {
    attempt = Optional.empty();
    job.enter(this, Phase.PREPARING);
    while (!job.isCancelled()) {
      boolean isBusy =
          process().filter(it -> it.isStarting() || it.migrates()).isPresent()
              || job.desk().before(this).findAny().isPresent()
              || job.desk().unfinished().anyMatch(it -> it instanceof Stop && it.uuid.equals(uuid));
      wantsTurn = !isBusy;
      if (!isBusy && job.desk().takeTurn(this)) {
        noteProgress();
        wantsTurn = false;
        return true;
      }
      proceed(isBusy ? "waiting for the end of the start, stop or migration of " + name() : "");
      ports.tasks().sleep(POLL);
    }
    return false;
  }

  /** Plans the move and makes one attempt. Returns empty if the move is to be planned again. */
  private Optional<RequestOutcome> planAndTry() throws IOException {
    Optional<GuestProcess> process = process();
    if (process.isEmpty()) {
      return job.request().kind() == Request.Kind.DRAIN
          ? Optional.of(Code.HAS_LEFT.of(name(), here()))
          : stays(MoveCause.Code.PROCESS_GONE.of());
    }
    MovePlan.Step step = plan(process.get(), failedHosts, Optional.empty());
    if (failures.isPresent()
        && (failedHosts.size() >= MAX_HOSTS || !(step instanceof MovePlan.Migrate))) {
      // A host to which the guest could not migrate may still be able to start it.
      step =
          mayMigrateLater
              ? new MovePlan.Stay(Optional.empty(), failures.get(), false)
              : plan(process.get(), Set.of(), failures);
    }
    if (job.isCancelled()) {
      return Optional.empty();
    }
    return switch (step) {
      case MovePlan.Stay stay -> stays(stay.cause());
      case MovePlan.Migrate plan -> {
        Optional<GuestRecord> own = readRecord().filter(this::isOfRun);
        yield make(new LiveMove(this, plan, process.get(), own));
      }
      case MovePlan.MoveCold plan -> make(new ColdMove(this, plan, process.get()));
    };
  }

  private Optional<RequestOutcome> make(MoveAttempt next) throws IOException {
    attempt = Optional.of(next);
    return next.carryOut();
  }

  private MovePlan.Step plan(GuestProcess process, Set<String> failed, Optional<MoveCause> failure)
      throws IOException {
    var _ = freshSnapshot();
    job.moves().forEach(Move::reportLateDeath);
    return planner.plan(List.of(process), failed, failure).getFirst();
  }
}
