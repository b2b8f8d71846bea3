// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.TakeOver;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.LeaseFiles.FileChanging;
import dev.leasehold.lease.AcquireException;
import dev.leasehold.lease.AcquireTerms;
import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.LostOwner;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.lease.PendingRelease;
import dev.leasehold.lease.ReleaseTerms;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Acquires one lease on the disk (docs/spec/algorithms.md 3.7), from opening or making its file to
 * the check that the file's name still leads to what was acquired. Thread-safe; each resource is
 * acquired by one command.
 */
record LeaseAcquirer(
    EngineContext context, LeaseFiles files, LeaseHolders holders, Releaser releaser) {

  private static final Duration LONGEST_CREATION = Duration.ofSeconds(5);
  private static final Duration FIRST_PAUSE = Duration.ofMillis(5);
  private static final Duration LONGEST_PAUSE = Duration.ofMillis(250);

  /** How the acquisition of one lease ended. */
  sealed interface Result {
    /** The leader record (or the mode block) names us; the resource knows what is held. */
    record Held() implements Result {}

    /**
     * It is not held. What is to be undone on the disk is being undone, and the resource is given
     * up.
     *
     * @param calledOff only because the wait was called off
     */
    record Failed(LeaseException why, Optional<LeaseHolder> culprit, boolean calledOff)
        implements Result {}
  }

  /** Acquires a lease; the waits of the command can be called off. */
  Result acquire(
      Resource resource, LeaseRequest request, AcquireOptions options, CommandWaits.Wait wait) {
    try {
      acquireUntilSettled(resource, request, options, wait);
      return new Result.Held();
    } catch (AcquireException e) {
      return refused(resource, e, options, wait);
    } catch (LeaseException e) {
      giveUp(resource, null);
      return new Result.Failed(e, Optional.empty(), false);
    } catch (RuntimeException | Error e) {
      // A fault of our own must not leave the resource in limbo.
      giveUp(resource, null);
      String words = "internal error while acquiring resource " + resource.id() + ": " + e;
      context.note(words);
      return new Result.Failed(ErrorCode.ERROR.fault(words, e), Optional.empty(), false);
    }
  }

  private void acquireUntilSettled(
      Resource resource, LeaseRequest request, AcquireOptions options, CommandWaits.Wait wait)
      throws LeaseException {
    // Another host may need as long to make or to remove a lease file.
    long window = Math.min(resource.member().timing().io().toNanos(), LONGEST_CREATION.toNanos());
    long end = context.clock().bootNanos() + window;
    Duration pause = FIRST_PAUSE;
    while (true) {
      try {
        acquireOnce(resource, request, options, wait);
        return;
      } catch (FileChanging again) {
        if (context.clock().bootNanos() >= end || !wait.sleep(pause)) {
          throw again.reason();
        }
        pause = pause.multipliedBy(2);
        pause = pause.compareTo(LONGEST_PAUSE) < 0 ? pause : LONGEST_PAUSE;
      }
    }
  }

  private void acquireOnce(
      Resource resource, LeaseRequest request, AcquireOptions options, CommandWaits.Wait wait)
      throws LeaseException, FileChanging {
    LeaseFiles.Opened file = files.openOrMake(resource, request, wait);
    resource.opened(file.open());
    file.born().ifPresent(hold -> resource.acquired(hold, context.clock().wallTime()));
    // If the directory was unmounted, this file was found or made below: no other host sees it.
    resource.member().lookAtName();
    if (file.born().isEmpty()) {
      FormerOwner former = new FormerOwner(request, options, wait);
      PaxosHold hold = ballot(resource, file.open(), request, options, former);
      resource.acquired(hold, context.clock().wallTime());
      checkName(resource, file.open());
      former.tellTakeOver();
    }
    if (options.has(Choice.LVB)) {
      readLvb(resource, file.open());
    }
  }

  private PaxosHold ballot(
      Resource resource,
      OpenLease open,
      LeaseRequest request,
      AcquireOptions options,
      FormerOwner former)
      throws LeaseException, FileChanging {
    context.table().recall(resource.id()).ifPresent(open.lease()::remember);
    try {
      return open.lease().acquire(terms(request, options), former.wait, former);
    } catch (AcquireException e) {
      if (e.retract().isPresent() || open.unsettled() || resource.where().disks().size() > 1) {
        throw e;
      }
      boolean managed = request.create().isPresent();
      LeaseFiles.Unusable file = LeaseFiles.explain(resource, open, e, managed);
      if ((file.mayChange() && managed) || LeaseFiles.isStale(e)) {
        close(resource, open);
        throw new FileChanging(file.why());
      }
      throw file.why();
    }
  }

  private AcquireTerms terms(LeaseRequest request, AcquireOptions options) {
    // Who does not wait has many leases to try, like a cleanup: small reads count there.
    long noWait = options.has(Choice.OWNER_NOWAIT) ? 1 : 0;
    return AcquireTerms.of(request.mode())
        .with(Term.WANTED_LVER, request.wantLver().orElse(0))
        .with(Term.NEW_NUM_HOSTS, request.numHosts().orElse(0))
        .with(Term.SHARED_RETRIES, context.config().get(Setting.SHARED_RETRIES))
        .with(Term.EXPECTED_NUM_HOSTS, request.create().isPresent() ? CreatePolicy.SMALL : 0)
        .with(Term.LVB, options.has(Choice.LVB) ? 1 : 0)
        .with(Term.OWNER_NO_WAIT, noWait)
        .with(Term.CENSUS, noWait);
  }

  /**
   * The file may have been removed, and made anew, between its opening and its acquisition: then
   * what we hold is nothing.
   */
  private void checkName(Resource resource, OpenLease open) throws LeaseException, FileChanging {
    if (files.namesLeadTo(open, resource)) {
      return;
    }
    PendingRelease release = open.lease().release(ReleaseTerms.PLAIN);
    resource.opened(open);
    release.attempt();
    String path = resource.firstDisk().path();
    if (open.unsettled()) {
      throw ErrorCode.AIO_TIMEOUT.fault(
          path + " was removed by another host, and our last write to it is still in flight");
    }
    close(resource, open);
    throw new FileChanging(
        ErrorCode.EAGAIN.fault(path + " is removed and made anew again and again"));
  }

  private static void close(Resource resource, OpenLease open) {
    resource.opened(null);
    open.close();
  }

  /** Errors are only told (docs/spec/algorithms.md 3.7): the value is then zero. */
  private void readLvb(Resource resource, OpenLease open) throws LeaseException {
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
      value = new byte[sectorSize(resource)];
    }
    resource.lvbRead(value);
  }

  private static int sectorSize(Resource resource) {
    return resource
        .hold()
        .map(PaxosHold::geometry)
        .orElse(resource.member().geometry())
        .sectorSize();
  }

  // ---- when it cannot be had ----

  /** The resource is nobody's any more; what may still happen on the disk is dealt with. */
  private void giveUp(Resource resource, @Nullable PendingRelease retract) {
    resource.abandon();
    if (retract != null) {
      releaser.retract(resource, retract);
    } else if (resource.hold().isPresent()) {
      releaser.now(resource, Optional.empty());
    } else if (resource.latePublication().isPresent()) {
      releaser.releaseIfItAppears(resource);
    } else {
      releaser.settle(resource);
    }
  }

  /** A fault while the words are looked for costs the words, never the refusal. */
  private Result.Failed refused(
      Resource resource, AcquireException e, AcquireOptions options, CommandWaits.Wait wait) {
    try {
      return explained(resource, e, !options.has(Choice.UNEXPLAINED), wait);
    } catch (RuntimeException | Error fault) {
      context.note("who holds resource " + resource.id() + " cannot be told: " + fault);
      return new Result.Failed(e, Optional.empty(), false);
    } finally {
      giveUp(resource, e.retract().orElse(null));
    }
  }

  /** Why the lease was refused, and because of whom if that is asked; its disks are still open. */
  private Result.Failed explained(
      Resource resource, AcquireException e, boolean naming, CommandWaits.Wait wait) {
    Optional<CommandWaits.Reason> calledOff =
        e.code() == ErrorCode.EPERM ? wait.reason() : Optional.empty();
    if (calledOff.isPresent()) {
      LeaseException why = new LeaseException(calledOff.get().code, calledOff.get().words, e);
      Optional<LeaseHolder> owner =
          naming
              ? wait.lastLeader(resource).flatMap(leader -> holders.owner(resource, leader))
              : Optional.empty();
      return new Result.Failed(why, owner, true);
    }
    if (!naming) {
      return new Result.Failed(e, Optional.empty(), false);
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
    return new Result.Failed(e, culprit, false);
  }

  /**
   * What one acquisition hears of the owner it comes after: who waits is told at once, whoever
   * listens to the engine when the lease is ours. Used by one task.
   */
  private final class FormerOwner implements OwnerWait.Listener {
    private final LeaseRequest request;
    private final AcquireOptions options;
    private final CommandWaits.Wait wait;
    private @Nullable LostOwner lost;

    FormerOwner(LeaseRequest request, AcquireOptions options, CommandWaits.Wait wait) {
      this.request = request;
      this.options = options;
      this.wait = wait;
    }

    @Override
    public void waiting(OwnerWait owner) {
      wait.saw(owner);
      options.progress().waitingForDeadHost(request, owner);
      ResourceId lease = request.where().id();
      HolderLabel who = options.label().orElse(HolderLabel.NONE);
      context.tell(ear -> ear.ownerSilent(lease, owner, who));
    }

    @Override
    public void tookOver(LostOwner owner) {
      lost = owner;
    }

    /** To be called when the lease is ours. */
    void tellTakeOver() {
      LostOwner owner = lost;
      if (owner != null) {
        context
            .holders()
            .get(wait.holder())
            .map(us -> new TakeOver(request, owner, us.process().pid(), us.label()))
            .ifPresent(news -> context.tell(ear -> ear.leaseTakenOver(news)));
      }
    }
  }
}
