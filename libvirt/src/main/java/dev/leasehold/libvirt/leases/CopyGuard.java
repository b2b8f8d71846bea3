// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.linux.ImageWriteLock;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * Keeps a migration that copies storage from copying a shared image onto itself. libvirt does not
 * say which disks it copies, so the destination holds QEMU's own lock on each image that the source
 * still uses. QEMU then refuses to receive a copy of such an image, and the migration fails before
 * its first write. A migration that leaves those images out is not affected.
 *
 * <p>One guard serves one process. Thread-safe; blocks on storage.
 */
final class CopyGuard {
  private final BoundedCalls files;
  private final Queue<ImageWriteLock> locks = new ConcurrentLinkedQueue<>();
  private volatile boolean isLifted;

  CopyGuard(BoundedCalls files) {
    this.files = files;
  }

  /** Forbids writes to a disk of the source. Call this before QEMU is executed. */
  void protect(Wanted disk) throws LeaseFailure {
    if (disk instanceof Wanted.Disk(String path, boolean _) && !NetworkDisks.is(path)) {
      files.run(disk.described(), () -> lock(path));
    }
  }

  private void lock(String path) throws LeaseFailure {
    try {
      ImageWriteLock.take(path).ifPresent(locks::add);
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "this migration copies storage, and a shared disk cannot be locked against that: %s; check that this host can read it"
              .formatted(Reason.of(e)));
    }
    if (isLifted) {
      unlockAll(); // The storage has answered only after the migration was given up.
    }
  }

  /** Lets QEMU write, because its CPUs are about to start, or the migration is over. */
  void lift() throws LeaseFailure {
    isLifted = true;
    if (!locks.isEmpty()) {
      files.run("the locks of a migration's shared disks", this::unlockAll);
    }
  }

  /** Like {@link #lift}, for a process that has ended. */
  void end() {
    try {
      lift();
    } catch (LeaseFailure e) {
      // The call goes on, and unlocks the images when their storage answers.
    }
  }

  private void unlockAll() {
    for (ImageWriteLock lock = locks.poll(); lock != null; lock = locks.poll()) {
      lock.close();
    }
  }
}
