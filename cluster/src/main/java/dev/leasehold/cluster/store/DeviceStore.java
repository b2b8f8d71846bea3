// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.HostSystem.FileType;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.StoreEntry.Content;
import dev.leasehold.lease.DeviceFormat;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.function.LongConsumer;

/**
 * A store that is a block device. Its leases lie in the slots of sanlock's resource index, and its
 * records behind the last slot (docs/guide/devices.md, docs/decisions/0080-leases-on-a-device.md).
 */
final class DeviceStore extends LeaseStore {
  /** The storage type of a device. A directory has the type of its file system instead. */
  static final String TYPE = "a block device";

  /**
   * The number of bytes at the start of a device that are checked before the user is asked to
   * confirm. A device that holds data usually has some of it there.
   */
  private static final long FIRST_BYTES = 64L << 20;

  DeviceStore(HostSystem host, StoreAddress address) {
    super(host, address);
  }

  /**
   * A device supports no {@link Use}: its index can be changed only by a daemon with a watchdog,
   * and the plugin needs files.
   */
  @Override
  public boolean supports(Use use) {
    return false;
  }

  @Override
  public String noun() {
    return "device";
  }

  // ---- the storage ----

  @Override
  public Optional<String> absence() {
    FileType expected = LinuxHost.isBelowDev(path()) ? FileType.BLOCK_DEVICE : FileType.FILE;
    return host.typeOf(path()) == expected
        ? Optional.empty()
        : Optional.of(
            ("there is no block device %s; check the name, and that this host sees it: activate the"
                    + " volume (lvchange -ay), or log in to its storage")
                .formatted(path()));
  }

  /**
   * Any unreadable device counts as detached, since an inactive volume looks like a deleted one.
   */
  @Override
  public Optional<Detachment> detachment() {
    try {
      if (layout().isPresent()) {
        return Optional.empty();
      }
    } catch (LeaseFailure e) {
      // The next statement reports the device as detached.
    }
    return Optional.of(
        new Detachment(
            "the device " + path() + " cannot be read",
            "activate the device, or check its storage"));
  }

  @Override
  public Optional<String> storageType() {
    return Optional.of(TYPE).filter(_ -> absence().isEmpty());
  }

  @Override
  public Optional<String> fingerprint() {
    return host.deviceIdOf(path());
  }

  @Override
  public boolean isAlsoAt(String otherPath) {
    return otherPath.equals(path()) || host.isSameDevice(path(), otherPath);
  }

  @Override
  public boolean isStoredOn(String disk) {
    return host.isSameDevice(path(), disk);
  }

  /** How the device is laid out; empty if it is not formatted. */
  Optional<DeviceLayout> layout() throws LeaseFailure {
    return reading(device -> LeaseDevice.on(device, TIMEOUT).map(LeaseDevice::layout));
  }

  /** The number of further leases that the device has room for. */
  long room() throws LeaseFailure {
    return reading(device ->
        LeaseDevice.required(device, TIMEOUT).names().stream().filter(Name::isEmpty).count());
  }

  /** The size of the device in bytes. */
  long size() throws LeaseFailure {
    try {
      return host.sizeOf(path());
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the size of "
              + path()
              + " cannot be determined: "
              + Reason.of(e)
              + "; check the device");
    }
  }

  private interface Reading<T> {
    T of(BlockStore device) throws LeaseException, LeaseFailure;
  }

  private <T> T reading(Reading<T> reading) throws LeaseFailure {
    try (BlockStore device = storage.openReadOnly(path(), TIMEOUT)) {
      return reading.of(device);
    } catch (StorageException e) {
      throw LeaseFailure.unavailable(String.valueOf(e.getMessage()));
    } catch (LeaseException e) {
      throw LeaseFailure.unavailable("the lease device cannot be read", e);
    }
  }

  // ---- the lockspace ----

  @Override
  public Plan plan(LeaseholdConfig config) throws LeaseFailure {
    requirePresent();
    if (layout().isPresent()) {
      return new Plan(List.of(), Optional.empty());
    }
    DeviceLayout layout = requireEmpty(Math.min(size(), FIRST_BYTES), config, _ -> {});
    return new Plan(
        List.of(),
        Optional.of(
            "%s is formatted for %s leases, if all of it is found to be zero"
                .formatted(path(), layout.slots())));
  }

  /** Reads the whole device, and formats it if it is all zero. A lease device stays as it is. */
  @Override
  public void initialize(FirstLockspace first, LeaseholdConfig config, LongConsumer progress)
      throws LeaseFailure {
    requirePresent();
    Timing timing = new Timing(first.ioTimeout(), config.timing().watchdogFire());
    long size = size();
    DeviceLayout layout = requireEmpty(size, config, read -> progress.accept(100 * read / size));
    try (BlockStore device = storage.open(path(), TIMEOUT)) {
      new DeviceFormat(device, size, layout, timing, host.clock())
          .write(
              new LockspaceIdentity(first.identity(), host.clock().wallTime().getEpochSecond()),
              first.hasLeaseholdFormat());
    } catch (StorageException e) {
      throw LeaseFailure.unavailable(String.valueOf(e.getMessage()));
    } catch (LeaseException e) {
      String remedy =
          e.code() == ErrorCode.AIO_TIMEOUT
              ? "a write may still land, and would wipe out what hosts have written: start no guest"
                  + " with leases there before this command has ended, then run it again"
              : "check the storage, then run this again";
      throw LeaseFailure.unavailable(
          "%s is not formatted: %s; %s".formatted(path(), e.detail(), remedy));
    }
  }

  /**
   * Returns the layout that the device would get, and fails if its first {@code bytes} hold data.
   */
  private DeviceLayout requireEmpty(long bytes, LeaseholdConfig config, LongConsumer progress)
      throws LeaseFailure {
    return reading(device -> {
      DeviceLayout layout =
          DeviceLayout.of(
              StoreAddress.LOCKSPACE,
              device.ioUnit(),
              size() - DeviceRecords.BYTES - RecordCatalog.shareOf(size()));
      if (layout.slots() == 0) {
        throw LeaseFailure.unavailable(
            path() + " is too small for leases; it needs 6 MiB, and 1 MiB for each disk");
      }
      OptionalLong foreign =
          new DeviceFormat(device, bytes, layout, config.timing(), host.clock())
              .firstForeign(progress);
      if (foreign.isPresent() && LeaseDevice.on(device, TIMEOUT).isEmpty()) {
        throw LeaseFailure.unavailable(
            ("%s holds data (at byte %s) and is not a lease device, so it is left alone; check"
                    + " the name. Only if it is a new volume, which no host uses and on which"
                    + " nothing is needed, fill it with zeros first: blkdiscard --zeroout %s")
                .formatted(path(), foreign.getAsLong(), ShellWord.of(path())));
      }
      return layout;
    });
  }

  @Override
  public boolean adoptLockspace(LeaseholdConfig config) throws LeaseFailure {
    requirePresent();
    if (layout().isEmpty()) {
      throw LeaseFailure.unavailable(DeviceStorage.unformatted(path()));
    }
    if (config.hostId().orElse(0) > DeviceLayout.HOSTS) {
      throw LeaseFailure.unavailable(
          "the leases on %s have room for host ids 1 to %s; set a lower host_id in leasehold.conf"
              .formatted(path(), DeviceLayout.HOSTS));
    }
    return true;
  }

  /** Only checks the device, since formatting it has created the lockspace. */
  @Override
  public void createLockspace(UUID identity, LeaseholdConfig config) throws LeaseFailure {
    boolean _ = adoptLockspace(config);
  }

  // ---- leases ----

  /** A device has no modification times, so a lease's age is taken from its last holder's note. */
  @Override
  public Optional<StoreEntry> inspect(String name) throws IOException {
    if (!LeaseName.is(name)) {
      return Optional.empty();
    }
    try (BlockStore slot = open(name, TIMEOUT)) {
      LeaderRecord leader;
      try (Block head =
          new LeaseArea(slot, 0, Geometry.SECTOR_512).read(0, slot.ioUnit(), TIMEOUT)) {
        leader = LeaderRecord.decode(head.bytes(), 0);
      }
      Geometry sizes = Geometry.ofLeader(leader.flags(), leader.sectorSize());
      LeaseArea area = new LeaseArea(slot, 0, sizes);
      Optional<HolderNote> note = area.readRecord(sizes.noteOffset(), TIMEOUT, HolderNote::decode);
      Optional<LastWriter> writer =
          area.readRecord(sizes.lastWriterOffset(), TIMEOUT, LastWriter::decode);
      return Optional.of(
          new StoreEntry(
              name,
              Content.LEASE,
              !leader.isFree(),
              note.map(HolderNote::diskPath).orElse(""),
              writer.filter(LastWriter::saved).isPresent(),
              sizes.alignSize(),
              Instant.ofEpochSecond(note.map(HolderNote::acquiredAt).orElse(0L))));
    } catch (StorageException e) {
      if (e.toLeaseException().code() != ErrorCode.ENOENT) {
        throw new IOException(e.getMessage(), e);
      }
      return Optional.of(
          new StoreEntry(
              name, Content.HALF_REMOVED, false, "", false, DeviceLayout.AREA, Instant.EPOCH));
    } catch (LeaseException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** A slot is always a lease, so it is removed only by its holder. */
  @Override
  public boolean removeLeftover(StoreEntry entry) {
    return false;
  }

  @Override
  public LeaseRemover remover(Duration timeout) {
    return new DeviceRemoval(storage, path(), timeout);
  }

  // ---- records and checks ----

  @Override
  public Records records() {
    return new DeviceRecords(storage, path());
  }

  @Override
  public Records guestRecords(Claim.Source claims) {
    return new CatalogedRecords(host, path(), claims);
  }

  @Override
  public HistoryArea history() {
    return new DeviceHistory(new CatalogedRecords(host, path(), Claim.Source.NONE), host.clock());
  }

  @Override
  public Optional<Problem> full() {
    try {
      return full(path(), room() == 0);
    } catch (LeaseFailure e) {
      return Optional.empty(); // The next reader of the device reports the error.
    }
  }

  @Override
  public Optional<RecordRoom> recordRoom() throws IOException {
    return Optional.of(new CatalogedRecords(host, path(), Claim.Source.NONE).room());
  }

  @Override
  public List<Problem> storageFindings() {
    return List.of();
  }

  @Override
  public Optional<Problem> lockspaceFinding() {
    return Optional.empty();
  }

  @Override
  public boolean check(LeaseholdConfig config, Findings found) {
    return new DeviceCheck(this).check(config, found);
  }

  @Override
  public CheckResult checkLeases() {
    return new DeviceCheck(this).leases();
  }

  @Override
  public String replacement() {
    return "make a new lease device, and change over to it";
  }
}
