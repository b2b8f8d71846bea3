// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.libvirt.leases.Guest;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;

/**
 * One part of the work on a request, such as the move of one guest. It runs on a task of its own,
 * beside the actions of its guest's controller, so that a record which hangs on the guest's disks
 * holds up no stop.
 *
 * <p>An operation saves its {@link Phase} before each step that it cannot take back, and the next
 * daemon resumes it there. Only its own task calls the methods that block.
 */
abstract sealed class Operation permits Drain, DryRun, Move, Preparation, Remedy, Start, Stop {
  static final Duration POLL = Duration.ofMillis(500);

  /** How long a guest has to shut down. libvirt-guests allows as much. */
  static final Duration SHUTDOWN = Duration.ofMinutes(5);

  /** How long a daemon has to write a record. */
  static final Duration RECORDED = Duration.ofSeconds(30);

  /** An operation that has changed nothing is given up if one of its calls takes this long. */
  private static final Duration HANGING = Duration.ofMinutes(2);

  /** How many transfers one step of a daemon may need. On NFS, a record takes about five. */
  private static final int TRANSFERS_IN_STEP = 40;

  /** How far an operation has come. */
  enum Phase {
    /** Nothing has happened to the guest yet, so the operation may begin anew or be given up. */
    PREPARING,
    /** A {@link MoveAttempt} may have changed the guest, and knows how far it has come. */
    MOVING,
    /** The guest may have been asked to shut down. */
    SHUTTING_DOWN,
    /** The guest may be being defined or started here, or a {@link Remedy} may have acted. */
    STARTING,
    ENDED
  }

  /** Ends the task of an operation that was given up, or whose daemon is about to exit. */
  static final class Abandoned extends IOException {
    private static final long serialVersionUID = 1;
  }

  final Job job;
  final Ports ports;
  final UUID uuid;

  private final AtomicReference<Optional<Ports.Claim>> claim =
      new AtomicReference<>(Optional.empty());

  private volatile Phase phase = Phase.PREPARING;
  private volatile String progress = "";
  private volatile long activeAt;

  Operation(Job job, UUID uuid) {
    this.job = job;
    this.ports = job.ports();
    this.uuid = uuid;
    this.activeAt = ports.nanos();
  }

  /** Carries the operation out from its present phase, and returns its last outcome, if any. */
  abstract Optional<RequestOutcome> carryOut() throws IOException;

  /** Returns the name of the guest, for messages. */
  String name() {
    return controller().name();
  }

  /** Returns what the next daemon needs, beside the phase, to resume this operation. */
  Fields fields() {
    return new Fields();
  }

  /** Releases what the operation has held. Does not block, and may be called on any task. */
  void release() {
    claim.getAndSet(Optional.empty()).ifPresent(it -> ports.actions().execute(it::close));
  }

  /**
   * Takes the claim that keeps all other hosts from restarting or fetching the guest; empty if it
   * is taken. It also ends when this operation is given up, or else a call that hangs would block
   * each later failover.
   */
  final Optional<Ports.Claim> claim(GuestRecord guest) throws IOException {
    Optional<Ports.Claim> taken = ports.daemon().claim(guest);
    claim.set(taken);
    return taken.map(_ -> () -> claim.getAndSet(Optional.empty()).ifPresent(Ports.Claim::close));
  }

  final Phase phase() {
    return phase;
  }

  /** Only the {@link Job} calls this, which also saves the phase. */
  final void setPhase(Phase next) {
    phase = next;
  }

  final String progress() {
    return progress;
  }

  /** Whether a call has not returned for so long that the operation is to be given up. */
  final boolean hangs() {
    return phase == Phase.PREPARING && isBlockedFor(HANGING);
  }

  /** Whether the operation has been in one call for longer than a limit. */
  final boolean isBlockedFor(Duration limit) {
    return isOver(activeAt, limit);
  }

  /** Whether a limit has passed since a reading of the clock. Slow storage extends the limit. */
  final boolean isOver(long since, Duration limit) {
    long passed = ports.nanos() - since;
    return passed > limit.toNanos()
        && passed > ports.cluster().extended(limit, TRANSFERS_IN_STEP).toNanos();
  }

  /** Shows what the operation does next, and fails if it must not continue. */
  final void proceed(String next) throws Abandoned {
    if (phase == Phase.ENDED || job.desk().isRetired()) {
      throw new Abandoned();
    }
    progress = next;
    activeAt = ports.nanos();
  }

  /** Like {@link #proceed}, before calls that may hang on the disks of a guest. */
  void examine(Guest guest) throws Abandoned {
    proceed("examining guest " + guest.name());
  }

  /** A condition that may need the storage. */
  @FunctionalInterface
  interface Condition {
    boolean holds() throws IOException;
  }

  /**
   * Returns whether a condition has come true in time. A read that fails is repeated until then.
   */
  final boolean await(String what, Duration limit, Condition condition) throws IOException {
    long since = ports.nanos();
    while (true) {
      proceed(progress); // A condition that holds at once is not shown as a wait.
      try {
        boolean holds = condition.holds();
        if (holds || isOver(since, limit)) {
          return holds;
        }
      } catch (IOException e) {
        if (isOver(since, limit)) {
          throw e;
        }
      }
      proceed(what.isEmpty() ? "" : "waiting for " + what);
      ports.tasks().sleep(POLL);
    }
  }

  /** Waits until the cluster was read anew, and returns it. */
  final ClusterSnapshot freshSnapshot() throws IOException {
    long since = ports.nanos();
    ClusterReader cluster = job.desk().cluster();
    if (!await(
        "the lease store",
        RECORDED,
        () -> cluster.last().filter(it -> it.readAt() - since >= 0).isPresent())) {
      throw new IOException("the lease store cannot be read");
    }
    return cluster.last().orElseThrow();
  }

  final GuestController controller() {
    return job.desk().controllerOf(uuid);
  }

  /** Reads the guest's record from the storage. */
  final Optional<GuestRecord> readRecord() throws IOException {
    return controller().ledger().read();
  }

  final GuestMoves moves() {
    return ports.requesting().moves();
  }

  final String here() {
    return ports.hostName();
  }
}
