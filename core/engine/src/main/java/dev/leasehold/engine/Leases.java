// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.ForceMode;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;

/**
 * Registers holders, and runs all commands on leases and their resources.
 *
 * <p>Every method may be called from any task, without locks held. Some methods block on storage,
 * and say so; each such wait is bounded by the io timeout of the lockspace concerned. A {@link
 * LeaseException} carries the code that clients of the sanlock socket see (docs/spec/algorithms.md
 * A.3) and a human-readable message.
 *
 * <p>Commands of one holder run one at a time: a second one is refused with EBUSY, one for a holder
 * that is not registered with ESRCH, one for a holder that has ended with ESTALE.
 */
public interface Leases {

  // ---- holders (docs/spec/algorithms.md 5.1) ----

  /**
   * Registers a live process.
   *
   * @param lifetime what ends the registration besides {@link #unregister}
   * @param label the name of the holder, for status, notes and messages
   * @throws LeaseException ESRCH if there is no such process; EINVAL for a pid that is not positive
   */
  HolderId register(int pid, Lifetime lifetime, HolderLabel label) throws LeaseException;

  /**
   * Replaces the restrictions of a holder.
   *
   * @throws LeaseException ESRCH if the holder is not registered
   */
  void restrict(HolderId holder, Restrictions restrictions) throws LeaseException;

  /**
   * Stores what a server needs to keep serving a holder if this process is killed. The next process
   * finds it in {@link dev.leasehold.engine.holder.HolderSnapshot#memo}. Unknown holders are
   * ignored.
   */
  void remember(HolderId holder, String memo);

  /**
   * Like {@link #remember}, for a memo that the next process must find.
   *
   * @throws LeaseException if the journal cannot be written
   */
  void rememberOrFail(HolderId holder, String memo) throws LeaseException;

  /**
   * Makes a registration with {@link Lifetime#CONNECTION} end with its process, because its
   * connection was lost when the previous daemon exited. Unknown holders are ignored.
   */
  void endWithProcess(HolderId holder);

  /**
   * Lets a holder be <i>retained</i> after its process has exited: it stays registered, and keeps
   * its leases until {@link #unregister} or {@link #passOn}, or until one of them is lost. The
   * journal lists it like any other holder.
   *
   * @param isRetained is asked once, when the holder has ended; it must not block. If it says no,
   *     the leases are released as usual. It is not asked if the holder has no lease, or a lost one
   */
  void retainAfterExit(HolderId holder, BooleanSupplier isRetained);

  /**
   * Chooses the holders of the previous process that are {@linkplain #retainAfterExit retained} if
   * they have exited. Call this before {@link LeaseManager#resume}.
   */
  void retainResumed(Predicate<HolderSnapshot> isRetained);

  /** Returns the holders that are {@linkplain #retainAfterExit retained} now. */
  List<HolderSnapshot> retained();

  /**
   * Ends a retained holder, so that a successor on this host can adopt its leases without a gap.
   * They become orphans, and the caller must release those that nobody adopts ({@link
   * #releaseOrphans}). Unlike persistent leases they are released if this program is restarted.
   *
   * @return those leases; none if the holder is not retained
   */
  List<GrantedLease> passOn(HolderId holder);

  /**
   * Sets the program to run in place of SIGTERM; leases acquired earlier keep their former program
   * for GRACEFUL requests. Counts as a command of the holder, of which only one runs at a time.
   *
   * @throws LeaseException ESRCH if the holder is not registered, ESTALE if it has ended, or EBUSY
   *     if another command is running for it
   */
  void setKillPath(HolderId holder, KillPath killPath) throws LeaseException;

  /**
   * Ends a registration: its leases are given up in the background, persistent ones become orphans
   * (docs/spec/algorithms.md 5.3). Never blocks. Unknown holders are ignored.
   */
  void unregister(HolderId holder);

  // ---- leases of a holder ----

  /**
   * Acquires all leases of the request or none (docs/spec/algorithms.md 3.7, 5.4). Blocks until the
   * result is known. Waiting for a dead owner takes 8 io timeouts plus the watchdog fire timeout,
   * or longer if the owner states outage terms. The options of the request can limit the wait.
   */
  AcquireResult acquire(HolderId holder, AcquireRequest request);

  /**
   * Releases any number of leases (docs/spec/algorithms.md 5.5). The holder has lost them whatever
   * the result; a release that could not be completed continues in the background. Blocks on
   * storage.
   *
   * @throws LeaseException EPERM if one of the leases was not held (the others are released
   *     anyway); otherwise the error of the last lease, in request order, that was not released
   *     cleanly
   */
  void release(HolderId holder, List<ResourceId> resources) throws LeaseException;

  /**
   * Takes these leases from the holder without writing anything: on the storage this host still
   * owns them, and other hosts cannot acquire them until this host has left the lockspace. This
   * host can acquire them again.
   *
   * @throws LeaseException EPERM if one of the leases was not held (the others are taken anyway)
   */
  void forget(HolderId holder, List<ResourceId> resources) throws LeaseException;

  /** Releases every lease of the holder; otherwise like {@link #release}. */
  void releaseAll(HolderId holder) throws LeaseException;

  /**
   * Releases an exclusive lease, giving it a new resource name on the disk in the same write;
   * otherwise like {@link #release}.
   */
  void releaseRenamed(HolderId holder, ResourceId resource, Name newName) throws LeaseException;

  /**
   * Starts releasing orphans in the background (docs/spec/algorithms.md 5.5).
   *
   * @param resource the orphan to release; if empty, all orphans of the lockspace
   * @return the number of matching orphans
   */
  int releaseOrphans(Name lockspace, Optional<Name> resource);

  /**
   * Converts a held lease to the other mode (docs/spec/algorithms.md 3.8). Blocks on storage.
   *
   * @param ownerNowait do not wait for a host that is not yet provably dead
   * @return the lease as it is held now
   * @throws LeaseException ENOENT if this holder does not have the lease; EALREADY if it is in that
   *     mode; EAGAIN if there are other sharers, here or on live hosts; or an error of the
   *     acquisition. The old mode is kept then, except that a lease whose conversion to shared went
   *     wrong counts as shared until it is released or converted back
   */
  GrantedLease convert(HolderId holder, ResourceId resource, HoldMode mode, boolean ownerNowait)
      throws LeaseException;

  /**
   * Converts several leases of a holder in parallel, without waiting for unresponsive owners. Each
   * is converted as by {@link #convert}, whatever becomes of the others. Blocks on storage.
   *
   * @throws LeaseException the fault of one lease whose conversion has failed
   */
  void convertAll(HolderId holder, List<ResourceId> resources, HoldMode mode) throws LeaseException;

  /**
   * Returns the leases of a holder in slot order.
   *
   * @throws LeaseException ESRCH if the holder is not registered, ESTALE if it has ended, or EBUSY
   *     if another command is running for it
   */
  List<GrantedLease> inquire(HolderId holder) throws LeaseException;

  /** The mode in which a holder has a lease; empty if it does not have the lease. Does no I/O. */
  Optional<HoldMode> modeOf(HolderId holder, ResourceId resource);

  // ---- requests (docs/spec/algorithms.md 3.9) ----

  /**
   * Asks the owner of a lease, wherever it is, to give it up. Blocks on storage.
   *
   * @param lver the version wanted; empty means the next version; 0 with {@link ForceMode#NONE}
   *     withdraws a request
   * @throws LeaseException ENOSPC if the lockspace is not joined; REQUEST_OLD, REQUEST_LVER,
   *     REQUEST_MAGIC or REQUEST_VERSION if the request does not fit the records on the disk;
   *     ERANGE for a wrong number of disks; or the error of reading the leader record
   */
  void request(ResourceLocation where, OptionalLong lver, ForceMode mode) throws LeaseException;

  /**
   * Checks in the background whether another host has requested this lease, if this host holds it.
   */
  void examine(ResourceId resource);

  // ---- lock value blocks (docs/spec/algorithms.md 5.7) ----

  /**
   * Changes the lock value block (LVB) of a held lease. It reaches the disk when the lease is
   * released or converted to shared mode.
   *
   * @throws LeaseException ENOENT if the lease is not held; EINVAL if it was acquired without its
   *     LVB; E2BIG if the value is longer than a sector
   */
  void setLvb(ResourceId resource, byte[] value) throws LeaseException;

  /**
   * Returns the lock value block of a held lease.
   *
   * @param length bytes wanted; 0 is a whole sector
   * @throws LeaseException as {@link #setLvb}
   */
  byte[] getLvb(ResourceId resource, int length) throws LeaseException;

  // ---- lease areas ----

  /**
   * Reads and checks the leader record of the first disk. An empty lockspace or resource name skips
   * that check. Needs no lockspace. Blocks on storage.
   *
   * @throws LeaseException ERANGE for a wrong number of disks; the error of opening or reading the
   *     disk; or the LEADER_ code of the check that failed
   */
  LeaderRecord readResource(ResourceLocation where) throws LeaseException;

  /** Reads who owns a lease; otherwise like {@link #readResource}. */
  LeaseOwners readOwners(ResourceLocation where) throws LeaseException;

  /**
   * Initialises a lease area on every disk, whatever is there; the files must exist. Blocks on
   * storage.
   *
   * @param numHosts room for host ids, 0 for all that fit
   * @param cleared whether to mark the lease as removed instead
   * @throws LeaseException EBUSY while this engine uses the resource; ERANGE for a wrong number of
   *     disks; or the error of opening or writing a disk
   */
  default void writeResource(
      ResourceLocation where, Geometry geometry, long numHosts, boolean cleared)
      throws LeaseException {
    writeResource(where, geometry, numHosts, cleared, AreaCheck.NONE);
  }

  /**
   * As {@link #writeResource(ResourceLocation, Geometry, long, boolean)}, if the check agrees for
   * every disk.
   *
   * @throws LeaseException also what the check throws
   */
  void writeResource(
      ResourceLocation where, Geometry geometry, long numHosts, boolean cleared, AreaCheck check)
      throws LeaseException;

  /**
   * Who holds a lease, read from the disk and, for this host, from our own table. Blocks on
   * storage.
   *
   * @return empty if it is free; several if it is shared
   * @throws LeaseException as {@link #readResource}; also if a holder's note cannot be read
   */
  List<LeaseHolder> whoHolds(ResourceLocation where) throws LeaseException;

  /**
   * Reads the notes of a lease's present and former holders: the last exclusive one, and some of
   * the shared ones. Blocks on storage.
   *
   * @throws LeaseException as {@link #readResource}
   */
  List<HolderNote> notes(ResourceLocation where) throws LeaseException;

  /**
   * The guest that has run last on the disk of a lease, if that is recorded. Blocks on storage.
   *
   * @throws LeaseException as {@link #readResource}
   */
  Optional<LastWriter> lastWriter(ResourceLocation where) throws LeaseException;

  /**
   * Replaces the record of the last writer in a lease that the holder has. Blocks on storage.
   *
   * @throws LeaseException ENOENT if the holder does not have the lease; faults of the storage
   */
  void setLastWriter(HolderId holder, ResourceId resource, LastWriter writer) throws LeaseException;

  // ---- lease files that were removed ----

  /**
   * Whether the file of a held lease was removed or replaced. Blocks on storage.
   *
   * @throws LeaseException if that cannot be found out, or if the lockspace's own file is gone
   */
  boolean hasLostFile(ResourceId resource) throws LeaseException;

  /**
   * Makes the name of a held lease lead to that lease again. A missing file is put back, held and
   * in its version. If another file has the name, the lease in that file is acquired. Blocks on
   * storage.
   *
   * @param policy gives the owner and the permissions of a new file
   * @return false if nothing had to be done, or if the lease is not held or is being changed
   * @throws LeaseException a code that {@linkplain ErrorCode#isInUse says so} if another host holds
   *     the other file; faults of the storage
   */
  boolean restoreFile(ResourceId resource, CreatePolicy policy) throws LeaseException;

  /** Knows of holders on other hosts by other means than their lease files. Must not block. */
  @FunctionalInterface
  interface CreationGuard {
    /** Says why a lease whose file is missing may still be held; empty if it may be created. */
    Optional<String> objectionTo(ResourceId lease);
  }

  /** Sets the guard that is asked before a missing lease is created. Its objection is an EPERM. */
  void guardCreation(CreationGuard guard);

  // ---- the engine as a whole ----

  /** All holders and leases at one moment. */
  ResourceSnapshot snapshot();

  /** Whether a lease has a holder, or waits for the writes of a holder that has exited. */
  boolean mayStillWrite();

  /**
   * Cancels every wait, so that running acquire commands end with EPERM; new ones are refused the
   * same way. Holders and leases stay as they are.
   */
  void stop();
}
