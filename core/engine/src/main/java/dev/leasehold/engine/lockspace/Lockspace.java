// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceUse;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * One lockspace of this host, from the request to join until it has been left
 * (docs/spec/algorithms.md 4.2). Its state changes only through {@link LockspaceTable}, so that the
 * list and the states agree. Thread-safe.
 */
final class Lockspace {

  private final LockspaceSpec spec;
  private final JoinOptions options;
  private final Services services;
  private final Timing timing;
  private final LeaseTerm term;
  private final OutageKeeper outages;
  private final StopSwitch stop;
  private final Tasks.Signal changed;

  private LockspaceState state = LockspaceState.ADDING;
  private boolean over;
  private Optional<LeaseException> joinFailure = Optional.empty();
  private Optional<LossReason> leaving = Optional.empty();
  private Optional<HostStatusTable> seenHosts = Optional.empty();
  private Optional<Membership> membership = Optional.empty();
  private boolean killing;
  private boolean used;
  private boolean usedByOrphans;
  private int formerIoTimeout;

  Lockspace(LockspaceSpec spec, JoinOptions options, Services services) {
    this.spec = spec;
    this.options = options;
    // The flags must keep the watchdog armed even if the lockspace cannot be resumed.
    this.used = options.former().filter(former -> former.noted().used()).isPresent();
    this.usedByOrphans =
        options.former().filter(former -> former.noted().usedByOrphans()).isPresent();
    this.services = services;
    Witness witness = new Witness(spec.hostId(), services.clock());
    this.timing =
        new Timing(
            services.config().ioTimeoutOr(options.ioTimeout()),
            services.config().get(Setting.WATCHDOG_FIRE_TIMEOUT),
            services.publications().of(spec),
            witness);
    this.term = new LeaseTerm(timing, services.clock());
    options.former().ifPresent(before -> term.resume(before.noted()));
    this.stop = new StopSwitch(services.clock(), services.tasks());
    this.changed = services.tasks().newSignal();
    this.outages = new OutageKeeper(this, term, witness);
  }

  LockspaceSpec spec() {
    return spec;
  }

  JoinOptions options() {
    return options;
  }

  Services services() {
    return services;
  }

  Timing timing() {
    return timing;
  }

  /**
   * Tracks when the delta lease expires. After a restart of the daemon, the journal supplies that
   * time before the lease is resumed.
   */
  LeaseTerm term() {
    return term;
  }

  OutageKeeper outages() {
    return outages;
  }

  /**
   * How long a notification bit stays set. This is also the minimum time between two accepted
   * requests of a host.
   */
  Duration notificationPeriod() {
    int configured = services.config().get(Setting.SET_BITMAP);
    return configured == 0 ? timing.setBitmap() : Duration.ofSeconds(configured);
  }

  /** Cancels the waits of the task that joins and renews. */
  StopSwitch stop() {
    return stop;
  }

  /** Raised at every change of state, and to wake the monitor task. */
  Tasks.Signal changed() {
    return changed;
  }

  synchronized LockspaceState state() {
    return state;
  }

  /**
   * Whether the join has failed or the lockspace was left. Only a late write can still keep it on a
   * list.
   */
  synchronized boolean over() {
    return over;
  }

  /** Why the lockspace could not be joined. */
  synchronized Optional<LeaseException> joinFailure() {
    return joinFailure;
  }

  /** The membership; present once the host lease was acquired. */
  synchronized Optional<Membership> membership() {
    return membership;
  }

  /** What was seen of the hosts so far, also during the join. */
  synchronized Optional<HostStatusTable> seenHosts() {
    return seenHosts;
  }

  synchronized void setSeenHosts(HostStatusTable table) {
    seenHosts = Optional.of(table);
  }

  /**
   * Records the io timeout in seconds that the record of our host id had before the join. The
   * length of the join's waits depends on it.
   */
  synchronized void setFormerIoTimeout(int ioTimeout) {
    formerIoTimeout = Math.max(formerIoTimeout, ioTimeout);
  }

  /** Why the lockspace is to be left; empty if that was not requested. */
  synchronized Optional<LossReason> leaving() {
    return leaving;
  }

  /**
   * Asks to leave the lockspace; only the first reason counts. A lockspace that is being resumed
   * has holders, so it is joined first, and then left like any other.
   */
  void leave(LossReason reason) {
    boolean cancel;
    synchronized (this) {
      leaving = Optional.of(leaving.orElse(reason));
      cancel = state == LockspaceState.ADDING && options.former().isEmpty();
    }
    if (cancel) {
      stop.cancel();
    }
    changed.raise();
  }

  /**
   * Called by the table: marks the lockspace as joined, unless a request to leave it came first.
   */
  synchronized boolean becomeJoined(Membership joined) {
    if (leaving.isPresent() && options.former().isEmpty()) {
      return false;
    }
    membership = Optional.of(joined);
    state = LockspaceState.JOINED;
    return true;
  }

  /** Called by the table when nobody uses the lockspace any more. */
  synchronized void becomeRemoving() {
    state = LockspaceState.REMOVING;
  }

  /**
   * Called by the table when the lockspace has ended. A late write may keep it on the removing
   * list.
   */
  synchronized void becomeEnded(Optional<LeaseException> failure) {
    state = LockspaceState.REMOVING;
    over = true;
    joinFailure = failure;
  }

  /** Records that the holders are being stopped. Returns true on the first call. */
  synchronized boolean beginKilling() {
    boolean first = !killing;
    killing = true;
    return first;
  }

  /**
   * Sets or clears a use flag.
   *
   * @throws LeaseException ENOSPC if a flag is to be set while the lockspace is not usable
   */
  void setUse(LockspaceUse use) throws LeaseException {
    boolean dead = membership().map(joined -> !joined.usable()).orElse(true);
    synchronized (this) {
      if (dead && (use == LockspaceUse.USED || use == LockspaceUse.USED_BY_ORPHANS)) {
        throw ErrorCode.ENOSPC.fault("lockspace " + spec.name() + " is failing or being removed");
      }
      switch (use) {
        case USED -> used = true;
        case UNUSED -> used = false;
        case USED_BY_ORPHANS -> usedByOrphans = true;
        case UNUSED_BY_ORPHANS -> usedByOrphans = false;
      }
    }
    changed.raise();
  }

  synchronized boolean used() {
    return used;
  }

  synchronized boolean usedByOrphans() {
    return usedByOrphans;
  }

  /** The state of this lockspace for the next process. */
  Resumption.Joined resumption() {
    // Read the lease's end last. If a renewal happens in between, the result has an older renewal
    // with a newer end, which is still correct.
    Resumption.Joined joined =
        Resumption.Joined.of(
            view(),
            membership().map(Membership::fileId).orElse(""),
            seenHosts().map(HostStatusTable::seen).orElse(List.of()));
    return joined.validUntil(term.validUntil());
  }

  /**
   * The state for the next process while the previous process's lease is being prolonged and the
   * storage has not answered yet; empty otherwise.
   */
  Optional<Resumption.Joined> prolongedResumption() {
    return options
        .former()
        .map(JoinOptions.Former::noted)
        .filter(noted -> state() == LockspaceState.ADDING && noted.validUntil().isPresent())
        .map(noted -> noted.validUntil(OptionalLong.of(term.runsOut())));
  }

  private Duration remainingOfFormer() {
    return prolongedResumption()
        .map(noted -> noted.left(services.clock().bootNanos()))
        .filter(Duration::isPositive)
        .orElse(Duration.ZERO);
  }

  /** A snapshot of the lockspace. */
  LockspaceView view() {
    Optional<HostLease> lease = membership().map(Membership::lease);
    boolean dead = lease.map(held -> held.check().isPresent()).orElse(false);
    Duration remaining = lease.map(HostLease::remaining).orElseGet(this::remainingOfFormer);
    boolean hasTerms = lease.isPresent() ? term.validUntil().isPresent() : remaining.isPositive();
    OptionalLong validUntil =
        hasTerms ? OptionalLong.of(term.expirySeconds()) : OptionalLong.empty();
    boolean survivesOutage = hasTerms && outages.isSurviving();
    synchronized (this) {
      return new LockspaceView(
          spec,
          state,
          membership.map(joined -> joined.member().generation()).orElse(0L),
          membership.isPresent()
              ? timing.ioTimeout()
              : Math.max(timing.ioTimeout(), formerIoTimeout),
          seenHosts.map(HostStatusTable::geometry),
          dead || leaving.isPresent(),
          membership.map(joined -> joined.file().missing()).orElse(false),
          killing,
          used,
          usedByOrphans,
          lease.flatMap(HostLease::corrupted).map(LeaseException::code),
          lease.map(held -> held.hold().timestamp()).orElse(0L),
          lease.map(HostLease::lastAttempt).orElse(0L),
          lease.flatMap(HostLease::lastFailure).map(LeaseException::code),
          options.user(),
          lease.map(held -> held.hold().bootNanos()).orElse(0L),
          remaining,
          membership.map(Membership::neverExpires).orElse(false),
          seenHosts.flatMap(HostStatusTable::identity),
          validUntil,
          survivesOutage);
    }
  }
}
