// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.Leases;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.spi.DeviceLeases;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.AcquireException;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Pause;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.lease.PaxosLease;
import dev.leasehold.lease.PreacquiredLease;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.StorageException;
import java.io.Serial;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * The files and devices that contain leases. This class opens them, creates a missing lease file,
 * checks that a name still leads to the open file, and explains what is wrong with a file that
 * holds no usable lease. It never changes an existing file. Thread-safe.
 */
record LeaseFiles(EnginePorts ports, DeviceLeases devices, Leases.CreationGuard guard) {

  private static final int MAX_DISKS = 4;
  private static final Duration POLL = Duration.ofMillis(250);

  /** The lease file is being created, removed or replaced: the caller should open it again. */
  static final class FileChangingException extends Exception {
    @Serial private static final long serialVersionUID = 1L;

    private final LeaseException reason;

    /**
     * @param reason the error to report if retries do not help
     */
    FileChangingException(LeaseException reason) {
      super(reason);
      this.reason = reason;
    }

    LeaseException reason() {
      return reason;
    }
  }

  // ---- opening ----

  /**
   * Checks the number of disks.
   *
   * @throws LeaseException ERANGE unless there are 1 to 4
   */
  static void checkDisks(ResourceLocation where) throws LeaseException {
    int count = where.disks().size();
    if (count < 1 || count > MAX_DISKS) {
      throw ErrorCode.ERANGE.fault("resource " + where.id() + " has 1 to 4 disks, not " + count);
    }
  }

  /**
   * Opens a lease for use in a joined lockspace.
   *
   * @throws LeaseException the errno of the first disk that cannot be opened, unless a majority can
   */
  OpenLease open(Resource resource) throws LeaseException {
    return lease(resource, openAll(resource.where(), resource.member().timing().io()));
  }

  /** Builds a lease on disks that are already open. The disks are closed if that fails. */
  private static OpenLease lease(Resource resource, List<BlockStore> stores) throws LeaseException {
    List<LeaseDisk> disks = new ArrayList<>();
    for (int i = 0; i < stores.size(); i++) {
      disks.add(new LeaseDisk(stores.get(i), resource.where().disks().get(i).offset()));
    }
    MemberLockspace member = resource.member();
    Name name = resource.id().resource();
    try {
      PaxosLease lease = new PaxosLease(name, disks, member.geometry(), member.environment());
      return new OpenLease(lease, List.copyOf(disks));
    } catch (LeaseException e) {
      stores.forEach(BlockStore::close);
      throw e;
    }
  }

  private List<BlockStore> openAll(ResourceLocation where, Duration timeout) throws LeaseException {
    checkDisks(where);
    List<BlockStore> stores = new ArrayList<>();
    List<BlockStore> present = new ArrayList<>();
    List<StorageException> failures = new ArrayList<>();
    for (DiskLocation disk : where.disks()) {
      try {
        present.add(ports.storage().open(disk.path(), timeout));
        stores.add(present.getLast());
      } catch (StorageException e) {
        failures.add(e);
        // A disk that did not open in time counts as unreadable.
        int errno = e.errno() == StorageException.TIMED_OUT ? -ErrorCode.EIO.number() : e.errno();
        stores.add(new AbsentStore(disk.path(), errno, present));
      }
    }
    if (present.size() <= where.disks().size() / 2) {
      present.forEach(BlockStore::close);
      throw failures.getFirst().toLeaseException();
    }
    return stores;
  }

  /**
   * A placeholder for a disk of a lease that could not be opened. Every transfer fails, but the
   * disk still counts in the total of which a majority is needed (docs/spec/algorithms.md 3.10).
   *
   * @param path the disk
   * @param errno why it could not be opened
   * @param present the open disks of the same lease; buffers are borrowed from the first
   */
  private record AbsentStore(String path, int errno, List<BlockStore> present)
      implements BlockStore {
    @Override
    public int ioUnit() {
      return present.getFirst().ioUnit();
    }

    @Override
    public Block block(int length) {
      return present.getFirst().block(length);
    }

    @Override
    public Outcome read(long offset, Block into, Duration timeout) {
      return new Outcome.Failed(errno, "opening");
    }

    @Override
    public Outcome write(long offset, Block from, Duration timeout) {
      return new Outcome.Failed(errno, "opening");
    }

    @Override
    public int unsettledWrites() {
      return 0;
    }

    @Override
    public boolean awaitWritesSettled(Duration timeout) {
      return true;
    }

    @Override
    public void close() {}
  }

  // ---- creating ----

  /**
   * A lease file whose creation timed out, and that may still appear.
   *
   * @param inProgress whether the kernel is still working on its creation
   */
  record Expected(PreacquiredLease born, BooleanSupplier inProgress) {}

  /**
   * Opens a lease, and creates its file if the file is missing and the request allows it. The new
   * file is complete and already held by us, so that the creation is the acquisition
   * (docs/internals/design.md, "A disk's first lease needs no ballot").
   *
   * @return the lease, with a {@link PaxosLease#hold} if the file was made by this call
   * @throws FileChangingException if another host or task created the file at the same moment
   * @throws LeaseException the errno of the open; AIO_TIMEOUT, also if it is not known whether the
   *     file was made (then {@link Resource#latePublication} is set); LEADER_NUMHOSTS if a host id
   *     does not fit; or an I/O error
   */
  OpenLease openOrMake(Resource resource, LeaseRequest request, Pause wait)
      throws LeaseException, FileChangingException {
    resource.member().ensureNamed();
    try {
      return existing(resource);
    } catch (LeaseException e) {
      if (e.code() != ErrorCode.ENOENT || request.create().isEmpty()) {
        throw e;
      }
      return make(resource, request, request.create().get(), wait);
    }
  }

  private OpenLease existing(Resource resource) throws LeaseException, FileChangingException {
    try {
      return open(resource);
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.EBUSY) {
        // The slot of the lease device has just been given to another name.
        throw new FileChangingException(e);
      }
      throw e;
    }
  }

  /**
   * Creates the lease on a lease device, which the caller has detected by a parent path that is not
   * a directory. Unlike a new lease file, the new lease is free.
   */
  private OpenLease makeOnDevice(Resource resource, Pause wait)
      throws LeaseException, FileChangingException {
    String path = resource.firstDisk().path();
    String device = path.substring(0, path.lastIndexOf('/'));
    devices.add(device, resource.id().resource(), resource.member(), wait);
    try {
      return existing(resource);
    } catch (LeaseException e) {
      if (e.code() == ErrorCode.ENOENT) {
        throw new FileChangingException(e); // A cleanup has already removed the new lease.
      }
      throw e;
    }
  }

  private OpenLease make(Resource resource, LeaseRequest request, CreatePolicy policy, Pause wait)
      throws LeaseException, FileChangingException {
    requireNoVersion(request);
    Optional<String> objection = guard.objectionTo(resource.id());
    if (objection.isPresent()) {
      throw ErrorCode.EPERM.fault(
          "the lease file %s is missing, and is not created again, because %s"
              .formatted(resource.firstDisk().path(), objection.get()));
    }
    MemberLockspace member = resource.member();
    Geometry geometry = policy.geometry().orElse(member.geometry());
    PreacquiredLease born =
        PreacquiredLease.of(
            request.mode(),
            resource.id().lockspace(),
            resource.id().resource(),
            geometry,
            policy.numHosts(geometry, highestHostIdUsed(member), member.name()),
            member.member(),
            Math.max(1, ports.clock().monotonicSeconds()));
    NewFile file =
        new NewFile(
            geometry.alignSize(), born.pieces(), policy.permissions(), policy.uid(), policy.gid());
    String path = resource.firstDisk().path();
    member.checkPath();
    member.ensureValid();
    LeaseCreation creation = new LeaseCreation(ports.storage(), member.timing().renewal(), wait);
    return switch (creation.publish(path, file)) {
      case Publication.Created created -> {
        OpenLease open = lease(resource, List.of(created.store()));
        open.lease().adopt(born.hold());
        yield open;
      }
      case Publication.NameTaken _ ->
          throw new FileChangingException(
              ErrorCode.EAGAIN.fault(path + " keeps being created and removed by other hosts"));
      case Publication.Failed failed when failed.error().errno() == -ErrorCode.ENOTDIR.number() ->
          makeOnDevice(resource, wait);
      case Publication.Failed failed -> throw failed.error().toLeaseException();
      case Publication.Unknown unknown -> {
        resource.expectLateFile(new Expected(born, unknown.inProgress()));
        OpenLease open = awaitAppearance(resource, path, unknown.inProgress(), wait);
        // Whoever created the file, the ordinary acquisition finds out who owns it.
        resource.expectLateFile(null);
        yield open;
      }
    };
  }

  /**
   * Refuses a request for a certain version of a lease that does not exist yet. Version 0 is no
   * condition.
   */
  private static void requireNoVersion(LeaseRequest request) throws LeaseException {
    long wanted = request.wantLver().orElse(0);
    if (wanted != 0) {
      throw ErrorCode.ACQUIRE_LVER.fault(
          "%s: the lease does not exist yet, version %s was expected"
              .formatted(request.where().disks().getFirst().path(), Long.toUnsignedString(wanted)));
    }
  }

  /**
   * The highest host id that was ever used in a lockspace: a released delta record keeps its owner.
   * Reads the lockspace area if nothing is known of it yet.
   */
  private int highestHostIdUsed(MemberLockspace member) throws LeaseException {
    boolean areaWasSeen = member.sighting(member.hostId()).isPresent();
    long highest = areaWasSeen ? member.highestHostIdUsed() : highestOnDisk(member);
    return Math.toIntExact(Math.max(highest, member.hostId()));
  }

  private int highestOnDisk(MemberLockspace member) throws LeaseException {
    Geometry geometry = member.geometry();
    LockspaceSpec location = member.spec();
    Duration timeout = member.timing().io();
    try (BlockStore store = ports.open(location.path(), false, timeout);
        Block block =
            new LeaseArea(store, location.offset(), geometry)
                .read(0, geometry.alignSize(), timeout)) {
      int id = geometry.maxHosts();
      while (id > 0
          && LeaderRecord.decode(block.bytes(), geometry.deltaOffset(id)).ownerId() == 0) {
        id--;
      }
      return id;
    }
  }

  /**
   * Waits for a lease file whose creation had an unknown outcome, and opens it. The file is not
   * opened while the kernel still works on the request: until then the name may belong to another
   * host's file, which may be removed and replaced by ours.
   */
  private OpenLease awaitAppearance(
      Resource resource, String path, BooleanSupplier inProgress, Pause wait)
      throws LeaseException {
    long end = ports.clock().bootNanos() + resource.member().timing().renewal().toNanos();
    while (ports.clock().bootNanos() < end && wait.sleep(POLL)) {
      if (inProgress.getAsBoolean()) {
        continue;
      }
      try {
        // If the directory was unmounted meanwhile, the file lies below the mount point, where no
        // other host sees it.
        resource.member().checkPath();
        return open(resource);
      } catch (LeaseException notYet) {
        // Try again at the next poll.
      }
    }
    throw ErrorCode.AIO_TIMEOUT.fault(
        path
            + ": the storage did not answer in time when the lease file was made; whether it will"
            + " still be there is not known. Check the storage and try again");
  }

  /**
   * Creates the file of a lease that this host holds, in the version that it holds, unless another
   * file has the name.
   *
   * @return whichever file has the name now, with a {@link PaxosLease#hold} if this call has made
   *     it
   */
  OpenLease putBack(Resource resource, PaxosHold held, CreatePolicy policy, Pause wait)
      throws LeaseException {
    MemberLockspace member = resource.member();
    NewFile file =
        new NewFile(
            held.geometry().alignSize(),
            PreacquiredLease.again(held, member.member()).pieces(),
            policy.permissions(),
            policy.uid(),
            policy.gid());
    member.checkPath();
    member.ensureValid();
    switch (ports.storage().publish(resource.firstDisk().path(), file, member.timing().renewal())) {
      case Publication.Created created -> {
        OpenLease open = lease(resource, List.of(created.store()));
        open.lease().adopt(held);
        return open;
      }
      case Publication.NameTaken _ -> {}
      case Publication.Failed failed -> throw failed.error().toLeaseException();
      case Publication.Unknown unknown -> {
        while (unknown.inProgress().getAsBoolean() && wait.sleep(POLL)) {
          // A file that appeared after the release would name this host as its owner for good.
        }
      }
    }
    return open(resource);
  }

  // ---- a file that was created late ----

  /**
   * Checks whether a lease file whose creation timed out has appeared after all.
   *
   * @return empty if the file is there, and not ours to release: another host created it, or has
   *     acquired it since
   * @throws LeaseException ENOENT if the file is not there; any other code if that is unknown
   */
  Optional<OpenLease> findCreated(Resource resource, PreacquiredLease born) throws LeaseException {
    Duration timeout = resource.member().timing().io();
    try (BlockStore store = ports.open(resource.firstDisk().path(), false, timeout)) {
      LeaseDisk disk = new LeaseDisk(store, resource.firstDisk().offset());
      Optional<Geometry> sizes = Optional.of(born.hold().geometry());
      ResourceId id = resource.id();
      LeaseOwners owners = LeaseOwners.read(disk, id.lockspace(), id.resource(), sizes, timeout);
      if (!isOurs(owners, born, resource.member().member())) {
        return Optional.empty();
      }
      OpenLease open = open(resource);
      open.lease().adopt(born.hold());
      return Optional.of(open);
    }
  }

  private static boolean isOurs(LeaseOwners owners, PreacquiredLease born, Member us) {
    return switch (born.hold().mode()) {
      case EXCLUSIVE -> owners.leader().equals(born.hold().leader());
      // Other hosts may have shared the lease since; our own mode block stays until we clear it.
      case SHARED ->
          owners.sharers().contains(new LeaseOwners.Owner(us.hostId(), us.generation(), 0));
    };
  }

  // ---- checking ----

  /**
   * Whether the names of a lease still lead to the files that are open.
   *
   * @throws LeaseException if that cannot be determined
   */
  boolean namesLeadTo(OpenLease open, Resource resource) throws LeaseException {
    Duration timeout = resource.member().timing().io();
    try {
      for (int i = 0; i < open.disks().size(); i++) {
        BlockStore store = open.disks().get(i).store();
        String path = resource.where().disks().get(i).path();
        if (!(store instanceof AbsentStore) && !ports.storage().leadsTo(path, store, timeout)) {
          return false;
        }
      }
      return true;
    } catch (StorageException e) {
      LeaseException fault = e.toLeaseException();
      if (isStale(fault)) {
        return false;
      }
      throw fault;
    }
  }

  /** Whether the fault is ESTALE: the server says that the open file was removed. */
  static boolean isStale(LeaseException e) {
    return e.code() == ErrorCode.ESTALE
        || (e.getCause() instanceof LeaseException cause && isStale(cause));
  }

  /**
   * Why a lease file cannot be used.
   *
   * @param why the fault, with a message that names the file and the remedy if the fault is about
   *     the file
   * @param mayChange whether another host may finish or remove the file in a moment
   */
  record Unusable(LeaseException why, boolean mayChange) {
    private static Unusable changing(ErrorCode code, String detail) {
      return new Unusable(code.fault(detail), true);
    }

    private static Unusable permanent(ErrorCode code, String detail) {
      return new Unusable(code.fault(detail), false);
    }
  }

  /**
   * Explains a fault of an acquisition. The file is never overwritten or repaired: another host may
   * be about to finish or to remove it.
   *
   * @param managed whether the lease file is created when it is missing, so removing it is a remedy
   */
  static Unusable explain(Resource resource, OpenLease open, AcquireException e, boolean managed) {
    String path = resource.firstDisk().path();
    String remedy =
        managed && open.origin() == 0
            ? "; a running guest may hold it, so first make sure on every host that nothing uses"
                + " its disk. Only then remove the file, and it is created again"
            : "; initialise the lease if no host uses it";
    Unusable asItIs = new Unusable(e, false);
    String lockspace = resource.member().spec().path();
    if (!lockspace.equals(path) && e.detail().startsWith(lockspace + ": ")) {
      return asItIs; // The owner's delta lease could not be read. The lease file is not at fault.
    }
    if (e.code() == ErrorCode.LEADER_RESOURCE && open.origin() != 0) {
      return Unusable.changing(
          e.code(), path + " was removed, and its area given to another lease; try again");
    }
    return switch (e.code()) {
      case EMSGSIZE ->
          Unusable.changing(e.code(), path + " is empty or too short for a lease" + remedy);
      case LEADER_MAGIC ->
          head(resource, open).map(leader -> noLease(leader, path, remedy)).orElse(asItIs);
      case LEADER_NUMHOSTS ->
          head(resource, open)
              .map(leader -> tooFewHosts(path, leader.numHosts(), resource.member().hostId()))
              .orElse(asItIs);
      case LEADER_LOCKSPACE,
          LEADER_RESOURCE,
          LEADER_VERSION,
          LEADER_CHECKSUM,
          LEADER_SECTORSIZE,
          DBLOCK_CHECKSUM ->
          Unusable.permanent(e.code(), path + ": " + e.detail() + "; " + e.code().remedy());
      default -> asItIs;
    };
  }

  private static Unusable noLease(LeaderRecord leader, String path, String remedy) {
    if (leader.magic() == LeaderRecord.CLEARED_MAGIC) {
      return Unusable.changing(
          ErrorCode.LEADER_MAGIC, path + " was given up for removal but is still there" + remedy);
    }
    if (leader.magic() == LeaderRecord.PAXOS_MAGIC) {
      // The file's creator has finished between our two reads.
      return Unusable.changing(
          ErrorCode.LEADER_MAGIC, path + " was being created a moment ago; try again");
    }
    return leader.magic() == 0
        ? Unusable.changing(ErrorCode.LEADER_MAGIC, path + " is empty: all zero" + remedy)
        : Unusable.permanent(ErrorCode.LEADER_MAGIC, path + " is not a lease file" + remedy);
  }

  private static Unusable tooFewHosts(String path, long numHosts, long hostId) {
    return Unusable.permanent(
        ErrorCode.LEADER_NUMHOSTS,
        ("the lease in %s has room for host ids 1 to %s, and this host has id %s; give this host a"
             + " lower id, or, when no host uses the lease, remove the file so that it is created"
             + " again. Where more hosts are to come, set min_hosts in leasehold.conf on all hosts"
             + " before: new leases have room for so many")
            .formatted(path, numHosts, hostId));
  }

  private static Optional<LeaderRecord> head(Resource resource, OpenLease open) {
    LeaseArea area = open.firstArea(resource.member().geometry());
    try {
      return Optional.of(area.readRecord(0, resource.member().timing().io(), LeaderRecord::decode));
    } catch (LeaseException unreadable) {
      return Optional.empty();
    }
  }
}
