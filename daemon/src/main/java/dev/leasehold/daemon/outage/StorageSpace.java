// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.outage;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.OutageStanding;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LeaseStore.RecordRoom;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Reports a lease store whose storage is full or nearly full. A file system that copies on write,
 * such as ZFS or Btrfs, needs free space even for a renewal, so its guests are stopped if it stays
 * full (docs/decisions/0105-a-full-storage-is-an-outage.md). Thread-safe; no caller waits for
 * storage.
 */
public final class StorageSpace implements LeaseListener {

  /**
   * Storage is nearly full if less than this share of it is free, and less than {@link
   * #ENOUGH_FREE_BYTES}.
   */
  private static final double LOW_SHARE = 0.05;

  /** This many free bytes are enough on storage of any size. */
  private static final long ENOUGH_FREE_BYTES = 10L << 30;

  /** A warning ends only at this multiple of its threshold, so that it does not flap. */
  private static final double HYSTERESIS = 1.5;

  /**
   * A lease device is nearly full if its records use more than this share of their room. A guest's
   * new record is written before its old one is removed, and many guests may fail over at once.
   */
  private static final double RECORDS_WARN_ABOVE = 0.75;

  /** The warning of a lease device ends only at this share, so that it does not flap. */
  private static final double RECORDS_CLEAR_AT = 0.7;

  private final DaemonContext context;
  private final Cluster cluster;
  private final Duration alarmHold;
  private final AtomicBoolean hasRenewedSincePoll = new AtomicBoolean();
  private final AtomicBoolean isMeasuring = new AtomicBoolean();
  private volatile Optional<Problem> warning = Optional.empty();

  private volatile boolean hasPlenty;

  /** The boot-time nanoseconds before which the storage is not known to have space again. */
  private volatile long alarmHeldUntil = Long.MIN_VALUE;

  /**
   * Creates the reporter, which must then be added to the engine's listeners.
   *
   * @param alarmHold for how long renewals must find space before an event ends the alarm. On full
   *     storage some renewals succeed between others that fail
   */
  public StorageSpace(DaemonContext context, Cluster cluster, Duration alarmHold) {
    this.context = context;
    this.cluster = cluster;
    this.alarmHold = alarmHold;
  }

  /** Returns the alarm of a store whose leases are valid, but whose last renewal found no space. */
  Optional<Problem> full(OutageStanding standing) {
    OutageView view = standing.view();
    Instant until =
        context.events().timeAfter(view.survivesOutage() ? view.untilLimit() : view.remaining());
    Problem full = ProblemKind.STORAGE_FULL.ofStore(standing.store().path());
    return context
        .store()
        .filter(lockspace -> !lockspace.dead())
        .flatMap(LockspaceView::lastResult)
        .filter(StorageSpace::lacksSpace)
        .map(_ -> withExtent(full.with(Field.UNTIL, until), standing));
  }

  /** Marks the storage as unreachable if no other host can renew either. */
  static Problem withExtent(Problem outage, OutageStanding standing) {
    return standing.view().isCommon() ? outage.with(Field.REACHABLE, false) : outage;
  }

  /**
   * Whether a renewal has failed for lack of space. Other operations also use ENOSPC for a lost
   * lockspace, but a renewal gets that code only from the storage.
   */
  private static boolean lacksSpace(ErrorCode ofRenewal) {
    return ofRenewal == ErrorCode.ENOSPC || ofRenewal == ErrorCode.EDQUOT;
  }

  /** Returns the warning of a store that had little free space when it was measured last. */
  Optional<Problem> nearlyFull() {
    return warning;
  }

  @Override
  public void renewalFailed(Name lockspace, LeaseException why, Duration remaining) {
    if (lacksSpace(why.code())) {
      cluster.outage().flatMap(this::full).ifPresent(this::raiseAlarm);
    }
  }

  private void raiseAlarm(Problem full) {
    alarmHeldUntil = context.clock().bootNanos() + alarmHold.toNanos();
    context.problems().begin(full);
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    if (lockspace.sameName(DaemonContext.STORE)) {
      hasRenewedSincePoll.set(true);
    }
  }

  /**
   * Starts to measure the free space of the store, if it has taken a renewal since the last poll.
   * Its storage may have begun to hang since, so the measurement gets a thread, and never a second
   * one.
   */
  public void poll() {
    if (cluster.outage().isPresent()
        && hasRenewedSincePoll.getAndSet(false)
        && isMeasuring.compareAndSet(false, true)) {
      Threads.start("leasehold-free-space", () -> measure(cluster.store()));
    }
  }

  private void measure(LeaseStore store) {
    try {
      Optional<RecordRoom> room = store.recordRoom();
      if (room.isPresent()) {
        warning = shortageOf(store.path(), room.get(), warning.isPresent());
        hasPlenty = shortageOf(store.path(), room.get(), true).isEmpty();
      } else {
        measureFileSystem(store.path());
      }
    } catch (IOException e) {
      // The last result stays. Some FUSE file systems never have one.
    } finally {
      isMeasuring.set(false);
    }
  }

  /** Returns the warning of a lease device that has little room left for the records of guests. */
  static Optional<Problem> shortageOf(String device, RecordRoom room, boolean isReported) {
    if (room.used() <= (isReported ? RECORDS_CLEAR_AT : RECORDS_WARN_ABOVE)) {
      return Optional.empty();
    }
    return Optional.of(
        ProblemKind.STORAGE_NEARLY_FULL
            .ofStore(device)
            .because(room.part() + " is nearly full, and each failover needs room for a new record")
            .with(Field.REMEDY, room.remedy()));
  }

  private void measureFileSystem(String store) throws IOException {
    try (OpenDirectory directory = OpenDirectory.onStorage(Path.of(store))) {
      double threshold =
          Math.min((double) ENOUGH_FREE_BYTES, LOW_SHARE * (double) directory.totalSpace());
      long free = directory.usableSpace();
      hasPlenty = (double) free >= threshold * HYSTERESIS;
      if ((double) free < threshold || (!hasPlenty && (warning.isPresent() || wasFullLately()))) {
        warning =
            Optional.of(
                ProblemKind.STORAGE_NEARLY_FULL
                    .ofStore(store)
                    .because((free >> 20) + " MiB are free"));
      } else {
        warning = Optional.empty();
      }
    }
  }

  boolean wasFullLately() {
    return context.clock().bootNanos() < alarmHeldUntil;
  }

  /** Whether the last measurement has found enough free space to end a warning. */
  boolean hasPlenty() {
    return hasPlenty;
  }
}
