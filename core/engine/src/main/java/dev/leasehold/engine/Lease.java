// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;

/** One lease of a {@link LeaseSession}. Thread-safe. */
public final class Lease {

  private final Leases leases;
  private final HolderId holder;
  private final MemberLockspace lockspace;
  private volatile GrantedLease held;
  private volatile HoldMode currentMode;
  private volatile boolean released;

  Lease(Leases leases, HolderId holder, MemberLockspace lockspace, GrantedLease held) {
    this.leases = leases;
    this.holder = holder;
    this.lockspace = lockspace;
    this.held = held;
    this.currentMode = held.mode();
  }

  /** The resource that this lease protects. */
  public ResourceId resource() {
    return held.where().id();
  }

  /** The mode in which the lease is held now. A failed {@link #convert} may have changed it. */
  public HoldMode mode() {
    return currentMode;
  }

  /**
   * The version of the lease. It is higher than that of every earlier exclusive owner, so it can
   * serve as a fencing token. This guarantee covers the versions that owners were given; the leader
   * record on the disk may for a moment show an older one, when a slow host writes it late
   * (docs/spec/algorithms.md 3.5). The version of a shared lease is no fencing token.
   */
  public long lver() {
    return held.lver();
  }

  /**
   * Checks that the lease was not released and that our host lease is still valid. It uses the
   * clock that counts suspended time, so it is right immediately after any pause of this process.
   * It does no I/O, and is cheap enough to call before every step. The step itself must be short
   * compared with the time that {@link LeaseListener#atRisk} gives.
   *
   * @throws LeaseException ENOSPC (-28) if the lease is lost; ENOENT (-2) if it was released
   */
  public void ensureValid() throws LeaseException {
    if (released) {
      throw ErrorCode.ENOENT.fault("the lease on " + resource() + " was released");
    }
    lockspace.ensureValid();
  }

  /**
   * Changes the mode of the lease; see {@link Leases#convert} for its mode after a failure.
   *
   * @throws LeaseException EALREADY if the lease has that mode; EAGAIN if others share it; the
   *     other errors of an acquisition
   */
  public void convert(HoldMode mode) throws LeaseException {
    try {
      held = leases.convert(holder, resource(), mode, /* ownerNowait= */ false);
    } finally {
      // A lease that the engine no longer knows must not count as exclusive either.
      currentMode = leases.modeOf(holder, resource()).orElse(HoldMode.SHARED);
    }
  }

  /**
   * Releases the lease. The caller no longer holds it, even if this throws.
   *
   * @throws LeaseException AIO_TIMEOUT (-202) if the release continues in the background; the other
   *     errors of a release
   */
  public void release() throws LeaseException {
    released = true;
    leases.release(holder, List.of(resource()));
  }
}
