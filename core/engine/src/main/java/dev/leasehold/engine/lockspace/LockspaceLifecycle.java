// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.lease.AreaObserver;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.DeltaLease;
import dev.leasehold.lease.DeltaRecords;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.lease.ReacquirePolicy;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * The task of one lockspace: joins, renews until told to stop, releases the host id
 * (docs/spec/algorithms.md 4.2, 2.2 to 2.4). Whether the lockspace is lost is judged by {@link
 * LockspaceMonitor} on a task of its own, so that a transfer which hangs here delays nothing there.
 */
final class LockspaceLifecycle {

  private static final Duration PAUSE = Duration.ofMillis(500);

  private final Lockspace lockspace;
  private final LockspaceTable table;
  private final Services services;
  private final LockspaceSpec spec;
  private final Timing timing;
  private final Optional<JoinOptions.Former> former;

  /**
   * The boot-time nanoseconds until which resuming is tried in any case. The record on the disk may
   * be newer than the journal says, so it is read even if the lease seems to have run out.
   */
  private final long firstTryEnds;

  private Optional<WatchdogGuard> connected = Optional.empty();

  LockspaceLifecycle(Lockspace lockspace, LockspaceTable table) {
    this.lockspace = lockspace;
    this.table = table;
    this.services = lockspace.services();
    this.spec = lockspace.spec();
    this.timing = lockspace.timing();
    this.former = lockspace.options().former();
    this.firstTryEnds = services.clock().bootNanos() + timing.io().toNanos();
  }

  /** Joins, renews and leaves. When this returns, the lockspace is on no list. */
  void run() {
    if (former.filter(before -> before.noted().lost()).isPresent()) {
      failed(ErrorCode.ENOSPC.fault(spec + " was lost, or being left"));
      return;
    }
    try (BlockStore store = open()) {
      Optional<LeaseException> failure = tryRunLifecycle(store);
      if (failure.isPresent() && hasUnguardedHolders()) {
        throw failure.get();
      }
      lockspace.outages().end();
      failure.ifPresentOrElse(this::reportFailure, this::reportGone);
      settle(store, failure);
      table.toEnded(lockspace, failure);
    } catch (LeaseException e) {
      failed(e);
    } catch (RuntimeException e) {
      failed(internalFault(e));
    }
  }

  /**
   * Opens the lockspace's file. After a restart, the watchdog test is resumed first, because the
   * storage may hang. During an outage, the lease is prolonged while this waits for the storage.
   */
  private BlockStore open() throws LeaseException {
    if (former.isPresent()) {
      WatchdogGuard watchdog = connectWatchdog();
      if (former.get().noted().validUntil().isPresent()) {
        lockspace.outages().hold(former.get().noted().renewed().member(), watchdog);
        lockspace.outages().start();
      }
    }
    return withRetries(timeout -> services.open(spec.path(), true, timeout));
  }

  /**
   * Whether the previous process may have left holders, and its host lease could not be resumed.
   */
  private boolean hasUnguardedHolders() {
    return former.isPresent() && lockspace.membership().isEmpty();
  }

  private void failed(LeaseException why) {
    if (hasUnguardedHolders()) {
      stopHolders(former.orElseThrow(), why);
      reportGone();
      table.toEnded(lockspace, Optional.empty());
    } else {
      lockspace.outages().end();
      reportFailure(why);
      table.toEnded(lockspace, Optional.of(why));
    }
  }

  /**
   * Stops the holders of the previous process, as if this process had lost the lockspace itself.
   */
  private void stopHolders(JoinOptions.Former before, LeaseException why) {
    HostStatusTable seen = hostsOf(lockspace.view().geometry().orElse(Geometry.SECTOR_512));
    Membership lost = new Membership(lockspace, Optional.empty(), seen, before.noted().renewed());
    if (lost.usable()) {
      switch (why.code()) {
        case RENEW_OWNER -> lost.lease().corrupted(why);
        case ENOSPC -> lost.lease().lose(LossReason.REMOVED, why.detail());
        case ENOENT -> lost.lease().lose(LossReason.REPLACED, why.detail());
        default -> lost.lease().lose(LossReason.EXPIRED, why.detail());
      }
    }
    boolean _ = table.toJoined(lockspace, lost);
    WatchdogGuard watchdog = formerWatchdog();
    new LockspaceMonitor(lockspace, lost, table, watchdog).run();
    lockspace.outages().end();
    watchdog.close();
    lost.events().close();
    services.holders().lockspaceGone(lost);
    // Callers that wait for the end of the lockspace need not wait for what follows.
    table.toSettling(lockspace, Optional.empty());
    // Wait for the previous process's writes. If such a write landed after the next join, it would
    // restore an old record. A write that lands late may also wipe out the record of a host that
    // has taken our id since, so the record is remembered only if the wait was short.
    long soon = services.clock().bootNanos() + timing.io().toNanos();
    boolean _ = awaitFormerWrites(before, this::always);
    if (services.clock().bootNanos() < soon) {
      table.markNotReleased(lockspace);
    }
  }

  private WatchdogGuard formerWatchdog() {
    try {
      return connectWatchdog();
    } catch (LeaseException e) {
      services.note("no watchdog guards the leases in " + spec + ": " + e.getMessage());
      return new WatchdogGuard(Watchdog.Unarmed.INSTANCE);
    }
  }

  private boolean always(Duration pause) {
    services.tasks().sleep(pause);
    return true;
  }

  /**
   * Reports a failed join. A joined lockspace never fails this way: it ends by being lost or left.
   */
  private void reportFailure(LeaseException why) {
    services.notifyListeners(listener -> listener.joinFailed(spec, why));
  }

  private void reportGone() {
    services.notifyListeners(listener -> listener.gone(spec.name()));
  }

  private static LeaseException internalFault(RuntimeException e) {
    return ErrorCode.EPERM.fault("internal error: " + e, e);
  }

  private Optional<LeaseException> tryRunLifecycle(BlockStore store) {
    try {
      runLifecycle(store);
      return Optional.empty();
    } catch (LeaseException e) {
      return Optional.of(e);
    } catch (RuntimeException e) {
      return Optional.of(internalFault(e));
    }
  }

  // A caller that waits for the end of the join or of the removal gets the answer now. But
  // the lockspace stays on the removing list until no write to our record is in flight any
  // more, however long that takes: if such a write landed after the next join, it would set
  // the record back to an older generation, and the join after that would use a generation
  // for the second time.
  private void settle(BlockStore store, Optional<LeaseException> failure) {
    if (store.unsettledWrites() == 0) {
      return;
    }
    table.forgetRecord(lockspace);
    table.toSettling(lockspace, failure);
    services.note(spec + " cannot be joined again before a write to " + spec.path() + " has ended");
    while (store.unsettledWrites() > 0) {
      boolean _ = store.awaitWritesSettled(timing.renewal());
    }
  }

  private void runLifecycle(BlockStore store) throws LeaseException {
    Geometry geometry =
        withRetries(timeout -> DeltaRecords.probe(store, spec.offset(), spec.hostId(), timeout));
    HostStatusTable seen = hostsOf(geometry);
    lockspace.outages().splits().start();
    lockspace.setSeenHosts(seen);
    LeaseArea area = new LeaseArea(store, spec.offset(), geometry);
    WatchdogGuard watchdog = connectWatchdog();
    try {
      DeltaLease delta = deltaLease(area);
      Membership membership = join(delta, area, seen, watchdog);
      services
          .tasks()
          .startVital("name of " + spec.name(), () -> membership.file().watch(lockspace.stop()));
      new RenewalLoop(lockspace, membership, delta, watchdog, services).run();
      leave(membership, delta, store);
    } finally {
      if (!hasUnguardedHolders()) {
        watchdog.close();
      }
    }
  }

  private HostStatusTable hostsOf(Geometry geometry) {
    List<Resumption.Seen> noted = former.map(before -> before.noted().hosts()).orElse(List.of());
    long notificationPeriod = lockspace.notificationPeriod().toNanos();
    return new HostStatusTable(
        geometry, spec.name(), spec.hostId(), timing, notificationPeriod, noted);
  }

  /**
   * Connects to the watchdog only once, so that no task can rearm a test that another task has
   * cleared.
   */
  private WatchdogGuard connectWatchdog() throws LeaseException {
    if (connected.isPresent()) {
      return connected.get();
    }
    try {
      Watchdog watchdog = services.ports().watchdog();
      String name = spec.watchdogTest();
      connected =
          Optional.of(
              new WatchdogGuard(former.isPresent() ? watchdog.resume(name) : watchdog.open(name)));
      return connected.get();
    } catch (WatchdogException e) {
      throw watchdogFault(e);
    }
  }

  private static LeaseException watchdogFault(WatchdogException e) {
    return ErrorCode.WD_ERROR.fault(String.valueOf(e.getMessage()), e);
  }

  private DeltaLease deltaLease(LeaseArea area) throws LeaseException {
    int set = services.config().get(Setting.RENEWAL_READ_EXTEND);
    int configured = set < 0 ? timing.ioTimeout() : set;
    Duration extension = configured == 0 ? Duration.ofMillis(500) : Duration.ofSeconds(configured);
    Name hostName = services.config().hostName();
    return new DeltaLease(
        area, spec.name(), spec.hostId(), hostName, timing, extension, services.clock());
  }

  private Membership join(
      DeltaLease delta, LeaseArea area, HostStatusTable seen, WatchdogGuard watchdog)
      throws LeaseException {
    // Watch the other hosts from the start, so that a live owner is known as such right
    // after the join.
    AreaObserver observer =
        (bytes, started, ended) -> {
          var _ = seen.scan(bytes, started, ended);
          lockspace.outages().splits().scanned();
          lockspace.setFormerIoTimeout(seen.view(spec.hostId(), ended).ioTimeout());
        };
    Optional<Predecessor> predecessor = lockspace.options().predecessor();
    DeltaHold hold =
        former.isPresent()
            ? resume(delta, area, former.get())
            : delta.acquire(
                ReacquirePolicy.WAIT, predecessor, lockspace.stop(), observer, this::joining);
    lockspace.term().confirmed(hold);
    if (delta.followsOwnClaim()) {
      lockspace.outages().followsOwnClaim();
    }
    lockspace.outages().hold(hold.member(), watchdog);
    Membership membership = new Membership(lockspace, Optional.of(area), seen, hold);
    membership.history().succeeded(hold.timestamp(), Duration.ZERO, Duration.ZERO);
    membership.lease().missed(seen.missed());
    boolean joined = false;
    try {
      arm(watchdog, hold);
      membership.ensureValid();
      joined = table.toJoined(lockspace, membership);
    } finally {
      // Resumed holders keep running, so the watchdog must stay armed until they have exited.
      if (!joined && former.isEmpty()) {
        undo(delta, watchdog);
      }
    }
    if (!joined) {
      throw ErrorCode.EPERM.fault("the join of " + spec + " was cancelled");
    }
    LockspaceMonitor check = new LockspaceMonitor(lockspace, membership, table, watchdog);
    services.tasks().startVital("check " + spec.name(), check::run);
    if (former.isPresent()) {
      Duration away = Duration.ofNanos(services.clock().bootNanos() - hold.bootNanos());
      services.notifyListeners(listener -> listener.resumed(lockspace.view(), away));
    } else {
      services.notifyListeners(listener -> listener.joined(lockspace.view()));
    }
    return membership;
  }

  private void joining(DeltaHold hold) {
    table.joining(lockspace, hold);
    services.notifyListeners(listener -> listener.joining(spec, hold.member()));
  }

  /**
   * Arms the watchdog. When resuming, a failure is only logged: running guests need their renewals,
   * and each renewal tries the watchdog again.
   */
  private void arm(WatchdogGuard watchdog, DeltaHold hold) throws LeaseException {
    try {
      watchdog.live(hold.timestamp(), lockspace.term().expirySeconds());
    } catch (WatchdogException e) {
      if (former.isEmpty()) {
        throw watchdogFault(e);
      }
      services.note("the watchdog did not take over the test of " + spec + ": " + e.getMessage());
    }
  }

  /**
   * Resumes the host lease of the previous process, at its present age. From here on it is
   * monitored and renewed as if that process had kept running.
   */
  private DeltaHold resume(DeltaLease delta, LeaseArea area, JoinOptions.Former before)
      throws LeaseException {
    String file = before.noted().file();
    if (!file.isEmpty() && !file.equals(area.store().fileId())) {
      throw ErrorCode.ENOENT.fault(NamedFile.replaced(spec));
    }
    if (!awaitFormerWrites(
        before, pause -> !timeLeft().isZero() && lockspace.stop().sleep(pause))) {
      throw ErrorCode.ERROR.fault(
          "the leases in "
              + spec
              + " could not be recovered in time: what the previous daemon wrote may still arrive"
              + " there");
    }
    return withRetries(timeout -> delta.resume(before.noted().renewed(), timeout));
  }

  /**
   * Waits for the writes of the previous process, which may land after its exit
   * (docs/spec/late-writes.md). Nothing may be written before they have.
   *
   * @param sleep waits for the given time; returns false to give up
   * @return whether nothing can land any more
   */
  private boolean awaitFormerWrites(JoinOptions.Former before, Predicate<Duration> sleep) {
    try (Processes.Handle ended =
        services.ports().processes().ended(before.program(), List.of(spec.path()))) {
      boolean worthIt = true;
      while (!ended.settled() && worthIt) {
        worthIt = sleep.test(Duration.ofMillis(20));
      }
      return worthIt;
    }
  }

  /** A read operation with a deadline. */
  @FunctionalInterface
  private interface Read<T> {
    T get(Duration timeout) throws LeaseException;
  }

  /**
   * Runs a read. When the previous daemon's host lease is being resumed, it is retried for as long
   * as the host lease is good, and no longer, so that a storage error alone does not end the lease.
   */
  private <T> T withRetries(Read<T> read) throws LeaseException {
    while (true) {
      Duration left = timeLeft();
      boolean bounded = former.isPresent() && left.compareTo(timing.io()) < 0;
      try {
        return read.get(bounded ? left : timing.io());
      } catch (LeaseException e) {
        if (e.code() == ErrorCode.RENEW_OWNER
            || timeLeft().isZero()
            || !lockspace.stop().sleep(PAUSE)) {
          throw e;
        }
      }
    }
  }

  /** The time that is left to resume the previous process's host lease; zero for a new join. */
  private Duration timeLeft() {
    if (former.isEmpty()) {
      return Duration.ZERO;
    }
    long end = Math.max(lockspace.term().runsOut(), firstTryEnds);
    return Duration.ofNanos(Math.max(0, end - services.clock().bootNanos()));
  }

  // Undoes a join. Nobody can have used the lockspace yet.
  private void undo(DeltaLease delta, WatchdogGuard watchdog) {
    try {
      watchdog.clear();
    } catch (WatchdogException e) {
      services.note("the watchdog test of " + spec + " could not be cleared: " + e.getMessage());
    }
    boolean _ = release(delta);
  }

  private void leave(Membership membership, DeltaLease delta, BlockStore store) {
    boolean isReleased = false;
    if (writesHaveLanded(membership)) {
      // A renewal that lands late may put our record back over that of a host that has taken our id
      // since. Our record then proves nothing, so it is remembered only if no write is in flight.
      lockspace.outages().releasing();
      isReleased = release(delta);
      if (!isReleased && store.unsettledWrites() == 0) {
        table.markNotReleased(lockspace);
      }
    } else {
      services.note(
          "the host id in " + spec + " is not released: a write to a lease may still land");
    }
    lockspace.outages().sendFarewell(isReleased);
    membership.events().close();
    services.holders().lockspaceGone(membership);
  }

  private boolean writesHaveLanded(Membership membership) {
    long deadline = services.clock().bootNanos() + timing.io().toNanos();
    while (services.holders().writesInFlight(membership)) {
      if (services.clock().bootNanos() >= deadline) {
        return false;
      }
      services.tasks().sleep(Duration.ofMillis(100));
    }
    return true;
  }

  private boolean release(DeltaLease delta) {
    try {
      if (delta.release()) {
        return true;
      }
      services.note(
          "the host id in "
              + spec
              + " is not released: its last renewal did not succeed, or another host has it");
    } catch (LeaseException e) {
      services.note("the host id in " + spec + " may not have been released: " + e.getMessage());
    }
    return false;
  }
}
