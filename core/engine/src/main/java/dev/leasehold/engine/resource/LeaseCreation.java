// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.lease.Pause;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.TreeMap;

/**
 * Creates a missing lease file. The file of a named lease is created only once, because a second
 * file would know neither the holder of the first one nor its fencing token.
 *
 * <p>The storage decides who may create that file: the one client that succeeds in creating the
 * marker {@code .named-NAME} beside it. The marker stays. Its name begins with a dot, so that
 * neither {@code rm *} nor libvirt's {@code virt-sanlock-cleanup} removes it.
 *
 * <p>The marker is created first. A crash between the two creations therefore leaves a lease that
 * is refused until an administrator removes the marker, and never a lease file that has no marker.
 * Thread-safe.
 *
 * @param timeout the limit for each request to the storage, and for the sum of the pauses in which
 *     another client may create the file
 * @param pause waits for another client that is creating the file
 */
public record LeaseCreation(Storage storage, Duration timeout, Pause pause) {
  private static final int MARKER_SIZE = 4096;
  private static final int NO_SUCH_FILE = -ErrorCode.ENOENT.number();

  /** Generous, because a marker that appears after its timeout must be removed by hand. */
  private static final Duration MARKER_TIMEOUT = Duration.ofSeconds(60);

  private static final Duration POLL = Duration.ofMillis(500);
  private static final int MIN_POLLS = 10;

  /**
   * Creates a lease file as {@link Storage#publish} does. For a named lease that has had a file
   * before, it fails with ENOENT and a message that names the remedy.
   */
  public Publication publish(String path, NewFile file) {
    int name = path.lastIndexOf('/') + 1;
    if (!path.startsWith(LeaseRequest.NAMED, name)) {
      return storage.publish(path, file, timeout);
    }
    try {
      return publishOnce(path, file, path.substring(0, name) + "." + path.substring(name));
    } catch (StorageException e) {
      return new Publication.Failed(e);
    }
  }

  private Publication publishOnce(String path, NewFile file, String marker)
      throws StorageException {
    NewFile empty = new NewFile(MARKER_SIZE, new TreeMap<>(), file.mode(), file.uid(), file.gid());
    long maxPolls = Math.max(MIN_POLLS, timeout.dividedBy(POLL));
    // Each poll tries the marker again. That changes the directory, so an NFS client forgets that
    // the lease file was missing.
    for (int polls = 1; ; polls++) {
      switch (storage.publish(marker, empty, MARKER_TIMEOUT)) {
        case Publication.Created(BlockStore own) -> {
          try (own) {
            Publication result = storage.publish(path, file, timeout);
            if (result instanceof Publication.Failed) {
              // The file will never appear, so the next attempt may create it.
              boolean _ = storage.unlink(marker, own, timeout);
            }
            return result;
          }
        }
        case Publication.NameTaken taken -> {
          if (exists(path)) {
            return taken;
          }
          if (polls > maxPolls || !pause.sleep(POLL)) {
            throw removed(path, marker);
          }
        }
        case Publication.Failed failed -> throw failed.error();
        case Publication.Unknown _ ->
            throw new StorageException(
                StorageException.TIMED_OUT,
                marker,
                marker + ": the storage did not answer in time; check the storage, then try again");
      }
    }
  }

  private boolean exists(String path) throws StorageException {
    try (BlockStore _ = storage.openReadOnly(path, timeout)) {
      return true;
    } catch (StorageException e) {
      if (e.errno() != NO_SUCH_FILE) {
        throw e;
      }
      return false;
    }
  }

  private static StorageException removed(String path, String marker) {
    return new StorageException(
        NO_SUCH_FILE,
        path,
        ("the lease file %s was removed, or its creation was interrupted. It is not created again,"
             + " because a program may still hold the old file, and the fencing token would begin"
             + " again at 1. To reset the lease, stop all programs that use it on all hosts, remove"
             + " %s, and make the systems that check its fencing tokens forget their highest token")
            .formatted(path, marker));
  }
}
