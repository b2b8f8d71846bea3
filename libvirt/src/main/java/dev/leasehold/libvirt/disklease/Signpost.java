// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.lease.LeaseArea;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.ondisk.AreaImage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;

/**
 * What the first place has under the name of a lease. That one file decides for all hosts where the
 * lease lies: it is the lease, or a signpost to a further place (decision 0073).
 *
 * <p>A signpost is a lease that was never taken, with the name of the other place's lockspace.
 * Whoever knows the first place alone refuses it, and cannot remove it. It stays for as long as its
 * place does, and no lease is made in a further place before its signpost is there.
 */
public sealed interface Signpost {
  /** No such file. */
  record Missing() implements Signpost {}

  /** The lease itself, or something of which its acquisition says what is wrong. */
  record Here() implements Signpost {}

  /** The lease is in the place with this lockspace. */
  record To(String lockspace) implements Signpost {}

  /** What a file is that begins with this record. */
  static Signpost of(LeaderRecord leader, String lease) {
    try {
      leader.verifyPaxos(leader.spaceName(), Name.of(lease), 0);
    } catch (LeaseException e) {
      return new Here();
    }
    String lockspace = leader.spaceName().toString();
    return Place.isFurther(lockspace) ? new To(lockspace) : new Here();
  }

  /**
   * Asks the storage, past every cache.
   *
   * @throws LeaseFailure if that does not tell
   */
  static Signpost read(Storage storage, Place first, String lease, Duration timeout)
      throws LeaseFailure {
    String path = first.leasePath(lease);
    try (BlockStore store = storage.openReadOnly(path, timeout);
        Block head = new LeaseArea(store, 0, Geometry.SECTOR_512).read(0, 4096, timeout)) {
      return of(LeaderRecord.decode(head.bytes(), 0), lease);
    } catch (StorageException e) {
      return unread(e.toLeaseException());
    } catch (LeaseException e) {
      return unread(e);
    }
  }

  /**
   * Has a signpost to one place lead to another; anything else stays. One sector is written, so the
   * name is never free.
   */
  static void turn(Storage storage, String file, String from, String to, Duration timeout)
      throws StorageException, LeaseException {
    try (BlockStore store = storage.open(file, timeout);
        Block head = new LeaseArea(store, 0, Geometry.SECTOR_512).read(0, 4096, timeout)) {
      LeaderRecord old = LeaderRecord.decode(head.bytes(), 0);
      if (of(old, old.resourceName().toString()).equals(new To(from))) {
        Geometry geometry = Geometry.ofLeader(old.flags(), old.sectorSize());
        LeaderRecord next =
            LeaderRecord.freshPaxos(Name.of(to), old.resourceName(), geometry, old.numHosts());
        new LeaseArea(store, 0, geometry)
            .writeSector(
                0,
                sector -> next.encodeSector(sector, 0, geometry.sectorSize()),
                timeout,
                timeout,
                () -> {});
      }
    }
  }

  private static Signpost unread(LeaseException e) throws LeaseFailure {
    return switch (e.code()) {
      case ENOENT, ESTALE -> new Missing();
      case EMSGSIZE -> new Here();
      default -> throw Refusals.unavailable("the first place does not tell where the lease is", e);
    };
  }

  /**
   * Makes one, unless the name is taken: what is there then tells.
   *
   * @param geometry of the first place
   * @throws LeaseFailure also if it may appear later, which does no harm
   */
  static void make(
      Storage storage, LeaseholdConfig config, Geometry geometry, String lease, Place to)
      throws LeaseFailure {
    // As long as a lease: of a shorter file former versions say that it is to be removed.
    AreaImage image =
        AreaImages.resource(Name.of(to.lockspace()), Name.of(lease), geometry, geometry.maxHosts());
    NewFile file = NewFile.of(image, config.fileMode(), config.uid(), config.gid());
    String path = config.leasePath(lease);
    switch (storage.publish(path, file, Duration.ofSeconds(2L * config.ioTimeout()))) {
      case Publication.Created created -> created.store().close();
      case Publication.NameTaken _ -> {}
      case Publication.Failed failed ->
          throw Refusals.unavailable(
              "the first place takes no signpost", failed.error().toLeaseException());
      case Publication.Unknown _ ->
          throw new LeaseFailure(
              LeaseFailure.Kind.HANGS,
              path + ": the storage did not answer in time; look at it, then try again");
    }
  }
}
