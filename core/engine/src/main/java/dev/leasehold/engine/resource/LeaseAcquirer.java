// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.TakeOver;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.LeaseFiles.FileChangingException;
import dev.leasehold.lease.AcquireException;
import dev.leasehold.lease.AcquireTerms;
import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.LostOwner;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.lease.PendingRelease;
import dev.leasehold.lease.ReleaseTerms;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Acquires one lease on the disk (docs/spec/algorithms.md 3.7), from opening or making its file to
 * the check that the file's name still leads to what was acquired. Used once, by one task.
 *
 * @param waits the waits of the command, which can be cancelled
 */
record LeaseAcquirer(
    EngineContext context,
    LeaseFiles files,
    LeaseHolders holders,
    Releaser releaser,
    Resource resource,
    LeaseRequest request,
    AcquireOptions options,
    CommandWaits.Wait waits) {

  private static final Duration MAX_CREATION = Duration.ofSeconds(5);

  /** For how many transfers a lease may be unusable while another host creates or removes it. */
  private static final int TRANSFERS_OF_A_CHANGE = 4;

  /**
   * An acquisition without a time limit of its own is refused if the owner's outage terms would
   * make it wait this much longer than usual.
   */
  private static final Duration MAX_EXTRA_WAIT = Duration.ofMinutes(2);

  private static final Duration FIRST_PAUSE = Duration.ofMillis(5);
  private static final Duration MAX_PAUSE = Duration.ofMillis(250);

  /**
   * The lease was not acquired. The resource is given up, and its traces on the disk are being
   * undone.
   *
   * @param isCancelled whether it failed only because the wait was cancelled
   * @param freeAt when the lease will be free, if that is too late to wait for
   */
  record Failed(
      LeaseException why,
      Optional<LeaseHolder> culprit,
      boolean isCancelled,
      Optional<Instant> freeAt) {
    Failed(LeaseException why) {
      this(why, Optional.empty(), false, Optional.empty());
    }
  }

  /** Acquires the lease. Returns empty on success; the resource then knows what is held. */
  Optional<Failed> acquire() {
    try {
      acquireUntilSettled();
      return Optional.empty();
    } catch (AcquireException e) {
      return Optional.of(refused(e));
    } catch (LeaseException e) {
      giveUp(null);
      return Optional.of(new Failed(e));
    } catch (RuntimeException | Error e) {
      // A bug of ours must not leave the resource half acquired.
      giveUp(null);
      String message = "internal error while acquiring resource " + resource.id() + ": " + e;
      context.note(message);
      return Optional.of(new Failed(ErrorCode.ERROR.fault(message, e)));
    }
  }

  private void acquireUntilSettled() throws LeaseException {
    // Another host may need this long to create or remove a lease file.
    long window = Math.min(resource.member().timing().io().toNanos(), MAX_CREATION.toNanos());
    long end = Long.MAX_VALUE;
    Duration pause = FIRST_PAUSE;
    while (true) {
      try {
        acquireOnce();
        return;
      } catch (FileChangingException again) {
        // The window begins at the first change, because the attempt itself may have been slow.
        long now = context.clock().bootNanos();
        end = Math.min(end, now + window);
        long slowness = resource.member().latency().toNanos() * TRANSFERS_OF_A_CHANGE;
        if (now >= end + slowness || !waits.sleep(pause)) {
          throw again.reason();
        }
        pause = pause.multipliedBy(2);
        pause = pause.compareTo(MAX_PAUSE) < 0 ? pause : MAX_PAUSE;
      }
    }
  }

  private void acquireOnce() throws LeaseException, FileChangingException {
    resource.member().ensureNotSplit();
    OpenLease open = files.openOrMake(resource, request, waits);
    Optional<PaxosHold> born = open.lease().hold();
    resource.opened(open);
    born.ifPresent(hold -> resource.acquired(hold, context.clock().wallTime()));
    // If the directory was unmounted, this file lies below the mount point, where no other host
    // sees it.
    resource.member().checkPath();
    if (born.isEmpty()) {
      FormerOwner former = new FormerOwner();
      PaxosHold hold = ballot(open, former);
      resource.acquired(hold, context.clock().wallTime());
      checkName(open);
      former.reportTakeover();
    }
    if (options.has(Choice.LVB)) {
      readLvb(open);
    }
  }

  private PaxosHold ballot(OpenLease open, FormerOwner former)
      throws LeaseException, FileChangingException {
    context.table().recall(resource.id()).ifPresent(open.lease()::remember);
    try {
      return open.lease().acquire(terms(), waits, former);
    } catch (AcquireException e) {
      if (e.retract().isPresent() || open.unsettled() || resource.where().disks().size() > 1) {
        throw e;
      }
      boolean managed = request.create().isPresent();
      LeaseFiles.Unusable file = LeaseFiles.explain(resource, open, e, managed);
      if ((file.mayChange() && managed) || LeaseFiles.isStale(e)) {
        resource.closeDisks();
        throw new FileChangingException(file.why());
      }
      throw file.why();
    }
  }

  private AcquireTerms terms() {
    // A caller that does not wait, such as a cleanup, tries many leases, so small reads pay off.
    long noWait = options.has(Choice.OWNER_NOWAIT) ? 1 : 0;
    return AcquireTerms.of(request.mode())
        .with(Term.WANTED_LVER, request.wantLver().orElse(0))
        .with(Term.NEW_NUM_HOSTS, request.numHosts().orElse(0))
        .with(Term.SHARED_RETRIES, context.config().get(Setting.SHARED_RETRIES))
        .with(Term.EXPECTED_NUM_HOSTS, request.create().isPresent() ? CreatePolicy.SMALL : 0)
        .with(Term.LVB, options.has(Choice.LVB) ? 1 : 0)
        .with(Term.HANDOVER, options.has(Choice.HANDOVER) ? 1 : 0)
        .with(Term.OWNER_NO_WAIT, noWait)
        .with(Term.CENSUS, noWait);
  }

  /**
   * Checks that the name still leads to the acquired file. If the file was removed, and perhaps
   * recreated, since it was opened, the lease that we hold protects nothing.
   */
  private void checkName(OpenLease open) throws LeaseException, FileChangingException {
    if (files.namesLeadTo(open, resource)) {
      return;
    }
    // If the directory was only unmounted, other hosts still see the file. The lease is then
    // released like any other, with as many attempts as that takes.
    resource.member().checkPath();
    PendingRelease release = open.lease().release(ReleaseTerms.PLAIN);
    resource.opened(open);
    release.attempt();
    String path = resource.firstDisk().path();
    if (open.unsettled()) {
      throw new AcquireException(
          ErrorCode.AIO_TIMEOUT.fault(
              path + " was removed by another host, and our last write to it is still in flight"),
          Optional.of(release));
    }
    resource.closeDisks();
    throw new FileChangingException(
        ErrorCode.EAGAIN.fault(path + " is removed and created again again and again"));
  }

  /**
   * Reads the lock value block. An I/O error is only logged, and the value is then zero
   * (docs/spec/algorithms.md 3.7).
   */
  private void readLvb(OpenLease open) throws LeaseException {
    byte[] value;
    try {
      value = open.lease().readLvb();
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.EINVAL) {
        throw e;
      }
      context.note(
          "resource %s: its lock value block is taken as zero: %s"
              .formatted(resource.id(), e.getMessage()));
      value = new byte[resource.hold().orElseThrow().geometry().sectorSize()];
    }
    resource.lvbRead(value);
  }

  // ---- when the lease cannot be acquired ----

  /** Abandons the resource, and undoes whatever the acquisition may have left on the disk. */
  private void giveUp(@Nullable PendingRelease retract) {
    resource.abandon();
    if (retract != null) {
      releaser.retract(resource, retract);
    } else if (resource.hold().isPresent()) {
      releaser.now(resource, Optional.empty());
    } else if (resource.latePublication().isPresent()) {
      releaser.releaseIfItAppears(resource, resource.latePublication().get());
    } else {
      releaser.settle(resource);
    }
  }

  /**
   * Builds the refusal and gives the resource up. If finding the holder fails, the refusal just
   * lacks that explanation.
   */
  private Failed refused(AcquireException e) {
    try {
      return explained(e, !options.has(Choice.UNEXPLAINED));
    } catch (RuntimeException | Error fault) {
      context.note("who holds resource " + resource.id() + " cannot be determined: " + fault);
      return new Failed(e);
    } finally {
      giveUp(e.retract().orElse(null));
    }
  }

  /**
   * Explains why the lease was refused, and names its holder if {@code naming}. The disks must
   * still be open.
   */
  private Failed explained(AcquireException e, boolean naming) {
    Optional<CommandWaits.Reason> isCancelled =
        e.code() == ErrorCode.EPERM ? waits.reason() : Optional.empty();
    if (isCancelled.isPresent()) {
      LeaseException why = new LeaseException(isCancelled.get().code, isCancelled.get().message, e);
      Optional<LeaderRecord> awaited =
          waits.lastWait(resource).map(OwnerWait::leader).filter(_ -> naming);
      Optional<Instant> freeAt =
          waits
              .lastWait(resource)
              .filter(_ -> isCancelled.get() == CommandWaits.Reason.OWNER_TAKES_LONG)
              .map(wait -> wait.untilBootNanos() - context.clock().bootNanos())
              .map(context.clock().wallTime()::plusNanos);
      Optional<LeaseHolder> owner = awaited.flatMap(leader -> holders.owner(resource, leader));
      return new Failed(why, owner, freeAt.isEmpty(), freeAt);
    }
    if (!naming) {
      return new Failed(e);
    }
    Optional<LeaseHolder> culprit =
        switch (e.code()) {
          case ACQUIRE_IDLIVE,
              ACQUIRE_OWNED,
              ACQUIRE_OWNED_NO_TIMEOUT,
              ACQUIRE_OTHER,
              ACQUIRE_SHRETRY,
              ACQUIRE_OWNED_RETRY ->
              e.leader().flatMap(leader -> holders.owner(resource, leader));
          case EAGAIN -> holders.sharer(resource);
          default -> Optional.empty();
        };
    return new Failed(e, culprit, false, Optional.empty());
  }

  /**
   * Passes on what one acquisition learns about the lease's former owner. Waits are reported at
   * once, a takeover only when the lease is ours. Used by one task.
   */
  private final class FormerOwner implements OwnerWait.Listener {
    private @Nullable LostOwner lost;

    @Override
    public void waiting(OwnerWait owner) {
      waits.observe(owner);
      options.progress().waitingForDeadHost(request, owner);
      ResourceId lease = request.where().id();
      HolderLabel who = options.label().orElse(HolderLabel.NONE);
      context.notifyListeners(listener -> listener.ownerUnresponsive(lease, owner, who));
      if (resource.member().timing().promises().isStorageSplit()) {
        waits.cancel(CommandWaits.Reason.STORAGE_SPLIT);
      } else if (options.maxWait().isEmpty() && takesLong(owner)) {
        waits.cancel(CommandWaits.Reason.OWNER_TAKES_LONG);
      }
    }

    /**
     * Whether the owner's outage terms make the wait too long. False until the owner has missed a
     * renewal: it may well be alive, and the refusal should then say so. If the owner has
     * witnesses, it is false until the usual time has passed, because they may then publish that
     * the owner is dead.
     */
    private boolean takesLong(OwnerWait owner) {
      Timing timing = resource.member().timing();
      long now = context.clock().bootNanos();
      boolean hasWitnesses =
          owner.delta().outageTerms().filter(terms -> !terms.witnesses().isEmpty()).isPresent();
      Duration certain =
          timing.renewedWithin(0).plus(hasWitnesses ? timing.hostDead(0) : Duration.ZERO);
      return owner.delta().hasLeaseholdFormat()
          && now - owner.sinceBootNanos() > certain.toNanos()
          && owner.untilBootNanos() - now > timing.hostDead(0).plus(MAX_EXTRA_WAIT).toNanos();
    }

    @Override
    public void tookOver(LostOwner owner) {
      lost = owner;
    }

    /** Reports the takeover, if there was one. Call this when the lease is ours. */
    void reportTakeover() {
      LostOwner owner = lost;
      if (owner != null) {
        context
            .holders()
            .get(waits.holder())
            .map(us -> new TakeOver(request, owner, us.process().pid(), us.label()))
            .ifPresent(news -> context.notifyListeners(listener -> listener.leaseTakenOver(news)));
      }
    }
  }
}
