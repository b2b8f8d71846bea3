// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;

/**
 * Clears a lease that is held, and removes its file. A host that opened the file earlier finds the
 * cleared mark: Leasehold then starts afresh, and sanlock refuses with "Lease does not exist on
 * storage". So no host can hold a lease on a file that has no name any more.
 *
 * @param timeout the deadline of each transfer
 */
public record LeaseRemoval(Storage storage, Name lockspace, Duration timeout) {

  /**
   * Clears the lease and removes its file. The caller must hold the lease exclusively until this
   * returns.
   *
   * @param path the lease file, which holds nothing else
   * @param name the name of the lease
   * @param hostId the owner that the leader record must name
   * @param validity checks that the lease is still held
   * @throws LeaseException if the lease cannot be read or cleared; the file may still be there,
   *     cleared or not
   * @throws StorageException if the file cannot be opened or removed; it may be cleared already
   */
  public void remove(String path, Name name, long hostId, ValidityCheck validity)
      throws LeaseException, StorageException {
    try (BlockStore store = storage.open(path, timeout)) {
      LeaderRecord leader = ours(store, name, hostId);
      LeaseArea area =
          new LeaseArea(store, 0, Geometry.ofLeader(leader.flags(), leader.sectorSize()));
      try {
        clear(area, leader, validity);
        unlink(path, store, validity);
        try (Block head = area.read(0, 4096, timeout)) {
          if (!LeaderRecord.decode(head.bytes(), 0).isCleared()) {
            // A host that competed in our ballot has rewritten our leader record over
            // the cleared mark.
            clear(area, leader, validity);
          }
        }
      } finally {
        // The lease must not be given up while the mark may still land: it could wipe out the
        // lease of the next holder (docs/spec/algorithms.md 8, item 27).
        store.awaitWritesSettled();
      }
    }
  }

  /**
   * Reads the leader record, and checks that we own it. If files were removed by hand, without
   * holding their leases, the name may lead to another file by now, which we must not clear.
   */
  private LeaderRecord ours(BlockStore store, Name name, long hostId) throws LeaseException {
    LeaderRecord leader = LeaseOwners.readLeader(new LeaseDisk(store, 0), lockspace, name, timeout);
    if (leader.isFree() || leader.ownerId() != hostId) {
      throw ErrorCode.EAGAIN.fault(
          store.path() + " was replaced while its lease was held; it is left alone");
    }
    return leader;
  }

  private void clear(LeaseArea area, LeaderRecord leader, ValidityCheck validity)
      throws LeaseException {
    LeaderRecord cleared = leader.cleared(leader.timestamp());
    int size = area.geometry().sectorSize();
    area.writeSector(
        0, sector -> cleared.encodeSector(sector, 0, size), timeout, timeout, validity);
  }

  /**
   * Unlinks the file, and retries after each timeout. An unlink that hangs may still happen later,
   * so the lease must be held until then: a late write of a former owner may have made the lease
   * valid again, and its next holder would lose the file. Once one unlink returns, the earlier ones
   * have ended too, because changes to a directory are serialised.
   */
  private void unlink(String path, BlockStore store, ValidityCheck validity)
      throws LeaseException, StorageException {
    boolean hangs = true;
    while (hangs) {
      validity.ensureValid();
      try {
        storage.unlink(path, store, timeout);
        hangs = false;
      } catch (StorageException e) {
        if (e.errno() != StorageException.TIMED_OUT) {
          throw e;
        }
      }
    }
  }
}
