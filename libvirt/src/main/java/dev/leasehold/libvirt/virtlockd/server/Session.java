// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.Log;
import dev.leasehold.libvirt.leases.Wanted;
import dev.leasehold.libvirt.virtlockd.rpc.LockCall;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import java.util.Optional;

/**
 * The state of one connection, and the effect of its calls (docs/spec/libvirt-lockd.md 6). The
 * differences from virtlockd are in docs/spec/libvirt-lockd.md 10 and
 * docs/guide/what-happens-if.md. Not thread-safe.
 */
final class Session implements RpcConversation.Calls {
  static final int EIO = 5;
  private static final Optional<RpcError> SUCCESS = Optional.empty();

  /**
   * The advice for a libvirt whose lockspace settings hide the paths of disks behind digests or
   * ids, which other hosts do not know.
   */
  private static final String REMEDY =
      "remove file_lockspace_dir, lvm_lockspace_dir and scsi_lockspace_dir from"
          + " /etc/libvirt/qemu-lockd.conf and restart libvirt";

  private final DiskLeases leases;
  private final Log log;
  private Optional<Guest> guest = Optional.empty();
  private boolean restricted;

  Session(DiskLeases leases, Log log) {
    this.leases = leases;
    this.log = log;
  }

  @Override
  public Optional<Guest> guest() {
    return guest;
  }

  /** Carries out a call, with the checks in the same order as in virtlockd. */
  @Override
  public Optional<RpcError> execute(LockCall call) {
    int unknown = call.flags() & ~call.knownFlags();
    if (unknown != 0) {
      return Optional.of(RpcError.unsupportedFlags(unknown));
    }
    if (restricted) {
      return Optional.of(RpcError.denied("lock manager connection has been restricted"));
    }
    try {
      return switch (call) {
        case LockCall.Register owner when owner.id() != 0 -> register(owner);
        case LockCall.CreateLockspace(String path) -> acceptLockspace(path);
        case LockCall.Restrict _ when guest.isPresent() -> restrict(guest.get());
        case LockCall.AcquireResource wanted when guest.isPresent() -> acquire(guest.get(), wanted);
        case LockCall.ReleaseResource gone when guest.isPresent() -> release(guest.get(), gone);
        default -> Optional.of(RpcError.invalid("lock owner details have not been registered"));
      };
    } catch (LeaseFailure e) {
      return Optional.of(
          e.kind() == LeaseFailure.Kind.BUSY
              ? RpcError.busy(e.message())
              // No prefix: this is not an internal error, and the message is complete.
              : RpcError.system(e.message(), EIO));
    }
  }

  private Optional<RpcError> register(LockCall.Register owner) throws LeaseFailure {
    guest = Optional.of(new Guest(owner.uuid(), owner.name(), owner.pid()));
    leases.connected(guest.get());
    return SUCCESS;
  }

  /**
   * Accepts any lockspace, so that libvirt starts. No lease is granted in such a directory, so it
   * need not exist.
   */
  private Optional<RpcError> acceptLockspace(String lockspace) {
    if (!lockspace.isEmpty()) {
      log.warn(
          "libvirt is configured to lock in the directory "
              + lockspace
              + ": that hides the paths of disks, so guests with such disks will be refused; "
              + REMEDY);
    }
    return SUCCESS;
  }

  /**
   * Handles RESTRICT, which only a guest's new process sends, just before it becomes QEMU. An error
   * here ends the start before QEMU has opened anything.
   */
  private Optional<RpcError> restrict(Guest owner) throws LeaseFailure {
    restricted = true;
    leases.beforeExec(owner);
    return SUCCESS;
  }

  private Optional<RpcError> acquire(Guest owner, LockCall.AcquireResource call)
      throws LeaseFailure {
    if (call.autocreate()) {
      throw LeaseFailure.unavailable(
          "libvirt asks for a lock in the directory "
              + call.path()
              + " and hides which disk it is for, so other hosts could not be kept off it; "
              + REMEDY);
    }
    leases.acquire(owner, wanted(call.path(), call.name(), call.shared()));
    return SUCCESS;
  }

  private Optional<RpcError> release(Guest owner, LockCall.ReleaseResource call)
      throws LeaseFailure {
    Wanted.Key key = wanted(call.path(), call.name(), false).key();
    boolean isOthers = leases.belongsToAnother(owner, key);
    leases.release(owner, key);
    return isOthers
        ? Optional.of(
            RpcError.internal("owner " + owner.pid() + " does not hold the resource lock"))
        : SUCCESS;
  }

  /**
   * Converts the arguments of a call to the wanted lease. For a {@code <lease>} element the path is
   * {@code FILE/LOCKSPACE}, and for a disk it is empty.
   */
  private static Wanted wanted(String path, String name, boolean shared) {
    if (path.isEmpty()) {
      return new Wanted.Disk(name, shared);
    }
    int slash = path.lastIndexOf('/');
    String file = path.substring(0, Math.max(0, slash));
    return new Wanted.Element(file, path.substring(slash + 1), name, shared);
  }
}
