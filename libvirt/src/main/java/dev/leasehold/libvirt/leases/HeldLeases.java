// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/**
 * The leases of one guest's process in the engine, and the commands that change them. It decides
 * nothing about which leases the guest should have. Only one command may run at a time; the queries
 * are thread-safe.
 */
record HeldLeases(LeaseManager manager, DiskLeases.World world, Guest guest, HolderId id, Log log) {
  /** How long to wait while this host is changing a lease, or while a cleanup holds it. */
  private static final Duration TRANSIENT_WAIT = Duration.ofSeconds(5);

  /** How long to wait for another guest that has just closed a disk to release its lease. */
  private static final Duration OTHER_GUEST = Duration.ofMillis(500);

  private static final Duration FIRST_PAUSE = Duration.ofMillis(5);
  private static final Duration MAX_PAUSE = Duration.ofMillis(100);

  StoreWaits waits() {
    return new StoreWaits(manager, world);
  }

  /**
   * All leases of the guest.
   *
   * @throws LeaseFailure if they are not known yet, because the daemon was restarted
   */
  List<GrantedLease> all() throws LeaseFailure {
    Retries retries = new Retries();
    while (true) {
      try {
        return manager.leases().inquire(id);
      } catch (LeaseException e) {
        if (e.code() != ErrorCode.EBUSY) {
          throw hasEnded(e.code()) ? ended() : Refusals.of("the leases of " + guest, e);
        }
        if (!retries.pauseWithin(TRANSIENT_WAIT)) {
          throw LeaseFailure.unavailable(
              "the daemon was restarted, and the storage has not told it yet which leases guest "
                  + guest.name()
                  + " has; try again in some seconds");
        }
      }
    }
  }

  /** Whether the daemon was restarted, and has not yet read the guest's leases from the storage. */
  boolean areUnknown() {
    try {
      List<GrantedLease> _ = manager.leases().inquire(id);
      return false;
    } catch (LeaseException e) {
      return e.code() == ErrorCode.EBUSY;
    }
  }

  /** How the guest holds a lease; empty if it does not. */
  Optional<HoldMode> mode(ResourceId lease) {
    return manager.leases().modeOf(id, lease);
  }

  /** Whether the guest holds a lease in exactly this mode. */
  boolean holds(ResourceId lease, HoldMode mode) {
    return mode(lease).equals(Optional.of(mode));
  }

  /** The location of the disk lease that the guest holds under this name. */
  Optional<ResourceLocation> named(Name lease) throws LeaseFailure {
    return all().stream()
        .map(GrantedLease::where)
        .filter(where -> StoreAddress.isStore(where.id().lockspace().toString()))
        .filter(where -> where.id().resource().sameName(lease))
        .findFirst();
  }

  /**
   * Who holds a lease, on any host; without hosts that are known to be dead or to have joined anew
   * since. Blocks on storage.
   *
   * @throws LeaseFailure if the lease cannot be read, so that its holders are unknown
   */
  List<LeaseHolder> holdersOf(ResourceLocation lease) throws LeaseFailure {
    try {
      return manager.leases().whoHolds(lease).stream()
          .filter(holder -> holder.alive().orElseGet(() -> !isReplaced(holder, lease)))
          .toList();
    } catch (LeaseException e) {
      Refusals.requireAnswer("lease " + lease.id(), e);
      return List.of();
    }
  }

  private boolean isReplaced(LeaseHolder holder, ResourceLocation lease) {
    try {
      return manager.lockspaces().hostStatus(lease.id().lockspace()).stream()
          .anyMatch(it -> it.hostId() == holder.hostId() && it.generation() > holder.generation());
    } catch (LeaseException e) {
      return false;
    }
  }

  /** Whether the guest holds a lease in the mode that it needs, or in a stronger one. */
  boolean meets(Need need) {
    return mode(need.id())
        .filter(mode -> mode == HoldMode.EXCLUSIVE || need.mode() == HoldMode.SHARED)
        .isPresent();
  }

  /** Returns the leases that the guest holds for an image or a lease element. */
  List<ResourceLocation> leasesFor(Wanted.Key key) {
    return manager.leases().snapshot().leases().stream()
        .filter(lease -> key.isOf(lease) && mode(lease.where().id()).isPresent())
        .map(LeaseSnapshot::where)
        .toList();
  }

  /** Fails if this host has lost its host lease in the lockspace of {@code need}. */
  void requireValid(Need need) throws LeaseFailure {
    try {
      manager.lockspaces().ensureValid(need.id().lockspace());
    } catch (LeaseException e) {
      throw LeaseFailure.unavailable(need.described(), e);
    }
  }

  /**
   * Acquires all of these leases or none. Only the shares that a migration has handed over are kept
   * after a refusal, because their source may have left them by then.
   *
   * @param sameGuest for how long to try again while another process of this guest has one of them
   * @return why they were refused, if they were
   * @throws LeaseFailure if the guest's process has ended
   */
  Optional<Refusal> acquire(List<LeaseRequest> requests, AcquireOptions options, Duration sameGuest)
      throws LeaseFailure {
    List<ResourceId> fresh =
        requests.stream().map(it -> it.where().id()).filter(it -> mode(it).isEmpty()).toList();
    // If two hosts start one guest at the same moment, the first exclusive lease picks the winner.
    Optional<LeaseRequest> first =
        requests.stream().filter(it -> it.mode() == HoldMode.EXCLUSIVE).findFirst();
    Optional<Refusal> refusal =
        first.isPresent()
            ? acquireAfter(first.get(), requests, options, sameGuest)
            : acquireTogether(requests, options, sameGuest);
    if (refusal.isPresent() && !options.choices().contains(Choice.HANDOVER)) {
      release(fresh.stream().filter(lease -> mode(lease).isPresent()).toList());
    }
    return refusal;
  }

  /** Acquires one of the requested leases first, with retries, and then the others. */
  private Optional<Refusal> acquireAfter(
      LeaseRequest first, List<LeaseRequest> requests, AcquireOptions options, Duration sameGuest)
      throws LeaseFailure {
    Retries retries = new Retries();
    Optional<Refusal> refusal = attempt(List.of(first), options);
    while (refusal.isPresent() && retries.pauseWithin(maxWait(refusal.get(), sameGuest))) {
      refusal = attempt(List.of(first), options);
    }
    List<LeaseRequest> others = requests.stream().filter(it -> !it.equals(first)).toList();
    return refusal.isPresent() ? refusal : acquireTogether(others, options, sameGuest);
  }

  /**
   * Acquires leases in parallel. If a lease is refused, only that lease is retried, because each
   * acquisition gives a lease a new version, and a failover relies on getting the very next
   * version.
   */
  private Optional<Refusal> acquireTogether(
      List<LeaseRequest> requests, AcquireOptions options, Duration sameGuest) throws LeaseFailure {
    Optional<Refusal> refusal = attempt(requests, options);
    Optional<LeaseRequest> worthWaiting =
        refusal
            .filter(why -> maxWait(why, sameGuest).isPositive())
            .map(why -> requests.get(why.index().orElse(0)));
    return worthWaiting.isPresent()
        ? acquireAfter(worthWaiting.get(), requests, options, sameGuest)
        : refusal;
  }

  private Optional<Refusal> attempt(List<LeaseRequest> requests, AcquireOptions options)
      throws LeaseFailure {
    AcquireRequest request = new AcquireRequest(requests, options.with(Choice.REENTRANT));
    if (requests.isEmpty()
        || !(manager.leases().acquire(id, request) instanceof AcquireResult.Refused(Refusal why))) {
      return Optional.empty();
    }
    if (hasEnded(why.code())) {
      throw ended();
    }
    return Optional.of(why);
  }

  /** Like {@link #acquire}, but waits neither for a guest nor for a host that may be dead. */
  Optional<Refusal> tryAcquire(List<LeaseRequest> requests) throws LeaseFailure {
    return acquire(requests, AcquireOptions.DEFAULT.withoutWaiting(), Duration.ZERO);
  }

  private Duration maxWait(Refusal refusal, Duration sameGuest) {
    Optional<LeaseHolder> culprit = refusal.culprit();
    if (!refusal.code().isInUse()) {
      return Duration.ZERO;
    }
    if (refusal.code() == ErrorCode.EBUSY
        || (refusal.code() == ErrorCode.EAGAIN && culprit.map(LeaseHolder::local).orElse(true))
        || culprit.flatMap(LeaseHolder::who).filter(Claim.HOLDER::equals).isPresent()) {
      return TRANSIENT_WAIT.plus(waits().changeTime());
    }
    // A holder without a note may be this guest or another: sanlock's daemon writes no notes.
    boolean isSameGuest =
        culprit
            .filter(holder -> !holder.local())
            .flatMap(LeaseHolder::guestUuid)
            .filter(guest.uuid()::equals)
            .isPresent();
    return isSameGuest || sameGuest.compareTo(OTHER_GUEST) > 0 ? sameGuest : OTHER_GUEST;
  }

  /**
   * Converts shared leases to exclusive ones, all at the same time. After a failure, some of them
   * may be exclusive.
   *
   * @param maxWait for how long to try again while another holder shares a lease
   */
  void strengthen(List<Need> needs, Duration maxWait) throws LeaseFailure {
    Retries retries = new Retries();
    List<Need> left = needs;
    while (!left.isEmpty()) {
      try {
        manager
            .leases()
            .convertAll(id, left.stream().map(Need::id).distinct().toList(), HoldMode.EXCLUSIVE);
        return;
      } catch (LeaseException e) {
        List<Need> failed = left.stream().filter(it -> !meets(it)).toList();
        if (failed.isEmpty() || !e.code().isInUse() || !retries.pauseWithin(maxWait)) {
          throw Refusals.of((failed.isEmpty() ? left : failed).getFirst().described(), e);
        }
        left = failed;
      }
    }
  }

  /**
   * Converts exclusive leases to shared ones, all at the same time.
   *
   * @return false if one of them stays exclusive. That is safe, because it only keeps other guests
   *     off the disk
   */
  boolean weaken(List<ResourceId> leases) {
    try {
      if (!leases.isEmpty()) {
        manager.leases().convertAll(id, leases, HoldMode.SHARED);
      }
      return true;
    } catch (LeaseException e) {
      log.warn(guest + ": a lease stays exclusive: " + e.detail());
      return false;
    }
  }

  /** Releases leases. A release that cannot be completed now continues in the background. */
  void release(Collection<ResourceId> leases) {
    try {
      if (!leases.isEmpty()) {
        manager.leases().release(id, List.copyOf(leases));
      }
    } catch (LeaseException e) {
      log.debug(guest + ": release: " + e.detail());
    }
  }

  private static boolean hasEnded(ErrorCode code) {
    return code == ErrorCode.ESRCH || code == ErrorCode.ESTALE || code == ErrorCode.ENOTTY;
  }

  private LeaseFailure ended() {
    return LeaseFailure.unavailable(
        "process " + guest.pid() + " of guest " + guest.name() + " has ended");
  }

  /**
   * The pauses between the attempts of one command. They start short, as a guest may be waiting.
   */
  private final class Retries {
    private Optional<Long> firstFailure = Optional.empty();
    private Duration pause = FIRST_PAUSE;

    /**
     * Pauses and returns true, unless the limit has passed since the first failure. On slow storage
     * a limit other than zero grows by the time that a release takes there.
     */
    boolean pauseWithin(Duration limit) {
      long now = world.clock().bootNanos();
      long begun = firstFailure.orElse(now);
      firstFailure = Optional.of(begun);
      if (limit.isZero() || now - begun >= limit.plus(waits().releaseTime()).toNanos()) {
        return false;
      }
      world.tasks().sleep(pause);
      pause = pause.compareTo(MAX_PAUSE) < 0 ? pause.multipliedBy(2) : pause;
      return true;
    }
  }
}
