// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.lease.AcquireException;
import dev.leasehold.lease.AcquireTerms;
import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.Pause;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.lease.PaxosLease;
import dev.leasehold.lease.PendingRelease.Attempt;
import dev.leasehold.ondisk.LeaseException;
import java.util.Optional;

/**
 * Makes the name of a held lease lead to that lease again, after somebody has removed or replaced
 * its file. Other hosts find a lease only by its name, so until then it protects nothing.
 *
 * <p>No file is overwritten. A missing file is created as a disk's first lease is: complete and
 * held, and only if the name is still free. Any other file is acquired by an ordinary ballot. If
 * that fails, the holders keep the old file, so that a loss of the lockspace still stops them.
 * Thread-safe.
 */
record RestoreCommand(EngineContext context, LeaseFiles files, HolderNotes notes) {

  /** See {@link Leases#hasLostFile}. */
  boolean isNeeded(Resource resource) throws LeaseException {
    if (resource.inUse().isEmpty() || !resource.takeDiskForNote()) {
      return false;
    }
    try {
      if (withoutName(resource).isEmpty()) {
        return false;
      }
      resource.member().checkPath(); // Other hosts still see the files of an unmounted directory.
      return true;
    } finally {
      resource.giveDisk();
    }
  }

  /** Returns the lease if it is held, is not being changed, and has lost its name. */
  private Optional<Resource.InUse> withoutName(Resource resource) throws LeaseException {
    Optional<Resource.InUse> lease =
        resource.inUse().filter(it -> !resource.hasFailedConversion() && !it.open().unsettled());
    return lease.isEmpty() || files.namesLeadTo(lease.get().open(), resource)
        ? Optional.empty()
        : lease;
  }

  /** See {@link Leases#restoreFile}. */
  boolean run(Resource resource, CreatePolicy policy) throws LeaseException {
    if (!resource.takeDiskIfKept()) {
      return false;
    }
    try {
      Optional<Resource.InUse> old = withoutName(resource);
      if (old.isEmpty()) {
        return false;
      }
      Pause pause = context.waits().whileAlive(resource.member());
      OpenLease named = files.putBack(resource, old.get().hold(), policy, pause);
      try {
        resource.restored(named, hold(resource, named.lease(), pause));
      } catch (LeaseException e) {
        named.awaitSettled();
        named.close();
        throw e;
      }
      old.get().open().close();
    } finally {
      resource.giveDisk();
    }
    context.journal().writeIfPossible();
    notes.refresh(resource);
    return true;
  }

  /** Takes over a lease that names this host already, and acquires any other. */
  private static PaxosHold hold(Resource resource, PaxosLease lease, Pause pause)
      throws LeaseException {
    Optional<PaxosHold> own =
        lease.hold().isPresent() ? lease.hold() : lease.resume(resource.mode(), pause);
    if (own.isPresent()) {
      return own.get();
    }
    AcquireTerms terms = AcquireTerms.of(resource.mode()).with(Term.OWNER_NO_WAIT, 1);
    try {
      return lease.acquire(terms, pause, OwnerWait.Listener.SILENT);
    } catch (AcquireException e) {
      while (e.retract()
              .filter(it ->
                  it.attempt() instanceof Attempt.StillPending still
                      && !LeaseFiles.isStale(still.cause()))
              .isPresent()
          && pause.sleep(resource.member().timing().io())) {
        // Another host could otherwise complete our ballot, and nobody would release that lease.
      }
      throw e;
    }
  }
}
