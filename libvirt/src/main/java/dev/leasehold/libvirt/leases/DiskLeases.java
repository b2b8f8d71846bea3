// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.host.TimedCalls;
import dev.leasehold.cluster.naming.LeaseNaming;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.DirectoryScan;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.ondisk.LeaseException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;

/**
 * The leases of the disks of this host's guests. A QEMU process has them from before it is executed
 * until it cannot write to its disks any more; {@link GuestHolder} keeps that rule.
 *
 * <p>A guest that is started while the cluster is being joined waits for that. Thread-safe; a call
 * may block for as long as the engine needs to find out that a dead host is dead.
 */
public final class DiskLeases implements AutoCloseable {
  /** How long an image's storage may take to answer one file access. */
  private static final Duration ACCESS_TIMEOUT = Duration.ofSeconds(30);

  private static final Duration LOCAL_POLL = Duration.ofSeconds(10);

  private final LeaseManager manager;
  private final LeaseholdConfig config;
  private final Cluster cluster;
  private final Planner planner;
  private final TimedCalls files = new TimedCalls(ACCESS_TIMEOUT);
  private final GuestHolders holders;
  private final GuestFollower follower;

  /** The names of the guests that have a status file. Guarded by itself. */
  private final DirectoryScan<List<String>> statusFiles;

  private final World world;
  private final StartListener startListener;
  private final Log log;
  private final Tasks.Signal closed;
  private volatile Optional<ResumeOverride> override = Optional.empty();

  /**
   * What the leases of guests need from the host.
   *
   * @param tasks the engine's tasks
   * @param processes the engine's access to processes
   * @param clock the engine's clock
   * @param guests where libvirt keeps the status files of guests that have a process
   */
  public record World(
      Tasks tasks, dev.leasehold.engine.port.Processes processes, Clock clock, Path guests) {
    /** The directory of status files of this host's libvirt. */
    public static final Path GUESTS = ConfigFiles.RUNNING_GUESTS;
  }

  /** A listener that is told of starts and of new disks while libvirt waits. It may block. */
  public interface StartListener {
    /** A listener that does nothing. */
    StartListener NONE = new StartListener() {};

    /**
     * A guest that needs leases has a new process, which may be that of libvirt's autostart. A
     * failure refuses the start.
     */
    default void admit(Guest guest) throws LeaseFailure {}

    /** A guest's new process is the destination of a migration. This method must not block. */
    default void arrives(Guest guest) {}

    /**
     * The destination of a migration has the guest's migration lease, and QEMU has not been
     * executed yet. A failure refuses the migration, and the guest keeps running on its source.
     */
    default void beforeArrival(Guest guest) throws LeaseFailure {}

    /**
     * A guest is about to boot or to be restored, and has no lease yet. Neither a revert nor a
     * migration counts. A failure refuses the start.
     */
    default void starts(Guest guest, DomainStatus status) throws LeaseFailure {}

    /**
     * A guest is about to get a process that is no {@linkplain #starts start}: the destination of a
     * migration, or the process of a revert. QEMU has not been executed yet. A failure refuses it.
     */
    default void continues(Guest guest, DomainStatus status) throws LeaseFailure {}

    /**
     * A QEMU of libvirt is about to run, although its status file is missing or cannot be read. A
     * failure refuses the start. This method must not block.
     */
    default void startsUnchecked(Guest guest) throws LeaseFailure {}

    /**
     * A guest that boots, is restored, or is reverted while it was shut off has its leases, and
     * QEMU has not been executed yet. A failure refuses the start.
     */
    default void beforeExec(Guest guest, DomainStatus status) throws LeaseFailure {}

    /**
     * A guest has got an exclusive disk, and is about to run with it. A failure refuses the disk.
     */
    default void onAcquired(Guest guest, String disk) throws LeaseFailure {}

    /** A guest has given up leases that it no longer needs. This method must not block. */
    default void gaveUpLeases() {}
  }

  /**
   * Creates the service, which does nothing before {@link #start}.
   *
   * @param cluster is started and closed by the caller
   */
  public DiskLeases(
      LeaseManager manager,
      Cluster cluster,
      World world,
      LeaseholdConfig config,
      StartListener startListener,
      Log log) {
    this.startListener = startListener;
    this.manager = manager;
    this.config = config;
    this.world = world;
    this.log = log;
    this.closed = world.tasks().newSignal();
    this.cluster = cluster;
    this.planner =
        new Planner(config, new LeaseNaming(config.localDisks(), config.diskLeaseDir()), files);
    this.statusFiles =
        new DirectoryScan<>(world.guests(), () -> LibvirtFiles.names(world.guests()));
    this.follower = new GuestFollower(world, log);
    GuestServices services =
        new GuestServices(
            manager,
            world,
            config,
            planner,
            new LocalLocks(config.localDisks(), planner, manager, world.guests()),
            cluster,
            startListener,
            guest -> override.filter(it -> it.isGranted(guest)).isPresent(),
            files,
            log);
    this.holders = new GuestHolders(services, follower::follow);
  }

  /** The call of libvirt that resumes a guest. No thread that answers libvirt makes it. */
  @FunctionalInterface
  public interface Resumer {
    /** Resumes the guest, or fails with libvirt's error. */
    void resume(Guest guest) throws LeaseFailure;
  }

  /** Sets how to resume a guest whose resume was refused, once that is provably safe. */
  public void resumeBy(Resumer libvirt) {
    follower.resumeBy(libvirt);
  }

  /** The call of libvirt that ends an {@link OldCopy}. No thread that answers libvirt makes it. */
  @FunctionalInterface
  public interface CopyEnder {
    /**
     * Ends the guest's process, or fails with libvirt's error.
     *
     * @param signal sends a signal to exactly that process, and returns whether it could
     */
    void end(Guest guest, IntPredicate signal) throws LeaseFailure;
  }

  /** Sets how to end a process whose guest has provably run in another one since a migration. */
  public void endCopiesBy(CopyEnder libvirt) {
    follower.endCopiesBy(libvirt);
  }

  /** Sets where an administrator permits the resume of a guest whose memory may be stale. */
  public void overrideBy(ResumeOverride permissions) {
    override = Optional.of(permissions);
  }

  /** Returns the guests that libvirt has left paused, although no person has paused them. */
  public Set<Guest> leftPaused() {
    return follower.leftPaused();
  }

  /** Takes over the guests of the previous daemon, and returns at once. */
  public void start() {
    holders.recover();
    follower.start();
    world.tasks().start("lease files", this::watchLeaseFiles);
    world.tasks().start("local images", this::watchLocalImages);
    DomainStatus.loadParser();
  }

  /**
   * Has local images examined again and again, because no event says that a directory has become
   * shared.
   */
  private void watchLocalImages() {
    while (!config.localDirectories().isEmpty() && !closed.await(0, LOCAL_POLL)) {
      holders.all().stream().filter(it -> it.local().hasAny()).forEach(follower::wake);
    }
  }

  private void watchLeaseFiles() {
    LeaseFileWatch watch = new LeaseFileWatch(manager, config.store(), config.creation());
    while (!closed.await(0, LeaseFileWatch.INTERVAL)) {
      try {
        watch.poll().forEach(this::report);
      } catch (RuntimeException e) {
        log.log(System.Logger.Level.ERROR, "lease files: internal error, tried again: " + e);
      }
    }
  }

  private void report(LeaseFileWatch.Loss loss) {
    if (loss.fault().isEmpty()) {
      log.leaseRestored(
          loss.lease().where(),
          loss.message()
              + ", and this host has put its lease back; find what has done that, such as a job"
              + " that deletes old files, and keep it out of the lease directory");
    }
    if (loss.lease().diskPath().isEmpty()) {
      loss.fault().ifPresent(fault -> reportUnrestored(loss, fault));
      return;
    }
    for (GuestHolder holder : holders.all()) {
      if (holder.noteLoss(loss)) {
        follower.wake(holder);
      }
    }
  }

  private void reportUnrestored(LeaseFileWatch.Loss loss, LeaseException fault) {
    log.log(
        System.Logger.Level.ERROR,
        "%s, and cannot be put back: %s; stop that process, because its lease protects nothing"
            .formatted(loss.message(), fault.getMessage()));
  }

  /**
   * Finds guests whose processes have never asked this daemon for leases, such as those from before
   * the setup. They get their leases in the background.
   */
  public void adoptUnknownGuests() {
    if (!cluster.isJoined()) {
      return;
    }
    for (String name : unknownGuests()) {
      DomainStatus.read(world.guests(), name)
          .filter(status -> !status.isStarting() && status.hasProcess())
          .filter(status -> !planner.wanted(status).isEmpty())
          .ifPresent(status -> adopt(new Guest(status.domain().uuid(), name, status.pid())));
    }
  }

  /** Whether a guest has a status file, although it has never asked this daemon for leases. */
  public boolean hasUnknownGuests() {
    return !unknownGuests().isEmpty();
  }

  private List<String> unknownGuests() {
    Set<String> known =
        holders.all().stream().map(holder -> holder.guest().name()).collect(Collectors.toSet());
    synchronized (statusFiles) {
      return statusFiles.current().stream().filter(it -> !known.contains(it)).toList();
    }
  }

  private void adopt(Guest guest) {
    // A guest that libvirt's sanlock plugin has started holds its leases through that socket.
    if (manager.leases().snapshot().holders().stream()
        .noneMatch(holder -> holder.process().pid() == guest.pid())) {
      try {
        GuestHolder _ = holders.of(guest);
      } catch (LeaseFailure e) {
        log.debug(e.message()); // the guest has just ended
      }
    }
  }

  /**
   * Gives a guest's new process its leases, before that process becomes QEMU. Without a status file
   * it only registers the process, and the leases follow libvirt's calls.
   *
   * @throws LeaseFailure if QEMU must not be executed, with a message for the user who started the
   *     guest
   */
  public void beforeExec(Guest guest) throws LeaseFailure {
    GuestHolder holder = holders.of(guest);
    Optional<DomainStatus> status = holder.firstStatus();
    boolean isLocal =
        status.filter(it -> GuestDisks.isLocal(it.domain(), config.localDisks())).isPresent();
    if (!isLocal) {
      callListener(guest, () -> startListener.admit(guest));
    }
    if (status.isEmpty()) {
      // Other clients of the socket have neither a status file nor a pid file of libvirt.
      if (LibvirtFiles.written(world.guests(), guest.name()).isPresent()
          || LibvirtFiles.hasPid(world.guests(), guest.name(), guest.pid())) {
        startListener.startsUnchecked(guest);
      }
      return;
    }
    List<GrantedLease> inherited = holders.claimInheritance(guest);
    try {
      boolean isWitnessed = !isLocal && !status.get().migrates() && inherited.isEmpty();
      if (isWitnessed && status.get().is(Operation.START)) {
        callListener(guest, () -> startListener.starts(guest, status.get()));
      } else if (!isLocal) {
        callListener(guest, () -> startListener.continues(guest, status.get()));
      }
      if (status.get().is(Operation.MIGRATION_IN)) {
        startListener.arrives(guest);
      }
      holder.start(status.get(), inherited);
      if (isWitnessed && config.autoDiskLeases()) {
        callListener(guest, () -> startListener.beforeExec(guest, status.get()));
      } else if (!isLocal && status.get().is(Operation.MIGRATION_IN) && config.autoDiskLeases()) {
        callListener(guest, () -> startListener.beforeArrival(guest));
      }
    } finally {
      holders.releaseUnclaimed(inherited);
    }
  }

  /** Calls the start listener, which may have to wait for other writers of the store's records. */
  private void callListener(Guest guest, BoundedCalls.Work call) throws LeaseFailure {
    boolean _ =
        files.get(
            "the record of " + guest, call.asQuery(), () -> Timing.maxQueueing(cluster.latency()));
  }

  /**
   * Notes that libvirt has opened a connection for a guest. That is all it does for a network disk
   * before it starts the guest's CPUs, so the guest gets the leases of such disks now.
   *
   * @throws LeaseFailure if the CPUs must not run, with a message for the user of libvirt
   */
  public void connected(Guest guest) throws LeaseFailure {
    Optional<GuestHolder> holder = holders.find(guest);
    if (holder.isEmpty() && files.get("the status of " + guest, () -> hasUnannouncedDisk(guest))) {
      holder = Optional.of(holders.of(guest));
    }
    for (Wanted disk : holder.isPresent() ? holder.get().unannouncedDisks() : List.<Wanted>of()) {
      acquire(guest, disk);
    }
  }

  /**
   * Whether the guest's process is a QEMU with an unannounced disk. A new process is not QEMU yet,
   * and gets its leases in {@link #beforeExec}.
   */
  private boolean hasUnannouncedDisk(Guest guest) {
    return DomainStatus.isQemuOf(guest.uuid(), guest.pid())
        && DomainStatus.read(world.guests(), guest.name())
            .filter(it -> it.pid() == guest.pid())
            .filter(it ->
                planner.wanted(it).values().stream()
                    .anyMatch(disk -> Planner.isUnannounced(disk, it)))
            .isPresent();
  }

  /**
   * Answers libvirt's request for one disk or lease element. Afterwards the guest has its leases.
   *
   * @throws LeaseFailure if it is refused, with a message for the user of libvirt
   */
  public void acquire(Guest guest, Wanted wanted) throws LeaseFailure {
    GuestHolder holder = holders.of(guest);
    try {
      boolean isNew = holder.acquire(wanted);
      if (wanted instanceof Wanted.Disk(String path, boolean shared) && !shared) {
        if (isNew && config.autoDiskLeases() && !holder.local().isLocalGuest()) {
          notifyWitness(holder, wanted, path);
        }
        if (!config.autoDiskLeases() && config.requireLeaseForDisks() && !holder.hasAny()) {
          // libvirt's sanlock plugin refuses such a disk, too (docs/spec/libvirt-sanlock.md 4).
          throw LeaseFailure.unavailable(
              wanted.described()
                  + " has no lease: auto_disk_leases = 0 and the guest's XML names none, but"
                  + " require_lease_for_disks = 1; set auto_disk_leases = 1, or add a <lease>");
        }
      }
      holder.confirm(wanted);
    } finally {
      follower.wake(holder);
    }
  }

  private void notifyWitness(GuestHolder holder, Wanted wanted, String disk) throws LeaseFailure {
    Guest guest = holder.guest();
    try {
      callListener(guest, () -> startListener.onAcquired(guest, disk));
    } catch (LeaseFailure e) {
      holder.release(wanted.key());
      throw e;
    }
  }

  /**
   * Notes that libvirt gives up one disk or lease element. The guest keeps its leases for as long
   * as QEMU has the image open, so a paused guest keeps them.
   *
   * @throws LeaseFailure if the guest's leases are not known yet after a restart; it keeps them
   */
  public void release(Guest guest, Wanted.Key key) throws LeaseFailure {
    Optional<GuestHolder> holder = holders.find(guest);
    if (holder.isPresent()) {
      try {
        holder.get().release(key);
      } finally {
        follower.wake(holder.get());
      }
    }
  }

  /**
   * A problem with a guest's leases.
   *
   * @param cause a description for the administrator
   * @param urgent whether a guest is not protected, or is down
   */
  public record LeaseProblem(Kind kind, Guest guest, String cause, boolean urgent) {
    /** The kind of problem. */
    public enum Kind {
      /** The guest runs while another holder has the lease of one of its disks. */
      SPLIT_BRAIN,
      /** The guest cannot get one of its leases. */
      LACKS_LEASE,
      /** libvirt has left the guest paused, although no person has paused it. */
      NOT_RESUMED,
      /** The guest has its leases only while its CPUs run. */
      LIMITED
    }
  }

  /**
   * The names of the guests that a host with libvirt's sanlock plugin could start a second time,
   * because they have a network disk and no lease element. Does not block on storage.
   */
  public List<String> guestsThatNeedNetworkLeases() {
    return holders.all().stream()
        .filter(GuestHolder::alive)
        .flatMap(holder -> holder.status().stream().map(DomainStatus::domain))
        .filter(domain -> domain.leases().isEmpty())
        .filter(domain -> GuestDisks.exclusive(domain).stream().anyMatch(NetworkDisks::is))
        .map(Domain::name)
        .toList();
  }

  /**
   * Names a guest that libvirt is starting, saving, reverting or migrating. Such a job may fail if
   * the daemon exits while libvirt asks for a lease.
   */
  public Optional<String> busyGuest() {
    return LibvirtFiles.names(world.guests()).stream()
        .filter(
            name -> DomainStatus.read(world.guests(), name).filter(DiskLeases::isBusy).isPresent())
        .findFirst();
  }

  private static boolean isBusy(DomainStatus status) {
    return status.isStarting() || !status.is(Operation.NONE);
  }

  /**
   * The guests that run with a disk whose exclusive lease another guest holds. Blocks on storage.
   */
  public List<Guest> secondWriters() {
    return problems().stream()
        .filter(it -> it.kind() == LeaseProblem.Kind.SPLIT_BRAIN)
        .map(LeaseProblem::guest)
        .filter(guest -> holders.find(guest).filter(GuestHolder::isSecondWriter).isPresent())
        .toList();
  }

  /** The current problems with the leases of guests. */
  public List<LeaseProblem> problems() {
    return follower.problems();
  }

  /**
   * Whether another process on this host has the lease for {@code key}, and this guest does not.
   */
  public boolean belongsToAnother(Guest guest, Wanted.Key key) {
    return holders.find(guest).filter(holder -> holder.has(key)).isEmpty()
        && manager.leases().snapshot().leases().stream()
            .anyMatch(lease -> key.isOf(lease) && !lease.holders().isEmpty());
  }

  /**
   * Stops watching status files. The guests keep their leases. A comparison of a guest's leases
   * that has begun is not awaited, because it may hang on storage.
   */
  @Override
  public void close() {
    closed.raise();
    follower.close();
  }
}
