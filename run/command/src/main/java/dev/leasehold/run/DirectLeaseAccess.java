// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static dev.leasehold.run.RunLeases.LOCKSPACE;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.LeaseCreation;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.AreaImage;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Accesses lease files directly while the daemon holds the leases of a run: creates a missing file,
 * checks that the daemon holds the lease in the file that other hosts see, and writes the holder
 * note. It never writes a sector that the daemon reads, except in a new file that has no name yet.
 */
final class DirectLeaseAccess {

  private static final int GROUP_READS_AND_WRITES = 0060;
  private static final int READ_AND_WRITE = 0666;

  private final RunOptions options;
  private final DaemonSpace space;
  private final Storage storage = HostPorts.storage();
  private final Map<Disk, DaemonHold> noted = new HashMap<>();
  private final Duration timeout;

  /**
   * @param space the lockspace that the daemon has joined
   */
  DirectLeaseAccess(RunOptions options, DaemonSpace space) {
    this.options = options;
    this.space = space;
    this.timeout = Duration.ofSeconds(Math.max(1, space.ioTimeout()));
  }

  /**
   * Atomically creates the lease file of a disk, with a free lease. If another host is faster, its
   * file stays. The file gets the permissions of the lockspace, because the daemon may run as
   * another user.
   *
   * @param sizes the geometry of the lockspace
   * @param highest the highest host id that was ever seen in the lockspace
   */
  void make(Disk disk, Geometry sizes, int highest) throws Failure {
    String path = options.leasePath(disk);
    try {
      int hosts = options.creation().numHosts(sizes, highest, LOCKSPACE);
      AreaImage image = AreaImages.resource(LOCKSPACE, Name.of(disk.leaseName()), sizes, hosts);
      LeaseCreation creation =
          new LeaseCreation(storage, timeout.multipliedBy(2), HostPorts.pause());
      switch (creation.publish(path, likeLockspace(image))) {
        case Publication.Created created -> created.store().close();
        case Publication.NameTaken _ -> {
          // Another host has just created the lease file.
        }
        case Publication.Failed failed -> throw Faults.of(failed.error());
        case Publication.Unknown _ ->
            // If the file appears later, its lease is free, which does no harm.
            throw new Failure(
                ExitCode.IO_ERROR,
                Printable.line(path)
                    + ": the storage did not answer in time when the lease file was made\n"
                    + "Check the storage, then try again.");
      }
    } catch (LeaseException e) {
      throw Faults.of(options.request(disk).described(), e);
    } catch (IOException e) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "the lockspace in %s cannot be inspected: %s\nCheck that the directory is mounted."
              .formatted(options.directory().displayPath(), Reason.of(e)),
          e);
    }
  }

  private NewFile likeLockspace(AreaImage image) throws IOException {
    Path lockspace = Path.of(options.directory().lockspacePath());
    int uid = (int) Files.getAttribute(lockspace, "unix:uid");
    int gid = (int) Files.getAttribute(lockspace, "unix:gid");
    int mode = (int) Files.getAttribute(lockspace, "unix:mode") & READ_AND_WRITE;
    boolean isOurs = uid == OwnDirectory.userId();
    boolean canChangeOwner = OwnDirectory.isRoot();
    return NewFile.of(
        image,
        isOurs || canChangeOwner ? mode : mode | GROUP_READS_AND_WRITES,
        canChangeOwner ? OptionalInt.of(uid) : OptionalInt.empty(),
        isOurs ? OptionalInt.empty() : OptionalInt.of(gid));
  }

  /** Whether the lease of a disk is marked as cleared, or its file has already been removed. */
  boolean isBeingRemoved(Disk disk) {
    try (BlockStore store = storage.openReadOnly(options.leasePath(disk), timeout);
        Block block = new LeaseArea(store, 0, Geometry.SECTOR_4K_1M).readSector(0, timeout)) {
      return LeaderRecord.decode(block.bytes(), 0).isCleared();
    } catch (StorageException e) {
      return e.toLeaseException().code() == ErrorCode.ENOENT;
    } catch (LeaseException e) {
      return false;
    }
  }

  /** A hold of this host's daemon on a lease, as the lease file records it. */
  private record DaemonHold(boolean shared, long generation, long lver, Geometry sizes) {}

  /** Reads the daemon's hold on a lease; empty if the lease is free or only other hosts hold it. */
  private Optional<DaemonHold> held(Disk disk, BlockStore store) throws LeaseException {
    LeaderRecord leader =
        LeaseOwners.readLeader(
            new LeaseDisk(store, 0), LOCKSPACE, Name.of(disk.leaseName()), timeout);
    Geometry sizes = Geometry.ofLeader(leader.flags(), leader.sectorSize());
    if (disk.mode() == DiskMode.EXCLUSIVE) {
      boolean ours = !leader.isFree() && leader.ownerId() == space.hostId();
      return ours
          ? Optional.of(new DaemonHold(false, leader.ownerGeneration(), leader.lver(), sizes))
          : Optional.empty();
    }
    LeaseArea area = new LeaseArea(store, 0, sizes);
    try (Block block = area.readSector(sizes.hostSectorOffset(space.hostId()), timeout)) {
      HostSector own = HostSector.decode(block.bytes(), 0);
      return own.mode().isShared()
          ? Optional.of(new DaemonHold(true, own.mode().generation(), own.dblock().lver(), sizes))
          : Optional.empty();
    }
  }

  /**
   * Whether the lease file that is on the storage now shows the daemon's hold. It does not if the
   * file was removed, or replaced, while the daemon had it open. If the file has a newer format or
   * may not be opened, the daemon is trusted and the answer is true.
   */
  boolean isHeldThere(Disk disk) {
    try (BlockStore store = storage.openReadOnly(options.leasePath(disk), timeout)) {
      return held(disk, store).isPresent();
    } catch (StorageException e) {
      return e.toLeaseException().code() != ErrorCode.ENOENT;
    } catch (LeaseException e) {
      return true;
    }
  }

  /** Reads the version of a lease that the daemon holds exclusively. */
  long lver(Disk disk) throws IOException {
    String path = options.leasePath(disk);
    try (BlockStore store = storage.openReadOnly(path, timeout)) {
      return held(disk, store)
          .orElseThrow(() -> new IOException(path + " does not name this host as its owner"))
          .lver();
    } catch (StorageException | LeaseException e) {
      throw new IOException(path + " cannot be read: " + e.getMessage(), e);
    }
  }

  /**
   * Writes the holder note (docs/internals/holder-note.md), which is used only to name the holder
   * in messages. A repeated call writes only if the hold is still the same, because the daemon may
   * have given the lease to another holder. Not thread-safe.
   *
   * @param since when the lease was acquired, in seconds since 1970
   */
  void note(Disk disk, ProcessId command, long since) {
    try (BlockStore store = storage.open(options.leasePath(disk), timeout)) {
      Optional<DaemonHold> held = held(disk, store);
      held.ifPresent(now -> noted.putIfAbsent(disk, now));
      if (held.isPresent() && held.get().equals(noted.get(disk))) {
        note(disk, store, held.get(), command, since);
      }
    } catch (StorageException | LeaseException e) {
      // No lease depends on the note.
    }
  }

  private void note(Disk disk, BlockStore store, DaemonHold held, ProcessId command, long since)
      throws LeaseException {
    HolderNote note =
        new HolderNote(
            held.shared(),
            false,
            space.hostId(),
            held.generation(),
            held.lver(),
            since,
            command.pid(),
            command.startTicks(),
            options.program(),
            Optional.empty(),
            HostName.current(),
            disk.isNamed() ? "" : disk.path());
    Geometry sizes = held.sizes();
    new LeaseArea(store, 0, sizes)
        .writeSector(
            held.shared() ? sizes.sharedNoteOffset(space.hostId()) : sizes.noteOffset(),
            sector -> note.encode(sector, 0, sizes.sectorSize()),
            Duration.ZERO,
            timeout,
            ValidityCheck.NONE);
  }
}
