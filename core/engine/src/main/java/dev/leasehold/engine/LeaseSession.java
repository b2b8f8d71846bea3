// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.spi.LockspaceDirectory;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.ondisk.LeaseException;
import java.util.ArrayList;
import java.util.List;

/**
 * The leases that this very process holds for itself, for programs that embed the engine; see
 * {@link LeaseManager#session}. Thread-safe; one command at a time, a second one is refused with
 * EBUSY.
 */
public final class LeaseSession implements AutoCloseable {

  private final Leases leases;
  private final LockspaceDirectory lockspaces;
  private final HolderId holder;

  LeaseSession(Leases leases, LockspaceDirectory lockspaces, HolderId holder) {
    this.leases = leases;
    this.lockspaces = lockspaces;
    this.holder = holder;
  }

  /** The id under which this session is registered as a holder. */
  public HolderId holder() {
    return holder;
  }

  /**
   * Acquires one lease.
   *
   * @throws LeaseException as {@link #acquire(List, AcquireOptions)}
   */
  public Lease acquire(LeaseRequest request) throws LeaseException {
    return acquire(List.of(request), AcquireOptions.DEFAULT).getFirst();
  }

  /**
   * Acquires all of these leases or none. When this method returns, the disk names this host as
   * their holder.
   *
   * @return the leases, in request order
   * @throws LeaseRefusedException if a lease is refused; it names the holder if that is known
   * @throws LeaseException ENOSPC if a lockspace is not joined or was lost
   */
  public List<Lease> acquire(List<LeaseRequest> requests, AcquireOptions options)
      throws LeaseException {
    // Look the lockspaces up before the acquire. If one is lost and rejoined meanwhile, the old
    // object still reports the loss.
    List<MemberLockspace> members = new ArrayList<>();
    for (LeaseRequest request : requests) {
      members.add(lockspaces.usable(request.where().id().lockspace()));
    }
    List<GrantedLease> granted =
        switch (leases.acquire(holder, new AcquireRequest(requests, options))) {
          case AcquireResult.Granted all -> all.leases();
          case AcquireResult.Refused refused -> throw new LeaseRefusedException(refused.refusal());
        };
    List<Lease> acquired = new ArrayList<>();
    for (GrantedLease held : granted) {
      acquired.add(new Lease(leases, holder, members.get(acquired.size()), held));
    }
    for (Lease lease : acquired) {
      lease.ensureValid();
    }
    return acquired;
  }

  /**
   * Releases every lease of this session.
   *
   * @throws LeaseException the fault of the last lease that was not released cleanly; the session
   *     no longer holds it either
   */
  public void releaseAll() throws LeaseException {
    leases.releaseAll(holder);
  }

  /** Ends the session; what it still holds is released in the background. Idempotent. */
  @Override
  public void close() {
    leases.unregister(holder);
  }
}
