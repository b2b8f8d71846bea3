// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.ondisk.AreaImage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;

/**
 * Atomically creates the lockspace of a lease directory that has none.
 *
 * <p>It refuses a directory with lease files. Only a host that has joined creates a lease, so there
 * was a lockspace, and hosts may still be using it. A new lockspace would show none of those hosts,
 * and their leases would be free for all.
 *
 * @param store a directory
 */
public record NewLockspace(HostSystem host, StoreAddress store) {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final int LARGE_SECTOR = 4096;

  /**
   * Creates the lockspace. If another host is faster, the file of that host stays.
   *
   * @param id the identity of the new lockspace
   * @param ioTimeout seconds, recorded for the first join of each host id
   * @param file owner and mode for the content
   * @throws LeaseFailure if there are leases without a lockspace
   * @throws StorageException if the storage failed or did not answer
   * @throws IOException if nothing can be written to the directory
   */
  public void make(UUID id, int ioTimeout, Function<AreaImage, NewFile> file)
      throws LeaseFailure, StorageException, IOException {
    make(id, ioTimeout, false, file);
  }

  /** Like {@link #make(UUID, int, Function)}, in sanlock's format or in Leasehold's. */
  void make(UUID id, int ioTimeout, boolean hasLeaseholdFormat, Function<AreaImage, NewFile> file)
      throws LeaseFailure, StorageException, IOException {
    requireNoLeases();
    int unit = host.ioUnitIn(store.path());
    // Use 512-byte sectors, as sanlock does for files, unless the storage cannot write so little.
    Geometry geometry = unit == LARGE_SECTOR ? Geometry.SECTOR_4K_8M : Geometry.SECTOR_512;
    LockspaceIdentity identity =
        new LockspaceIdentity(id, host.clock().wallTime().getEpochSecond());
    AreaImage image =
        AreaImages.lockspace(
            StoreAddress.LOCKSPACE, geometry, ioTimeout, identity, hasLeaseholdFormat);
    String path = store.lockspacePath();
    switch (host.storage().publish(path, file.apply(image), TIMEOUT)) {
      case Publication.Created created -> created.store().close();
      case Publication.NameTaken _ -> {
        // Another host has just created the lockspace.
      }
      case Publication.Failed failed -> throw failed.error();
      case Publication.Unknown _ ->
          throw new StorageException(
              StorageException.TIMED_OUT,
              path,
              ("%s: the storage did not answer within %s s while the lockspace was made; check the"
                      + " storage, then try again")
                  .formatted(path, TIMEOUT.toSeconds()));
    }
  }

  /** Checks that the directory has no leases, unless it has their lockspace, too. */
  public void requireNoLeases() throws LeaseFailure, StorageException {
    List<String> files = host.storage().list(store.path(), TIMEOUT);
    long leases = files.stream().filter(LeaseName::is).count();
    if (leases > 0 && !files.contains(LeaseholdConfig.LOCKSPACE)) {
      throw LeaseFailure.unavailable(withoutLockspace(store.path(), leases));
    }
  }

  /** The message for leases that have no lockspace, with the remedy. */
  private static String withoutLockspace(String directory, long leases) {
    return ("the lease directory %s has %s%s but no lockspace (%s): it was removed, or only a part"
            + " of the directory was put back. Hosts may still use it, and with a new one their"
            + " disks could be taken from running guests. End all guests that have leases"
            + " there, and all programs that do, on all hosts; then run on each host: %s")
        .formatted(
            directory,
            leases,
            leases == 1 ? " lease" : " leases",
            LeaseholdConfig.LOCKSPACE,
            "leasehold setup --recover " + ShellWord.of(directory));
  }
}
