// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.cleanup.KnownDisks.GuestDisk;
import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.naming.LeaseNaming;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The leases of guests' disks: what libvirt's lock manager asks for, in terms of leases.
 *
 * <p>The lockspace of each place is joined in the background from {@link #start} on; who asks for a
 * lease meanwhile waits for it. Leases belong to the guest's process and end with it. What a guest
 * has already is granted again. Thread-safe; a call may block for as long as the engine needs to
 * find out that a dead host is dead.
 */
public final class DiskLeases implements AutoCloseable {
  /** How long an image's storage may take to answer. */
  private static final Duration LOOK = Duration.ofSeconds(30);

  /** How often it is looked whether libvirt has noted something. */
  private static final Duration FOLLOWS = Duration.ofSeconds(2);

  private final LeaseManager manager;
  private final LeaseholdConfig config;
  private final Places places;
  private final Planner planner;
  private final TimedCalls files = new TimedCalls(LOOK);
  private final GuestHolders holders;
  private final OldMemory memory;
  private final World world;
  private final Witness witness;
  private final Log log;
  private volatile boolean closed;

  /**
   * What leases need beside the engine.
   *
   * @param storage where the lockspace is made
   * @param tasks the engine's
   * @param processes the engine's
   * @param clock the engine's
   * @param stateDirectory where this host remembers its host id
   * @param guests where libvirt keeps its notes of guests that run
   */
  public record World(
      dev.leasehold.storage.Storage storage,
      dev.leasehold.engine.port.Tasks tasks,
      dev.leasehold.engine.port.Processes processes,
      Clock clock,
      Path stateDirectory,
      Path guests) {
    /** Of this host's libvirt. */
    public static final Path GUESTS = ConfigFiles.RUNNING_GUESTS;
  }

  /** Hears of each disk that a guest is to have for itself, while libvirt waits. May block. */
  public interface Witness {
    /** Nobody. */
    Witness NONE = new Witness() {};

    /** Before its lease is asked for; a failure is the refusal. */
    default void asks(Guest guest) throws LeaseFailure {}

    /** The lease is granted, and the guest does not know it yet; a failure takes it back. */
    default void got(Guest guest, String disk) throws LeaseFailure {}
  }

  /** Leases in the configured directory; nothing happens before {@link #start}. */
  public DiskLeases(
      LeaseManager manager, World world, LeaseholdConfig config, Witness witness, Log log) {
    this.witness = witness;
    this.manager = manager;
    this.config = config;
    this.world = world;
    this.memory = new OldMemory(manager, world.clock());
    this.log = log;
    this.places = new Places(manager, world, config, this::guests, log);
    this.planner = new Planner(config, new LeaseNaming(config.leaseIdentity(), config.localDisks()));
    this.holders =
        new GuestHolders(manager, world, new LossProgram(config), places::requireSteady, log);
  }

  private List<GuestHolder> guests() {
    return holders.all();
  }

  /**
   * Goes on with the guests of a daemon before this one, and begins to join the lockspace; returns
   * at once.
   */
  public void start() {
    holders.goOn(config.creation());
    places.start();
    if (config.protectBackingFiles()) {
      world.tasks().start("what libvirt notes of guests", this::follow);
    }
  }

  /** libvirt says nothing of most block jobs, and of a snapshot before it has noted it. */
  private void follow() {
    while (!closed) {
      world.tasks().sleep(FOLLOWS);
      if (places.isAnyJoined()) {
        for (GuestHolder holder : holders.all()) {
          GuestStatus.changed(world.guests(), holder.guest())
              .ifPresent(noted -> holder.follow(noted, () -> replan(holder)));
        }
      }
    }
  }

  /**
   * Notes a guest's process down, so that its end is seen from now on, and where its memory comes
   * from: it is still one of libvirt's.
   *
   * @throws LeaseFailure if there is no such process
   */
  public void register(Guest guest) throws LeaseFailure {
    GuestHolder holder = holders.of(guest);
    holder.restoredFrom(
        files.get("what " + guest + " is restored from", () -> SavedMemory.ofStart(guest)));
  }

  /**
   * Acquires the leases of one thing for a guest, all of them or none.
   *
   * @param asks of the connection that it comes by
   * @throws LeaseFailure in words for who started the guest
   */
  public void acquire(Guest guest, Wanted wanted, Asks asks) throws LeaseFailure {
    asks.add(wanted.key());
    // libvirt ends a guest that is refused what it has already, at a reboot.
    Optional<String> witnessed =
        config.restarts().isOn()
                && config.autoDiskLeases()
                && wanted instanceof Wanted.Disk disk
                && !disk.shared()
                && holders.find(guest).filter(holder -> holder.hasAlone(wanted.key())).isEmpty()
            ? Optional.of(disk.path())
            : Optional.empty();
    try {
      acquireAsked(guest, wanted, asks, witnessed.isPresent());
    } catch (LeaseFailure e) {
      if (holders.find(guest).filter(holder -> holder.confirm(wanted, asks)).isPresent()) {
        log.warn("%s keeps %s as it has it: %s".formatted(guest, wanted.described(), e.words()));
        return;
      }
      asks.refused(wanted.key());
      throw e;
    }
    if (witnessed.isPresent()) {
      tellWitness(guest, wanted, witnessed.get());
    }
  }

  private void tellWitness(Guest guest, Wanted wanted, String disk) throws LeaseFailure {
    try {
      files.run("the record of " + guest, () -> witness.got(guest, disk));
      manager.lockspaces().ensureValid(Name.of(LeaseholdConfig.LOCKSPACE)); // that took time
    } catch (LeaseFailure | LeaseException e) {
      boolean _ = release(guest, wanted.key());
      throw e instanceof LeaseFailure told
          ? told
          : LeaseFailure.unavailable(wanted.described() + ": " + e.getMessage());
    }
  }

  private void acquireAsked(Guest guest, Wanted wanted, Asks asks, boolean witnessed)
      throws LeaseFailure {
    GuestHolder holder = holders.of(guest);
    Optional<GuestStatus> status = GuestStatus.read(world.guests(), guest);
    List<Need> needs = files.get(wanted.described(), () -> planner.needs(wanted, status));
    if (needs.isEmpty()) {
      withoutLease(holder, wanted);
      return;
    }
    List<Need> located = locate(holder, wanted, needs, status);
    if (witnessed) {
      files.run("the record of " + guest, () -> witness.asks(guest));
    }
    try {
      holder.acquire(wanted, located, asks, newMemory(holder, wanted, located, status));
    } catch (LeaseFailure e) {
      if (e.kind() == LeaseFailure.Kind.ELSEWHERE && places.areSeveralByNow()) {
        // Another host has moved it in this moment, or to a place that is new to this one.
        located = locate(holder, wanted, needs, status);
        holder.acquire(wanted, located, asks, newMemory(holder, wanted, located, status));
        return;
      }
      if (located.stream()
          .anyMatch(need -> manager.lockspaces().find(need.id().lockspace()).isEmpty())) {
        // Left meanwhile, since its file is gone: this says so.
        List<Need> _ = locate(holder, wanted, needs, status);
      }
      throw e;
    }
  }

  /** Where the leases are, in lockspaces that are joined; free ones go to their disks' storage. */
  private List<Need> locate(
      GuestHolder holder, Wanted wanted, List<Need> needs, Optional<GuestStatus> status)
      throws LeaseFailure {
    if (wanted instanceof Wanted.Element element) {
      awaitLockspace(element);
      return needs;
    }
    return places.locate(
        needs,
        holder,
        () -> {
          holder.require(wanted, newMemory(holder, wanted, needs, status));
          return true;
        });
  }

  /** The leases of a disk where they are; none is moved. */
  private List<Need> located(GuestHolder holder, Wanted.Disk disk, Optional<GuestStatus> status)
      throws LeaseFailure {
    return places.find(files.get(disk.described(), () -> planner.needs(disk, status)), holder);
  }

  private GuestHolder.Condition newMemory(
      GuestHolder holder, Wanted wanted, List<Need> needs, Optional<GuestStatus> status) {
    return (process, saved) -> {
      if (status.isPresent() && wanted instanceof Wanted.Disk disk) {
        requireNewMemory(holder.guest(), process, saved, disk, needs.getFirst(), status.get());
        // A snapshot or a copy of a paused guest would carry its old memory to a new disk.
        if (status.get().phase() == GuestStatus.Phase.RUNS
            && status.get().disk(disk.path()).isEmpty()) {
          requireNewMemory(holder, process, saved, status.get());
        }
      }
    };
  }

  /** Of each disk whose lease the guest has given back. */
  private void requireNewMemory(
      GuestHolder holder, ProcessId process, Optional<SavedMemory> saved, GuestStatus status)
      throws LeaseFailure {
    for (GuestDisk known : status.disks()) {
      Wanted.Disk disk = new Wanted.Disk(known.path(), known.shared());
      if (!holder.has(disk.key())) {
        Need lease = located(holder, disk, Optional.empty()).getFirst();
        requireNewMemory(holder.guest(), process, saved, disk, lease, status);
      }
    }
  }

  /** Of a guest that goes on with a disk, not of one that boots or plugs it in. */
  private void requireNewMemory(
      Guest guest,
      ProcessId process,
      Optional<SavedMemory> saved,
      Wanted.Disk disk,
      Need lease,
      GuestStatus status)
      throws LeaseFailure {
    boolean restored = status.phase() == GuestStatus.Phase.RESTORED;
    if (disk.shared()
        || status.disk(disk.path()).isEmpty()
        || !(restored || status.phase() == GuestStatus.Phase.RUNS)) {
      return;
    }
    Optional<SavedMemory> from =
        restored && saved.isEmpty()
            ? files.get(disk.described(), () -> SavedMemory.managed(guest))
            : saved;
    if (restored && from.isEmpty()) {
      log.warn(
          ("%s is restored from a file that is not known here: if somebody else has used %s since"
                  + " it was saved, end it and start it anew")
              .formatted(guest, disk.described()));
    }
    memory.require(guest, process, from, disk.path(), lease.where());
  }

  /** {@code auto_disk_leases = 0}: as libvirt's plugin has it (libvirt-sanlock.md 4). */
  private void withoutLease(GuestHolder holder, Wanted wanted) throws LeaseFailure {
    boolean exclusive = wanted instanceof Wanted.Disk(String _, boolean shared) && !shared;
    if (exclusive && config.requireLeaseForDisks() && !holder.hasAny()) {
      throw LeaseFailure.unavailable(
          wanted.described()
              + " has no lease: auto_disk_leases = 0 and the guest's XML names none, but"
              + " require_lease_for_disks = 1; set auto_disk_leases = 1, or add a <lease>");
    }
  }

  private void awaitLockspace(Wanted.Element element) throws LeaseFailure {
    if (element.lockspace().equals(LeaseholdConfig.LOCKSPACE)) {
      places.first().await();
    } else if (manager.lockspaces().find(Name.of(element.lockspace())).isEmpty()) {
      throw LeaseFailure.unavailable(
          ("%s: the lockspace is not joined on this host; join it first (sanlock client"
                  + " add_lockspace -s %s:HOST_ID:PATH:OFFSET)")
              .formatted(element.described(), element.lockspace()));
    }
  }

  /**
   * Gives up the leases that only this thing needs; if the guest has asked for it again for a use
   * of its own, that use alone ({@link Repeats}).
   *
   * @return false if the guest does not have them
   * @throws LeaseFailure if that is not known yet, after a restart; it keeps them
   */
  public boolean release(Guest guest, Wanted.Key key) throws LeaseFailure {
    Optional<GuestHolder> holder = holders.find(guest);
    return holder.isPresent() && holder.get().release(key, replan(holder.get()));
  }

  private GuestHolder.Replan replan(GuestHolder holder) {
    Guest guest = holder.guest();
    Optional<GuestStatus> status =
        config.protectBackingFiles() ? GuestStatus.read(world.guests(), guest) : Optional.empty();
    return (wanted, before, gone) ->
        status.isPresent() && wanted instanceof Wanted.Disk disk
            ? replanned(holder, disk, before, gone, status.get())
            : before;
  }

  private List<Need> replanned(
      GuestHolder holder,
      Wanted.Disk wanted,
      List<Need> before,
      List<Need> gone,
      GuestStatus status)
      throws LeaseFailure {
    if (status.isOnlyBelow(wanted.path())) {
      // What was to be committed into it is there. Now it goes with the disk above it.
      List<ResourceId> freed = gone.stream().map(Need::id).toList();
      return before.stream().filter(need -> !freed.contains(need.id())).map(Need::shared).toList();
    }
    if (status.disk(wanted.path()).isEmpty()) {
      if (!wanted.shared() && before.stream().allMatch(need -> need.mode() == HoldMode.SHARED)) {
        return List.of(); // such a one, and the disk above it has been made independent of it
      }
      // Not noted yet. If it is a snapshot's, what the guest has given up is below it from now on.
      return Stream.concat(before.stream(), gone.stream().map(Need::shared)).distinct().toList();
    }
    return located(holder, wanted, Optional.of(status));
  }

  /** What keeps this host out of the lease directory, if an attempt to join it has failed. */
  public Optional<Obstacle> obstacle() {
    return places.obstacle();
  }

  /**
   * Something that is wrong with a further place.
   *
   * @param words for people, with what to do
   * @param urgent whether guests cannot be started that could before
   */
  public record Trouble(String words, boolean urgent) {}

  /** What is wrong with the further places of the cluster. */
  public List<Trouble> troubles() {
    return places.troubles();
  }

  /** When the lease directory will be joined at the latest, while it is being joined. */
  public Optional<Instant> joinedBy() {
    return places.first().joinedBy();
  }

  /** Which other guest of this host has this, if one has. */
  public Optional<Guest> ownerOf(Wanted.Key key) {
    return holders.all().stream()
        .filter(GuestHolder::alive)
        .filter(holder -> holder.has(key))
        .map(GuestHolder::guest)
        .findFirst();
  }

  /**
   * Leaves the lockspace if no guest has leases, because the daemon is asked to end; else carries
   * on.
   *
   * @return whether it is left
   */
  public boolean retire() {
    return places.retire();
  }

  /** Joins no more. Gives up no lease. */
  @Override
  public void close() {
    closed = true;
    places.close();
  }
}
