// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * What one lease in a restored store says about its disk. A backup has a lease in the state that
 * matches the backup's image, so the lease tells which state of the image has come back.
 *
 * @param disk the path in the note of its last exclusive holder; empty if there is no such note
 * @param version empty if the lease was never acquired
 */
public record RestoredLease(
    String name, String disk, Optional<LeaseVersion> version, Optional<LastWriter> writer) {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  /**
   * Reads all leases of a store, without joining it. Damaged leases are left out, because no guest
   * can acquire them. Blocks on storage.
   *
   * @throws IOException if the storage does not answer
   */
  public static List<RestoredLease> allIn(LeaseStore store) throws IOException {
    List<String> names;
    try {
      names = store.leases();
    } catch (StorageException e) {
      throw new IOException("its leases cannot be listed: " + Reason.of(e), e);
    }
    List<RestoredLease> leases = new ArrayList<>();
    for (String name : names) {
      try (BlockStore file = store.open(name, TIMEOUT)) {
        leases.add(read(name, file));
      } catch (LeaseException | StorageException e) {
        if (Reason.isNoAnswer(e)) {
          throw new IOException("its lease %s cannot be read: %s".formatted(name, Reason.of(e)), e);
        }
      }
    }
    return leases;
  }

  private static RestoredLease read(String name, BlockStore file) throws LeaseException {
    LeaderRecord leader =
        LeaseOwners.readLeader(new LeaseDisk(file, 0), Name.EMPTY, Name.EMPTY, TIMEOUT);
    Geometry geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
    LeaseArea area = new LeaseArea(file, 0, geometry);
    Optional<HolderNote> note = area.readRecord(geometry.noteOffset(), TIMEOUT, HolderNote::decode);
    return new RestoredLease(
        name,
        note.map(HolderNote::diskPath).orElse(""),
        LeaseVersion.of(leader),
        area.readRecord(geometry.lastWriterOffset(), TIMEOUT, LastWriter::decode));
  }
}
