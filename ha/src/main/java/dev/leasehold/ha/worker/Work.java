// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.worker;

import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.OrderView;
import dev.leasehold.ha.rules.StageResult;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * The handle of one worker, which makes blocking calls on a task of its own. The worker reports its
 * progress here, and learns that it is to stop. The driver can abandon a worker only until that
 * worker has {@linkplain #commit committed} itself. Thread-safe.
 */
public final class Work {

  static final Duration POLL = Duration.ofMillis(500);

  /** How many transfers one step of a daemon may need. On NFS, a record takes about five. */
  public static final int TRANSFERS_IN_STEP = 40;

  /** How long a daemon has to write a record, or to list all records. */
  static final Duration RECORDED = Duration.ofSeconds(30);

  /** Ends the task of a worker that was abandoned, or whose daemon is about to exit. */
  static final class Abandoned extends IOException {
    private static final long serialVersionUID = 1;
  }

  /** The calls of a worker. */
  @FunctionalInterface
  public interface Calls {
    /** Makes the calls, and returns their result. */
    StageResult make() throws IOException;
  }

  /** A condition that may need the storage. */
  @FunctionalInterface
  interface Condition {
    boolean holds() throws IOException;
  }

  private final Ports ports;
  private final ClusterReader cluster;
  private final BooleanSupplier isRetired;

  // This object's monitor guards the following fields.
  private final List<RequestOutcome> told = new ArrayList<>();
  private Optional<Ports.Claim> claim = Optional.empty();
  private String progress = "";
  private long activeAt;
  private long progressedAt;
  private boolean isCommitted;
  private boolean isCalledOff;
  private boolean isAbandoned;

  /**
   * Creates the handle of a worker that has not begun.
   *
   * @param isRetired whether the daemon is about to exit
   */
  public Work(Ports ports, ClusterReader cluster, BooleanSupplier isRetired) {
    this.ports = ports;
    this.cluster = cluster;
    this.isRetired = isRetired;
    this.activeAt = ports.nanos();
    this.progressedAt = activeAt;
  }

  // ---- the driver's side; nothing of this blocks ----

  /**
   * Makes the calls on a task of their own.
   *
   * @param subject names the work in the report of a bug
   * @param then is given the result on that task
   */
  public void begin(String subject, Calls calls, Consumer<StageResult> then) {
    ports.actions().execute(() -> then.accept(resultOf(subject, calls)));
  }

  private StageResult resultOf(String subject, Calls calls) {
    try {
      return calls.make();
    } catch (Abandoned e) {
      return new StageResult.Abandoned();
    } catch (IOException e) {
      return new StageResult.Failed(
          Restarter.messageOf(e),
          e instanceof LibvirtException error && error.isRefusal(),
          ports.requesting().moves().isTemporary(e));
    } catch (RuntimeException bug) {
      ports.reportBug(subject, bug);
      return new StageResult.Failed(Reason.of(bug), false, true);
    }
  }

  /** Describes the worker as it is now. */
  public synchronized OrderView.Worker view() {
    return new OrderView.Worker(progress, activeAt, isCommitted, isCalledOff);
  }

  /** Returns when the worker has begun, or when its migration has last got further. */
  public synchronized long progressedAt() {
    return progressedAt;
  }

  /** Returns and forgets what the worker has had to say for the reply. */
  public synchronized List<RequestOutcome> takeTold() {
    List<RequestOutcome> taken = List.copyOf(told);
    told.clear();
    return taken;
  }

  /** Tells the worker to stop. Returns true if it had changed nothing, and so is abandoned. */
  public synchronized boolean callOff() {
    isCalledOff = true;
    if (!isCommitted) {
      abandon();
    }
    return isAbandoned;
  }

  /**
   * Ends the worker at its next call. Its claim ends at once, or else a call that hangs would block
   * each later failover.
   */
  public synchronized void abandon() {
    isCalledOff = true;
    isAbandoned = true;
    takeClaim().ifPresent(it -> ports.actions().execute(it::close));
  }

  // ---- the worker's side ----

  /** Shows what the worker does next, and fails if it must not continue. */
  synchronized void proceed(String next) throws Abandoned {
    if (isAbandoned || isRetired.getAsBoolean()) {
      throw new Abandoned();
    }
    progress = next;
    activeAt = ports.nanos();
  }

  /** Like {@link #proceed}, before a call that changes the guest. */
  synchronized void commit(String next) throws Abandoned {
    proceed(next);
    commit();
  }

  /** Keeps {@link #callOff} from abandoning the worker. */
  public synchronized void commit() {
    isCommitted = true;
  }

  synchronized boolean isCalledOff() {
    return isCalledOff;
  }

  synchronized void noteProgress() {
    progressedAt = ports.nanos();
  }

  /** Adds an outcome to the reply. */
  synchronized void tell(RequestOutcome outcome) {
    told.add(outcome);
  }

  /** Takes the claim that keeps all other hosts from starting the guest; empty if it is taken. */
  Optional<Ports.Claim> claim(GuestRecord guest) throws IOException {
    Optional<Ports.Claim> taken = ports.daemon().claim(guest);
    synchronized (this) {
      claim = taken;
    }
    return taken.map(_ -> () -> takeClaim().ifPresent(Ports.Claim::close));
  }

  private synchronized Optional<Ports.Claim> takeClaim() {
    Optional<Ports.Claim> held = claim;
    claim = Optional.empty();
    return held;
  }

  /** Whether a limit has passed since a reading of the clock. Slow storage extends the limit. */
  boolean isOver(long since, Duration limit) {
    return ports.nanos() - since > ports.cluster().extended(limit, TRANSFERS_IN_STEP).toNanos();
  }

  /**
   * Returns whether a condition has come true in time. A read that fails is repeated until then.
   */
  boolean await(String what, Duration limit, Condition condition) throws IOException {
    long since = ports.nanos();
    String before = view().progress();
    while (true) {
      proceed(view().progress()); // A condition that holds at once is not shown as a wait.

      try {
        boolean holds = condition.holds();
        if (holds || isOver(since, limit)) {
          proceed(before);
          return holds;
        }
      } catch (IOException e) {
        if (isOver(since, limit)) {
          throw e;
        }
      }
      proceed("waiting for " + what);
      ports.tasks().sleep(POLL);
    }
  }

  /** Waits until the cluster was read anew, and returns it. */
  ClusterSnapshot freshSnapshot() throws IOException {
    long since = ports.nanos();
    if (!await(
        "the lease store",
        RECORDED,
        () -> cluster.last().filter(it -> it.readAt() - since >= 0).isPresent())) {
      throw new IOException("the lease store cannot be read");
    }
    return cluster.last().orElseThrow();
  }

  /** Returns a host's offer to take guests; empty unless that host is alive. */
  Optional<GuestStore.Offer> offerOf(String host) {
    return cluster.last().flatMap(it -> it.liveFacts().liveOfferOf(host));
  }
}
