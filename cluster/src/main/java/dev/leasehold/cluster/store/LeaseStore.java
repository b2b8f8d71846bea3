// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.naming.StorageLayers;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import java.util.function.LongConsumer;

/**
 * A directory or a device that has a lockspace, the leases in it, and small records. Leases are
 * acquired through the engine, by the paths of {@link #address}; everything else that is done to a
 * store is done here.
 *
 * <p>Thread-safe. Unless a method says otherwise it blocks on the storage, and may do so without a
 * limit if the storage hangs.
 */
public abstract sealed class LeaseStore permits DirectoryStore, DeviceStore {
  static final Duration TIMEOUT = Duration.ofSeconds(10);

  private static final int SECTOR = 4096;

  /** The timeout of a read whose wait is limited by {@link #probes} instead. */
  private static final Duration UNLIMITED = Duration.ofDays(365);

  final HostSystem host;
  final Storage storage;
  final StoreAddress address;

  /** Runs one probe at a time, because a read that hangs cannot be cancelled. */
  private final BoundedCalls probes;

  /** The uses that not every kind of store supports. */
  public enum Use {
    /** Serving libvirt's sanlock plugin. */
    SANLOCK_PLUGIN,
    /** Letting a command that has no daemon and no watchdog create and remove leases. */
    WITHOUT_DAEMON
  }

  /**
   * What {@link #initialize} would do.
   *
   * @param findings what makes the storage unfit for leases
   * @param work what has to be done, in words; empty if nothing
   */
  public record Plan(List<Problem> findings, Optional<String> work) {}

  /**
   * Describes the lockspace that is created for a new cluster.
   *
   * @param ioTimeout seconds, recorded for the first join of each host id
   * @param owner the user as whom daemons open lease files, unless that is root. The configured
   *     {@code user} overrides it
   */
  public record FirstLockspace(
      UUID identity, int ioTimeout, boolean hasLeaseholdFormat, OptionalInt owner) {}

  LeaseStore(HostSystem host, StoreAddress address) {
    this.host = host;
    this.storage = host.storage();
    this.address = address;
    this.probes = host.calls(TIMEOUT, 1);
  }

  /**
   * The store at an address. Its path alone says which kind it is, so this accesses no storage: a
   * path below {@code /dev} is a device, and so is a file {@code NAME.img} with the image of one.
   */
  public static LeaseStore at(HostSystem host, StoreAddress address) {
    return LinuxHost.isBelowDev(address.path()) || address.path().endsWith(".img")
        ? new DeviceStore(host, address)
        : new DirectoryStore(host, address);
  }

  /** Where the store is. Does not block. */
  public final StoreAddress address() {
    return address;
  }

  /** The path of the store. Does not block. */
  public final String path() {
    return address.path();
  }

  /** Whether this kind of store supports a use. Does not block. */
  public abstract boolean supports(Use use);

  /** {@code directory} or {@code device}, for messages. Does not block. */
  public abstract String noun();

  // ---- the storage ----

  /** What is wrong with the path, and what to do; empty if the store's storage is there. */
  public abstract Optional<String> absence();

  /** Fails with the {@link #absence} of the store's storage. */
  public final void requirePresent() throws LeaseFailure {
    Optional<String> absence = absence();
    if (absence.isPresent()) {
      throw LeaseFailure.unavailable(absence.get());
    }
  }

  /**
   * Returns why the storage is missing although it should be there. A store that cannot be read may
   * then still be in use. The result is empty if the store may really be gone.
   */
  public abstract Optional<Detachment> detachment();

  /**
   * Storage that this host is meant to have, and does not have now.
   *
   * @param cause such as {@code nothing is mounted at /mnt}
   * @param remedy such as {@code mount it: mount /mnt}
   */
  public record Detachment(String cause, String remedy) {}

  /** The type of the storage for messages, such as {@code nfs4}; empty if it is not there. */
  public abstract Optional<String> storageType();

  /**
   * How the death of one host stalls the other hosts in this store; empty if no such stall is
   * known. A directory that is yet to be created is judged by its parent.
   */
  public final Optional<DeadHostStall> deadHostStall() {
    return storageType()
        .or(() -> host.fileSystemType(Path.of(path()).resolveSibling(".").toString()))
        .flatMap(DeadHostStall::ofType);
  }

  /** Whether other hosts can see storage of a type that {@link #storageType} has returned. */
  public static boolean mayBeShared(String storageType) {
    return storageType.equals(DeviceStore.TYPE) || Sharing.of(storageType) == Sharing.SHARED;
  }

  /** A text that is the same on all hosts, but differs for a copy of the store. */
  public abstract Optional<String> fingerprint();

  /** Whether another path leads to this very store. */
  public abstract boolean isAlsoAt(String otherPath);

  /** Whether a guest that wrote to this disk would overwrite the store. Does not block. */
  public abstract boolean isStoredOn(String disk);

  /**
   * Reads a sector directly, and waits at most ten seconds. The kernel answers other questions
   * about a file from its caches, also while the storage hangs.
   *
   * @throws LeaseFailure of the kind {@code HANGS} if no answer comes; other faults are not
   *     reported
   */
  public final void requireAnswer() throws LeaseFailure {
    try {
      if (probes.get(address.lockspacePath(), this::answers)) {
        return;
      }
    } catch (LeaseFailure e) {
      if (e.kind() != LeaseFailure.Kind.HANGS) {
        throw e;
      }
    }
    throw new LeaseFailure(
        LeaseFailure.Kind.HANGS,
        ("the storage of the lease %s %s does not answer; check that storage: until it answers no"
                + " guest that needs it can be started on this host")
            .formatted(noun(), path()));
  }

  private boolean answers() {
    try (BlockStore file = storage.openReadOnly(address.lockspacePath(), UNLIMITED);
        Block head = file.block(SECTOR)) {
      return !(file.read(0, head, UNLIMITED) instanceof Outcome.Unknown);
    } catch (StorageException e) {
      ErrorCode code = e.toLeaseException().code();
      return code != ErrorCode.AIO_TIMEOUT && code != ErrorCode.EAGAIN;
    }
  }

  // ---- the lockspace ----

  /**
   * Finds out what it takes to make the storage ready for a lockspace, and whether it is fit for
   * one. Leaves nothing behind.
   *
   * @throws LeaseFailure if the storage must not be used
   */
  public abstract Plan plan(LeaseholdConfig config) throws LeaseFailure;

  /**
   * Does what {@link #plan} has announced, and creates the lockspace, unless another host is
   * faster. Only an administrator's command calls this, never the daemon, because a path may be
   * mistyped. If another host formats a device at the same time, that host may still replace the
   * lockspace's identity within one and a half io timeouts.
   *
   * @param progress is told how many percent are done
   */
  public abstract void initialize(
      FirstLockspace first, LeaseholdConfig config, LongConsumer progress) throws LeaseFailure;

  /**
   * Gives an existing lockspace the configured owner, and returns whether the lockspace exists.
   *
   * @throws LeaseFailure if this host cannot use the store, and cannot create a lockspace there
   */
  public abstract boolean adoptLockspace(LeaseholdConfig config) throws LeaseFailure;

  /** Creates the lockspace of a prepared store, unless another host is faster. */
  public abstract void createLockspace(UUID identity, LeaseholdConfig config) throws LeaseFailure;

  /**
   * Whether the store has a lockspace, be it sound or not. This is also true if the storage does
   * not answer, so that the caller goes on to read the lockspace, and gets the error.
   */
  public final boolean hasLockspace() {
    try (BlockStore _ = storage.openReadOnly(address.lockspacePath(), TIMEOUT)) {
      return true;
    } catch (StorageException e) {
      return Reason.isNoAnswer(e)
          || host.typeOf(address.lockspacePath()) != HostSystem.FileType.MISSING;
    }
  }

  /** Reads the lockspace; empty if there is none. Each transfer takes at most ten seconds. */
  public final Optional<LockspaceSnapshot> lockspace() throws LeaseException {
    try (BlockStore file = storage.openReadOnly(address.lockspacePath(), TIMEOUT)) {
      return Optional.of(LockspaceSnapshot.read(file, TIMEOUT));
    } catch (StorageException e) {
      ErrorCode code = e.toLeaseException().code();
      // The image of a device is just a file until it is formatted.
      if (code == ErrorCode.ENOENT || (code == ErrorCode.ENOTDIR && absence().isEmpty())) {
        return Optional.empty();
      }
      throw e.toLeaseException();
    }
  }

  /**
   * Frees all host ids of a lockspace that no host uses any more, and then gives it another
   * identity.
   */
  public final void reset(LockspaceSnapshot found, LockspaceIdentity identity)
      throws LeaseException {
    Geometry geometry = found.geometry();
    try (BlockStore file = storage.open(address.lockspacePath(), TIMEOUT)) {
      try {
        LeaseArea area = new LeaseArea(file, 0, geometry);
        for (LeaderRecord host : found.members()) {
          area.writeSector(
              geometry.deltaOffset(host.ownerId()),
              sector -> host.deltaReleased().encodeSector(sector, 0, geometry.sectorSize()),
              TIMEOUT,
              TIMEOUT,
              ValidityCheck.NONE);
        }
        area.writeSector(
            geometry.identityOffset(),
            sector -> identity.encode(sector, 0, geometry.sectorSize()),
            TIMEOUT,
            TIMEOUT,
            ValidityCheck.NONE);
      } finally {
        file.awaitWritesSettled();
      }
    } catch (StorageException e) {
      throw e.toLeaseException();
    }
  }

  // ---- leases ----

  /** All names in the store, also those that are not the leases of disks. */
  public final List<String> names() throws StorageException {
    return storage.list(path(), TIMEOUT.multipliedBy(6));
  }

  /** The names of all leases, including named leases, sorted. */
  public final List<String> leases() throws StorageException {
    return names().stream().filter(LeaseName::is).sorted().toList();
  }

  /**
   * Opens the area of a lease for reading.
   *
   * @throws StorageException with ENOENT if there is no such lease
   */
  public final BlockStore open(String lease, Duration timeout) throws StorageException {
    return storage.openReadOnly(address.leasePath(lease), timeout);
  }

  /**
   * Removes a name whose lease no host can hold, if it still leads to the area that is open.
   * Returns only when the removal cannot happen later any more.
   */
  public final void unlink(String lease, BlockStore open) throws LeaseException {
    while (true) {
      try {
        boolean _ = storage.unlink(address.leasePath(lease), open, TIMEOUT);
        return;
      } catch (StorageException e) {
        // Changes of a directory are serialized, so a call that ends proves that the earlier calls
        // have ended too.
        if (e.errno() != StorageException.TIMED_OUT) {
          throw e.toLeaseException();
        }
      }
    }
  }

  /** Examines the entry with this name; empty if it is gone, or of no concern to a cleanup. */
  public abstract Optional<StoreEntry> inspect(String name) throws IOException;

  /**
   * Removes an entry that no host can hold, unless it has changed since it was inspected.
   *
   * @return whether it was removed
   */
  public abstract boolean removeLeftover(StoreEntry entry) throws IOException, StorageException;

  /**
   * A remover for one cleanup. Does not block.
   *
   * @param timeout the limit for each transfer
   */
  public abstract LeaseRemover remover(Duration timeout);

  // ---- records and checks ----

  /** The small records that hosts keep in the store. Does not block. */
  public abstract Records records();

  /**
   * The records for the failover of guests, which may be many and large. Does not block.
   *
   * @param claims is used to add or remove a record, if this kind of store needs a lease for that
   */
  public abstract Records guestRecords(Claim.Source claims);

  /** The area for the events of all hosts. Does not block. */
  public abstract HistoryArea history();

  /** A warning if there is no room for another lease. */
  public abstract Optional<Problem> full();

  /** Whether other files, such as growing images, can use up the space of this store. */
  public boolean sharesSpace() {
    return false;
  }

  /**
   * How full the room is that a store sets aside for the records of guests.
   *
   * @param used the share that is in use, from 0 to 1
   * @param part the fullest part of that room, in words for people
   * @param remedy how to get more room there
   */
  public record RecordRoom(double used, String part, String remedy) {}

  /** Measures the room for the records of guests; empty if this kind of store sets none aside. */
  public abstract Optional<RecordRoom> recordRoom() throws IOException;

  /** The findings about the storage that need neither a write nor a read of its leases. */
  public abstract List<Problem> storageFindings();

  /** The findings about the block devices below the store, such as DRBD that can split. */
  public final List<Problem> layerFindings() {
    return new StorageLayers().ofStore(path());
  }

  /**
   * A warning about the lockspace that is specific to this kind of store; empty if there is none.
   */
  public abstract Optional<Problem> lockspaceFinding();

  /**
   * Checks the storage thoroughly.
   *
   * @return whether the lockspace can be checked next
   */
  public abstract boolean check(LeaseholdConfig config, Findings found);

  /** Checks every lease. */
  public abstract CheckResult checkLeases();

  /** How a store whose lockspace is destroyed is replaced, as the end of a sentence. */
  public abstract String replacement();

  static Optional<Problem> full(String path, boolean isFull) {
    return Optional.of(
            Topic.DIRECTORY
                .warning(
                    ProblemKind.NO_ROOM_FOR_LEASES,
                    path + " is full: no guest can be started whose disk has no lease yet",
                    "make room there; \"leasehold cleanup\" removes the leases of deleted disks")
                .with(Field.STORE, path))
        .filter(_ -> isFull);
  }
}
