// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.lease.HostPublications;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Joins and leaves lockspaces, and reports the state of the other hosts (docs/spec/algorithms.md
 * 4).
 */
public interface Lockspaces {

  /**
   * Joins a lockspace and returns when it is joined. That takes at least two io timeouts. If an
   * earlier owner has not released the host id, the join first waits until that owner counts as
   * dead: usually 8 io timeouts plus the watchdog fire timeout.
   *
   * @throws LeaseException EINVAL (-22) for bad arguments, or if another lockspace uses the name or
   *     location; EEXIST (-17) if it is joined already; EINPROGRESS (-115) if it is being added;
   *     EAGAIN (-11) if it is being removed; ENODEV (-19) if it cannot be opened; -223 to -231 if
   *     the records on the disk are invalid; WD_ERROR (-203) if the watchdog fails; HOSTID_BUSY
   *     (-262) if the host id is in use; ERROR (-201) or EPERM (-1) if it was removed meanwhile; or
   *     an I/O error
   */
  LockspaceView addLockspace(LockspaceSpec spec, JoinOptions options) throws LeaseException;

  /**
   * Starts to join and returns at once; {@link #inquireLockspace} and {@link #awaitLockspace}
   * report the result.
   *
   * @throws LeaseException EINVAL, EEXIST, EINPROGRESS or EAGAIN, as in {@link #addLockspace}
   */
  void startAddLockspace(LockspaceSpec spec, JoinOptions options) throws LeaseException;

  /**
   * Joins with an automatically chosen host id. The order of preference is this host's former id,
   * the preferred id, a free id that was used before, and any other free id. The delta lease
   * decides, so two hosts that race end with different ids.
   *
   * @return the joined lockspace with the id that was found
   * @throws LeaseException as {@link #addLockspace}; HOSTID_BUSY (-262) if every id is in use
   */
  LockspaceView addLockspace(
      Name name, String path, long offset, AutoHostId choice, JoinOptions options)
      throws LeaseException;

  /**
   * Checks whether a lockspace is joined.
   *
   * @param spec name, path and offset must match; host id 0 matches any
   * @return the lockspace if it is joined, even while its holders are being killed
   * @throws LeaseException EINPROGRESS (-115) if it is being added or removed; ENOENT (-2)
   *     otherwise
   */
  LockspaceView inquireLockspace(LockspaceSpec spec) throws LeaseException;

  /**
   * As {@link #inquireLockspace}, but waits as long as the answer would be EINPROGRESS.
   *
   * @throws LeaseException ENOENT (-2) if it is not joined; EINPROGRESS (-115) if {@code limit}
   *     passed first
   */
  LockspaceView awaitLockspace(LockspaceSpec spec, Duration limit) throws LeaseException;

  /**
   * Leaves a lockspace and returns when it is left. A write to our record that hangs keeps the
   * lockspace on the removing list after that, until the write has landed or failed. Holders of
   * leases in the lockspace are killed at once (SIGKILL); their leases are not released one by one,
   * but become free together with the host lease.
   *
   * @param spec matched as in {@link #inquireLockspace}
   * @param onlyIfUnused refuse if a resource of the lockspace is known in any state
   * @throws LeaseException EBUSY (-16) if it is in use; EINPROGRESS (-115) if it is being removed;
   *     ENOENT (-2) if it is unknown
   */
  void removeLockspace(LockspaceSpec spec, boolean onlyIfUnused) throws LeaseException;

  /**
   * As {@link #removeLockspace}, but returns as soon as the removal is under way.
   *
   * @throws LeaseException as {@link #removeLockspace}
   */
  void startRemoveLockspace(LockspaceSpec spec, boolean onlyIfUnused) throws LeaseException;

  /**
   * The state that the next process needs to resume. First come the lockspaces in which this host
   * may have left a record although nobody has leases there, marked as lost: a join was not
   * finished, or the host id was not released, for example after a storage outage. They let this
   * host return to its own record. Then come the joined lockspaces, with what was seen of their
   * hosts.
   *
   * @param which selects the lockspaces by name
   */
  List<Resumption.Joined> resumption(Predicate<Name> which);

  /** All lockspaces: joined, then removing, then adding; the most recent first in each group. */
  List<LockspaceView> all();

  /** The joined lockspace of that name, if there is one. */
  Optional<LockspaceView> find(Name name);

  /**
   * Creates a lockspace file atomically, with mode 0600.
   *
   * @param format its offset must be 0
   * @return false if a file of that name was there already: nothing was changed
   * @throws LeaseException EINVAL (-22) if the offset is not 0; AIO_TIMEOUT (-202): the file may
   *     exist or not, so check again later; the errno of the storage
   */
  boolean createLockspace(LockspaceFormat format) throws LeaseException;

  /**
   * Writes an empty lockspace area over whatever is there. No host may have joined it.
   *
   * @throws LeaseException ENODEV (-19) if the path cannot be opened; EINVAL (-22) if the offset is
   *     not aligned; EBUSY (-16) if this engine uses a lockspace at that location; or an I/O error
   */
  default void formatLockspace(LockspaceFormat format) throws LeaseException {
    formatLockspace(format, AreaCheck.NONE);
  }

  /**
   * As {@link #formatLockspace(LockspaceFormat)}, if the check agrees.
   *
   * @throws LeaseException also what the check throws
   */
  void formatLockspace(LockspaceFormat format, AreaCheck check) throws LeaseException;

  /**
   * Switches the expiry of leases in a lockspace off or on, and changes nothing else.
   *
   * @param format which lockspace, and {@link LockspaceFormat#neverExpires} as it is to be
   * @throws LeaseException EBUSY (-16) if a host uses the lockspace; EINVAL (-22) if its format
   *     does not support this; ENODEV (-19) if it cannot be opened; -223, -224, -226 or -229 if its
   *     records are invalid; or an I/O error
   */
  void changeExpiry(LockspaceFormat format) throws LeaseException;

  /**
   * Reads the lockspace at a path and offset; nothing needs to be joined.
   *
   * @param hostId whose record to read; 0 stands for 1
   * @param expected the name that must be there; empty for any
   * @throws LeaseException ENODEV (-19) if the path cannot be opened; -223, -224, -226 or -229 if
   *     the record is invalid; or an I/O error
   */
  LockspaceOnDisk readLockspace(String path, long offset, long hostId, Optional<Name> expected)
      throws LeaseException;

  /**
   * Rewrites the record of one host as if that host had left, in the format of its lockspace.
   * Nothing needs to be joined.
   *
   * @param where the lockspace and the host id
   * @param generation the generation to record; the host's next join has the following one
   * @param hostName what the host is called, see {@link Name#ofOwner}; may be empty
   * @param ioTimeout seconds to record; 0 for the engine's default
   * @throws LeaseException EINVAL (-22) if there is no such host id; EBUSY (-16) if the host has
   *     joined, or may have; WRONG_GENERATION (-280) if the record has a higher generation, whose
   *     leases would become valid again; ENODEV (-19) if the path cannot be opened; -223, -224,
   *     -226 or -229 if the record is invalid; or an I/O error
   */
  void initHost(LockspaceSpec where, long generation, Name hostName, int ioTimeout)
      throws LeaseException;

  /**
   * Declares another host dead; the caller must have made sure that the host is fenced
   * (docs/spec/sanlock-5.md 3).
   *
   * @param generation the generation of that host
   * @throws LeaseException ENOENT (-2) if the lockspace is not joined; EINVAL (-22) if there is no
   *     such host id, or it is our own; VERSION_INCOMPAT (-204) if the lockspace's format does not
   *     support this; WRONG_GENERATION (-280) if the host has joined again since; ENOSPC (-28) if
   *     the lockspace is failing; or an I/O error
   */
  void declareDead(Name lockspace, long hostId, long generation) throws LeaseException;

  /**
   * Gives a joined lockspace an identity if it has none, for example because sanlock created it. If
   * two hosts do so at once, one of the two identities stays: {@link LockspaceView#identity} has
   * what the last renewal found.
   *
   * @throws LeaseException ENOENT (-2) if the lockspace is not joined, or an I/O error
   */
  void identify(Name lockspace) throws LeaseException;

  /**
   * Sets the source of the watchdog fire timeouts that the hosts of a lockspace have published.
   * From now on a host counts as dead by its own timeout, if that is longer than this host's. The
   * lockspace with this name and path may be joined before or after this call.
   */
  void waitBy(Name lockspace, String path, HostPublications published);

  /**
   * The hosts of a joined lockspace as the last read of its area found them, by rising id: those
   * with a timestamp other than 0, or exactly the one asked for. No I/O.
   *
   * @throws LeaseException ENOENT (-2) if the lockspace is not joined; EAGAIN (-11) if it has not
   *     been read yet
   */
  List<HostView> hosts(Name lockspace, OptionalLong hostId) throws LeaseException;

  /** All hosts with a timestamp; empty if the lockspace is not joined or was not read yet. */
  default List<HostView> hostsIfKnown(Name lockspace) {
    try {
      return hosts(lockspace, OptionalLong.empty());
    } catch (LeaseException e) {
      return List.of();
    }
  }

  /**
   * Every host that was ever seen or owns a record, by rising id; also of lockspaces that are being
   * added or removed. No I/O.
   *
   * @throws LeaseException ENOSPC (-28) if the lockspace is unknown
   */
  List<HostView> hostStatus(Name lockspace) throws LeaseException;

  /**
   * Declares whether the lockspace is in use although nobody holds a lease. While it is in use, a
   * failed lockspace is not left, and the watchdog fires (docs/spec/algorithms.md 4.7).
   *
   * @throws LeaseException ENOENT (-2) if the lockspace is not joined; ENOSPC (-28) if it is
   *     failing and is to be declared used
   */
  void setUse(Name lockspace, LockspaceUse use) throws LeaseException;

  /**
   * Sends an event to another host with our next renewals (docs/spec/algorithms.md 4.5).
   *
   * @param hostId 1 to the area's maximum
   * @param generation that host's generation, which is sent with the event; 0 with {@link
   *     HostEventFlag#CURRENT_GENERATION} is filled in
   * @throws LeaseException EINVAL (-22) for an invalid host id; ENOENT (-2) if the lockspace is not
   *     joined; EBUSY (-16) if another event is still being sent
   */
  void setEvent(
      Name lockspace, long hostId, long generation, long event, long data, Set<HostEventFlag> flags)
      throws LeaseException;

  /**
   * Subscribes to the events that other hosts send to this one. The subscription ends when it is
   * closed, when the lockspace is gone, or when its reader is too slow.
   *
   * @throws LeaseException EINVAL (-22) for an empty name; ENOENT (-2) if the lockspace is not
   *     joined; ENOCSI (-50) if there are 32 subscriptions already
   */
  EventSubscription subscribeEvents(Name lockspace) throws LeaseException;

  /**
   * Checks in the background whether other hosts have requested any lease that this host holds in
   * the lockspace. Unknown lockspaces are ignored.
   */
  void examineLockspace(Name lockspace);

  /**
   * The last renewals, oldest first; the first record ever is the join itself.
   *
   * @throws LeaseException ENOSPC (-28) if the lockspace is unknown
   */
  List<RenewalRecord> renewalHistory(Name lockspace) throws LeaseException;

  /** The {@link dev.leasehold.lease.HostViews#latency} of a lockspace; zero if it is not joined. */
  Duration latency(Name lockspace);

  /**
   * Checks, by the clock that counts suspended time, that this host's lease in the lockspace is
   * still good. Call it after anything that may have taken long, before acting on a lease.
   *
   * @throws LeaseException ENOSPC (-28) if the lockspace is not joined or is failing, or the host
   *     lease has expired
   */
  void ensureValid(Name lockspace) throws LeaseException;
}
