// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.rindex;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.spi.DeviceLeases;
import dev.leasehold.engine.spi.LockspaceDirectory;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.engine.spi.StopSwitch;
import dev.leasehold.lease.AcquireException;
import dev.leasehold.lease.AcquireTerms;
import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.lease.Pause;
import dev.leasehold.lease.PaxosLease;
import dev.leasehold.lease.PendingRelease;
import dev.leasehold.lease.ReleaseTerms;
import dev.leasehold.lease.Timing;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ResourceIndex;
import dev.leasehold.ondisk.RindexHeader;
import dev.leasehold.storage.BlockStore;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Runs the operations on resource indexes: opens the index, takes its private lease, and ends the
 * operation. Thread-safe.
 */
public final class IndexManager implements ResourceIndexes, DeviceLeases {
  private static final Duration LONG = Duration.ofHours(1);

  /** The longest pause between two tries to acquire the guard lease of a lease device. */
  private static final int MAX_PAUSE_MILLIS = 200;

  private final EnginePorts ports;
  private final EngineConfig config;
  private final LockspaceDirectory directory;
  private final Notebook leases;

  /** The running operations, by the name of their lockspace. */
  private final Map<Name, Operation> running = new ConcurrentHashMap<>();

  /**
   * Records leases in the journal; see {@link dev.leasehold.engine.resource.HolderCommands#record}.
   */
  @FunctionalInterface
  public interface Notebook {
    /** Records a lease in the journal until the returned action is run. */
    Runnable add(ResourceLocation where, MemberLockspace member) throws LeaseException;
  }

  /**
   * @param directory the joined lockspaces of the same engine
   * @param leases records the lease of an index while an operation holds it
   */
  public IndexManager(
      EnginePorts ports, EngineConfig config, LockspaceDirectory directory, Notebook leases) {
    this.leases = leases;
    this.ports = ports;
    this.config = config;
    this.directory = directory;
  }

  @Override
  public void format(IndexLocation location, Geometry geometry, int maxResources, AreaCheck check)
      throws LeaseException {
    try (Operation operation = begin(location, Optional.empty())) {
      operation.open(true).format(geometry, maxResources, check);
    }
  }

  @Override
  public long create(IndexLocation location, Name resource, long numHosts, AreaCheck check)
      throws LeaseException {
    try (Operation operation = begin(location, member(location, false))) {
      return operation.openLeased().create(resource.withoutResidue(), numHosts, check);
    }
  }

  @Override
  public void add(String device, Name lease, MemberLockspace member, Pause wait)
      throws LeaseException {
    if (member.hostId() > DeviceLayout.HOSTS) {
      throw ErrorCode.LEADER_NUMHOSTS.fault(
          "%s has room for host ids 1 to %s, and this host has id %s; give it a lower one"
              .formatted(device, DeviceLayout.HOSTS, member.hostId()));
    }
    IndexLocation location = new IndexLocation(member.name(), device, DeviceLayout.indexOffset(0));
    Timing timing = member.timing();
    long end = ports.clock().bootNanos() + timing.hostDead(0).plus(timing.renewalFail()).toNanos();
    for (int max = 4; ; max = Math.min(2 * max, MAX_PAUSE_MILLIS)) {
      try (Operation operation = begin(location, Optional.of(member))) {
        IndexFile file = operation.openLeased();
        LeaseDevice.required(file.store(), file.timeout()).add(lease, file.validity());
        return;
      } catch (LeaseException e) {
        if (!e.code().isInUse()) {
          // Rewrap the exception, or the caller would retract the guard's acquisition as if it were
          // its own.
          throw new LeaseException(e.code(), e.detail(), e);
        }
        long queueing = Timing.maxQueueing(member.latency()).toNanos();
        if (ports.clock().bootNanos() >= end + queueing || !wait.sleep(pause(max))) {
          // Do not keep the guard's error code, which would say that the disk is in use.
          throw ErrorCode.AIO_TIMEOUT.fault(
              ("no lease can be created on %s, because the creation or removal of another lease has"
                      + " not finished (%s); see whether a host is unresponsive, or a \"leasehold"
                      + " cleanup\" stopped")
                  .formatted(device, e.detail()),
              e);
        }
      }
    }
  }

  private Duration pause(int maxMillis) {
    return Duration.ofMillis(maxMillis / 2 + ports.random().nextInt(maxMillis / 2));
  }

  @Override
  public void delete(IndexLocation location, Name resource, AreaCheck check) throws LeaseException {
    try (Operation operation = begin(location, member(location, false))) {
      operation.openLeased().delete(resource, check, ports.clock());
    }
  }

  @Override
  public void check(IndexLocation location, boolean alone) throws LeaseException {
    try (Operation operation = begin(location, member(location, alone))) {
      RindexHeader _ = operation.open(false).readHeader();
    }
  }

  @Override
  public IndexEntry lookUp(IndexLocation location, IndexEntry wanted, boolean alone)
      throws LeaseException {
    try (Operation operation = begin(location, member(location, alone))) {
      return operation.open(false).lookUp(wanted.name(), wanted.offset());
    }
  }

  @Override
  public void put(IndexLocation location, IndexEntry entry, boolean alone) throws LeaseException {
    try (Operation operation = begin(location, member(location, alone))) {
      operation.open(true).put(entry.name().withoutResidue(), entry.offset());
    }
  }

  @Override
  public void rebuild(IndexLocation location, boolean alone) throws LeaseException {
    try (Operation operation = begin(location, member(location, alone))) {
      IndexFile file = alone ? operation.open(true) : operation.openLeased();
      file.rebuild();
    }
  }

  @Override
  public boolean busy(Name lockspace) {
    return running.containsKey(lockspace.withoutResidue());
  }

  /**
   * Whether an operation is in progress in this lockspace. The lockspace must not be left
   * meanwhile, and the watchdog stays armed.
   */
  public boolean inUse(MemberLockspace lockspace) {
    return operationIn(lockspace).filter(Operation::works).isPresent();
  }

  /** Whether a write of an operation in this lockspace has missed its deadline and may land. */
  public boolean writesInFlight(MemberLockspace lockspace) {
    return operationIn(lockspace).filter(Operation::unsettled).isPresent();
  }

  /** Finds the operation that belongs to this very join of the lockspace. */
  private Optional<Operation> operationIn(MemberLockspace lockspace) {
    return running.values().stream()
        .filter(one -> one.member.equals(Optional.of(lockspace)))
        .findAny();
  }

  @Override
  public Geometry defaultGeometry(String path) throws LeaseException {
    try (BlockStore store = ports.open(path, true, ioTimeout())) {
      return store.blockDevice() && store.ioUnit() == Geometry.SECTOR_4K_8M.sectorSize()
          ? Geometry.SECTOR_4K_8M
          : Geometry.SECTOR_512;
    }
  }

  private Duration ioTimeout() {
    return Duration.ofSeconds(config.ioTimeout());
  }

  private Optional<MemberLockspace> member(IndexLocation location, boolean alone)
      throws LeaseException {
    if (alone) {
      return Optional.empty();
    }
    Optional<MemberLockspace> member = directory.joined(location.lockspace());
    if (member.isEmpty()) {
      throw ErrorCode.ENOENT.fault("lockspace " + location.lockspace() + " is not joined");
    }
    member.get().ensureValid();
    return member;
  }

  private Operation begin(IndexLocation location, Optional<MemberLockspace> member)
      throws LeaseException {
    Operation operation = new Operation(location, member);
    if (running.putIfAbsent(location.lockspace().withoutResidue(), operation) != null) {
      throw ErrorCode.EBUSY.fault(
          "another operation on a resource index of " + location.lockspace() + " is running");
    }
    return operation;
  }

  /**
   * An operation from its start until none of its writes can land any more, which may be long after
   * it is closed. One task at a time changes it; others only read it.
   */
  private final class Operation implements AutoCloseable {
    private final IndexLocation location;

    /** The joined lockspace; empty if the operation works without one. */
    private final Optional<MemberLockspace> member;

    private volatile Optional<BlockStore> store = Optional.empty();

    /** The index's private lease, once it is acquired. */
    private Optional<PaxosLease> guard = Optional.empty();

    /** The unfinished release or retraction of the private lease. */
    private volatile Optional<PendingRelease> pending = Optional.empty();

    private volatile Runnable offRecord = () -> {};
    private volatile boolean answered;

    /**
     * Whether a write is in flight that must not land after another host has taken the private
     * lease.
     */
    private volatile boolean mustNotBeLate;

    Operation(IndexLocation location, Optional<MemberLockspace> member) {
      this.location = location;
      this.member = member;
    }

    IndexFile open(boolean writing) throws LeaseException {
      BlockStore opened = ports.open(location.path(), writing, ioTimeout());
      store = Optional.of(opened);
      Duration timeout = member.map(joined -> joined.timing().io()).orElse(ioTimeout());
      Duration formatTimeout = Duration.ofSeconds(config.get(Setting.FORMAT_IO_TIMEOUT));
      ValidityCheck validity = member.isPresent() ? member.get() : ValidityCheck.NONE;
      return new IndexFile(opened, location, timeout, formatTimeout, validity);
    }

    /**
     * Opens the index and takes its private lease, which lies in the next area, without waiting for
     * an owner that may be dead. That lease belongs to no holder: if the lockspace fails, no
     * process is killed for it, and the operation just ends with its next write.
     *
     * @throws LeaseException the faults of an acquisition; ENOSPC if our host lease has run out
     */
    IndexFile openLeased() throws LeaseException {
      MemberLockspace lockspace = member.orElseThrow();
      IndexFile file = open(true);
      Geometry geometry = file.readHeader().geometry();
      long offset = location.offset() + geometry.alignSize();
      ResourceId id = new ResourceId(location.lockspace(), ResourceIndex.LEASE_NAME);
      offRecord =
          leases.add(ResourceLocation.of(id, new DiskLocation(location.path(), offset)), lockspace);
      List<LeaseDisk> disks = List.of(new LeaseDisk(file.store(), offset));
      PaxosLease lease = new PaxosLease(id.resource(), disks, geometry, lockspace.environment());
      try {
        lease.acquire(
            AcquireTerms.of(HoldMode.EXCLUSIVE).with(Term.OWNER_NO_WAIT),
            new StopSwitch(ports.clock(), ports.tasks()),
            OwnerWait.Listener.SILENT);
      } catch (AcquireException e) {
        pending = e.retract();
        throw e;
      }
      guard = Optional.of(lease);
      lockspace.ensureValid();
      return file;
    }

    /**
     * Ends the operation for its caller. A release that does not succeed at once continues in the
     * background.
     */
    @Override
    public void close() {
      try {
        if (guard.isPresent()) {
          // A write to the index that landed late would undo the entries of other hosts.
          mustNotBeLate = unsettled();
          pending = Optional.of(guard.get().release(ReleaseTerms.PLAIN));
          pending.ifPresent(PendingRelease::attempt);
        }
      } finally {
        answered = true;
        if (clean()) {
          end();
        } else {
          ports.tasks().start("index of " + location.lockspace(), this::settle);
        }
      }
    }

    /**
     * Retries the release and waits until no write of this operation can land any more
     * (docs/spec/algorithms.md 3.5, 3.6).
     */
    private void settle() {
      Duration pause = ioTimeout();
      while (!clean()) {
        store.ifPresent(opened -> opened.awaitWritesSettled(LONG));
        pending.filter(release -> !release.settled()).ifPresent(PendingRelease::attempt);
        if (!clean()) {
          ports.tasks().sleep(pause);
          pause = ioTimeout().multipliedBy(2);
        }
      }
      end();
    }

    private void end() {
      offRecord.run();
      store.ifPresent(BlockStore::close);
      running.remove(location.lockspace().withoutResidue(), this);
    }

    boolean works() {
      return !answered || (mustNotBeLate && unsettled());
    }

    boolean unsettled() {
      return store.filter(opened -> opened.unsettledWrites() > 0).isPresent();
    }

    /** Whether no write is in flight and no release is pending. */
    private boolean clean() {
      return !unsettled() && pending.map(PendingRelease::settled).orElse(true);
    }
  }
}
