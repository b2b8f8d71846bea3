// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.spi;

import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.lease.HostViews;
import dev.leasehold.lease.LeaseEnvironment;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;

/**
 * A lockspace that this host has joined, as the code that holds leases in it sees it. One object
 * per join: after a removal and a new join there is a new object, and the old object stays dead.
 * Thread-safe; nothing here does I/O except {@link HostViews#readDelta}, {@link HostViews#census}
 * and {@link #checkPath}.
 */
public interface MemberLockspace extends ValidityCheck, HostViews {

  /** The name of the lockspace. */
  default Name name() {
    return spec().name();
  }

  /** Name, host id, path and offset. */
  LockspaceSpec spec();

  /** Our host id in the lockspace. */
  default long hostId() {
    return spec().hostId();
  }

  /** Our host id and generation, fixed for the life of this object. */
  default Member member() {
    return environment().member();
  }

  /** The times that are derived from the lockspace's io timeout. */
  default Timing timing() {
    return environment().timing();
  }

  /** The lockspace's sizes, which are the first guess for the sizes of its leases. */
  Geometry geometry();

  /**
   * The highest host id that was ever used, according to the last read of the area; at least our
   * own. A new lease needs room for this many hosts.
   */
  long highestHostIdUsed();

  /** This lockspace in the form that a Paxos lease needs; always the same object. */
  LeaseEnvironment environment();

  /**
   * Whether a lease may be granted now. This is the check of {@link #ensureValid}, without an
   * exception.
   */
  boolean usable();

  /**
   * Checks that the lockspace is joined, not failing, and our host lease has not run out by the
   * boot-time clock. Call this after every wait and every I/O, before a lease is reported as held.
   * If the host lease has expired, this call marks the lockspace as failed permanently.
   *
   * @throws LeaseException ENOSPC (-28) with the reason
   */
  @Override
  void ensureValid() throws LeaseException;

  /**
   * Checks that other hosts could see the lockspace's file at the last check, at most an io timeout
   * ago. Otherwise no new lease may be taken; held leases stay valid. Does no I/O.
   *
   * @throws LeaseException ENOSPC (-28) with the reason
   */
  void ensureNamed() throws LeaseException;

  /**
   * Checks on the storage that the lockspace's path still leads to its file. Call this before
   * creating a lease file (all files may have been removed while the lease is held), and after
   * opening one (the directory may have been unmounted, so that the file is on the local disk).
   *
   * @throws LeaseException as {@link #ensureNamed}; AIO_TIMEOUT if the storage does not answer
   */
  void checkPath() throws LeaseException;

  /**
   * Checks that the storage is not known to have split (docs/internals/split-storage.md). Otherwise
   * no holder may get a lease that it does not have yet; held leases stay valid. Right after a join
   * this may wait for the host's own disk.
   *
   * @throws LeaseException ENOSPC (-28) with the reason; AIO_TIMEOUT if that disk hangs
   */
  void ensureNotSplit() throws LeaseException;

  /**
   * Whether the lockspace is failing, being removed, or gone. Releases then skip the disk
   * (docs/spec/algorithms.md 3.5, 4.3).
   */
  boolean dead();

  /**
   * Sets the notification bit of a host for a while: it goes out with the next renewals, and makes
   * that host read the request records of the leases it holds (docs/spec/algorithms.md 3.9, 4.5).
   */
  void notifyHost(long hostId);
}
