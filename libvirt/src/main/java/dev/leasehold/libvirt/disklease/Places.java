// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LeaseRemoval;
import dev.leasehold.libvirt.cleanup.Claim;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.naming.DiskFacts;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The places of this host's cluster: keeps each joined, follows the {@link PlaceList}, and finds
 * the place of a lease. Hosts may see storages differently, so that a disk is on the storage of a
 * place is only a wish: the {@link Signpost} decides. Thread-safe.
 */
final class Places implements AutoCloseable {
  /** How often the list is read. */
  static final Duration FOLLOWS = Duration.ofSeconds(5);

  /** How often guests are looked at whose leases are to move. */
  private static final Duration MOVES = Duration.ofSeconds(2);

  private static final Duration LOOK = Duration.ofSeconds(10);

  /** Others may make and remove the file at the same time. */
  private static final int TRIES = 5;

  private final LeaseManager manager;
  private final DiskLeases.World world;
  private final LeaseholdConfig config;
  private final Supplier<List<GuestHolder>> guests;
  private final Log log;
  private final LockspaceKeeper first;
  private final Duration io;

  /** One at a time, so that an older list never follows a newer one. */
  private final TimedCalls lists = new TimedCalls(LOOK, 1);

  private final TimedCalls disks = new TimedCalls(LOOK);

  /** Of removed places that are not left yet. */
  private final List<LockspaceKeeper> leaving = new CopyOnWriteArrayList<>();

  private volatile List<LockspaceKeeper> further = List.of();
  private volatile Optional<String> disagreement = Optional.empty();
  private volatile Optional<String> unremembered = Optional.empty();
  private volatile List<Place> removed = List.of();
  private volatile Optional<Moving> moving = Optional.empty();
  private volatile boolean listed;
  private volatile boolean closed;

  /** A move that is under way, and what people are told of it. */
  private record Moving(PlaceList.Move move, String words) {
    static Optional<Moving> of(Optional<PlaceList.Move> move, List<Place> places) {
      return move.map(found -> new Moving(found, found.inWords(places)));
    }
  }

  Places(
      LeaseManager manager,
      DiskLeases.World world,
      LeaseholdConfig config,
      Supplier<List<GuestHolder>> guests,
      Log log) {
    this.guests = guests;
    this.manager = manager;
    this.world = world;
    this.config = config;
    this.log = log;
    this.first = new LockspaceKeeper(manager, world, config, config.first(), log);
    this.io = Duration.ofSeconds(config.ioTimeout());
  }

  // ---- which there are ----

  /** Begins to join; those that are remembered also while the first place is away. */
  void start() {
    PlaceList.Remembered known = PlaceList.remembered(world.stateDirectory());
    moving = Moving.of(known.move(), known.places());
    keep(known.places());
    first.start(this::readList);
    world.tasks().start("places of the cluster", this::follow);
    world.tasks().start("places that were removed", this::closeRemoved);
    world.tasks().start("leases that move", this::moveLeases);
  }

  /**
   * A storage that was said to be gone may come back. A host that was off, and cannot reach the
   * first place, would use the old leases there: so whoever sees it closes it.
   */
  private void closeRemoved() {
    Map<Place, LockspaceFile> files = new HashMap<>();
    Set<Place> done = new HashSet<>();
    PlaceChange change =
        new PlaceChange(
            config, world.storage(), world.stateDirectory(), world.clock(), world.tasks()::sleep);
    while (!closed) {
      for (Place place : removed) {
        try {
          if (!done.contains(place)) {
            files
                .computeIfAbsent(place, _ -> new LockspaceFile(config, place, world.storage()))
                .requireAnswer();
            if (change.closeIfThere(place)) {
              done.add(place);
            }
          }
        } catch (LeaseFailure | LeaseException | StorageException e) {
          // It is still gone.
        }
      }
      world.tasks().sleep(FOLLOWS);
    }
  }

  private void follow() {
    while (!closed) {
      try {
        if (first.isWell()) {
          readList();
        }
      } catch (LeaseFailure e) {
        log.debug(e.words()); // what was known stays the best that is known
      }
      for (LockspaceKeeper keeper : List.copyOf(leaving)) {
        if (keeper.leaveIfUnused()) {
          leaving.remove(keeper);
          log.removed(keeper.place());
        } else if (removed.contains(keeper.place()) && keeper.abandon()) {
          log.warn(
              keeper.place().path()
                  + " was said to be gone, and other hosts can have its disks: guests that have"
                  + " leases there are killed");
        }
      }
      world.tasks().sleep(FOLLOWS);
    }
  }

  /** Goes by the list as it is now; fails if this host cannot. */
  private void readList() throws LeaseFailure {
    lists.run(
        "the places in " + config.diskLeaseDir(),
        () -> {
          try {
            PlaceList list = PlaceList.read(config.diskLeaseDir());
            object();
            goBy(list);
          } catch (IOException e) {
            throw LeaseFailure.unavailable(
                "the places in " + config.diskLeaseDir() + " cannot be read: " + Reason.of(e));
          }
        });
  }

  /** To whoever says that a place is gone in which this host renews. */
  private void object() {
    for (LockspaceKeeper keeper : further) {
      Path question = PlaceList.question(config.diskLeaseDir(), keeper.place());
      try {
        if (keeper.isWell() && Files.deleteIfExists(question)) {
          log.warn(keeper.place().path() + " was said to be gone, but this host renews there");
        }
      } catch (IOException e) {
        log.warn(keeper.place().path() + " is not gone, but " + question + ": " + Reason.of(e));
      }
    }
  }

  private void goBy(PlaceList list) throws LeaseFailure {
    if (isOne() && list.entries().isEmpty()) {
      return;
    }
    // Fails where the storage was unmounted, and the list only seems to be empty.
    Optional<LockspaceIdentity> identity = first.identity();
    try {
      list.requireAgreed(config, identity, world.stateDirectory());
    } catch (LeaseFailure e) {
      disagreement = Optional.of(e.words());
      throw e;
    }
    try {
      list.remember(config.diskLeaseDir(), world.stateDirectory());
      unremembered = Optional.empty();
    } catch (IOException e) {
      unremembered =
          Optional.of(
              "the places of the cluster cannot be kept in %s: %s; see that the daemon can write there"
                  .formatted(world.stateDirectory(), Reason.of(e)));
    }
    moving = Moving.of(list.move(), list.used());
    keep(list.used());
    removed =
        list.entries().stream()
            .filter(PlaceList.Entry::removed)
            .map(PlaceList.Entry::place)
            .toList();
    disagreement = Optional.empty();
    listed = true;
  }

  private synchronized void keep(List<Place> places) {
    List<LockspaceKeeper> kept = new ArrayList<>();
    for (LockspaceKeeper keeper : further) {
      if (places.contains(keeper.place())) {
        kept.add(keeper);
      } else {
        keeper.close();
        leaving.add(keeper);
      }
    }
    for (Place place : places) {
      if (!closed && kept.stream().noneMatch(keeper -> keeper.place().equals(place))) {
        kept.add(new LockspaceKeeper(manager, world, config, place, log));
        kept.getLast().start(() -> agree(place));
      }
    }
    further = List.copyOf(kept);
  }

  private boolean isOne() {
    return further.isEmpty() && config.furtherPlaces().isEmpty() && disagreement.isEmpty();
  }

  LockspaceKeeper first() {
    return first;
  }

  private Stream<LockspaceKeeper> all() {
    return Stream.concat(Stream.of(first), further.stream());
  }

  boolean isAnyJoined() {
    return all().anyMatch(LockspaceKeeper::isJoined);
  }

  /** Whether there is more than one, by the list as it is now. */
  boolean areSeveralByNow() throws LeaseFailure {
    readList();
    return !isOne();
  }

  /** What keeps this host from starting guests with leases in the first place, or any guests. */
  Optional<Obstacle> obstacle() {
    return first
        .obstacle()
        .or(() -> disagreement.filter(_ -> first.isJoined()).map(it -> new Obstacle(it, false)));
  }

  /** What is wrong with the further ones. */
  List<DiskLeases.Trouble> troubles() {
    List<DiskLeases.Trouble> troubles = new ArrayList<>();
    Optional<Moving> now = moving;
    now.ifPresent(it -> troubles.add(new DiskLeases.Trouble(it.words(), false)));
    for (LockspaceKeeper keeper : further) {
      String what = "no guest with a lease in " + keeper.place().path() + " can be started: ";
      keeper
          .obstacle()
          .filter(_ -> !keeper.isLost()) // the loss says more
          .filter(
              _ -> now.filter(it -> it.move().from().equals(keeper.place().lockspace())).isEmpty())
          .ifPresent(
              // A host need not have all storages.
              why -> troubles.add(new DiskLeases.Trouble(what + why.words(), keeper.isMissed())));
    }
    if (config.restarts().isOn() && !further.isEmpty()) {
      troubles.add(new DiskLeases.Trouble(LeaseholdConfig.NO_RESTARTS, false));
    }
    unremembered.ifPresent(words -> troubles.add(new DiskLeases.Trouble(words, false)));
    return troubles;
  }

  // ---- a place that replaces another (decision 0074) ----

  /** Checks that a place is not being moved, and is not the one that another is moved to. */
  void requireSteady(String lockspace) throws LeaseFailure {
    Optional<Moving> now = moving.filter(it -> it.move().concerns(lockspace));
    if (now.isPresent()) {
      throw LeaseFailure.unavailable(now.get().words());
    }
  }

  /**
   * By joining the new place a host says that no guest gets anything in the old one any more: not
   * by a request that is under way, and not after a restart.
   */
  private void agree(Place place) throws LeaseFailure {
    if (moving.filter(it -> it.move().to().equals(place.lockspace())).isPresent()) {
      Optional<String> fault = unremembered;
      if (fault.isPresent()) {
        throw LeaseFailure.unavailable(fault.get());
      }
      guests.get().forEach(GuestHolder::awaitTurn);
    }
  }

  private void moveLeases() {
    while (!closed) {
      moving
          .map(Moving::move)
          .filter(PlaceList.Move::agreed)
          .ifPresent(
              move ->
                  keeper(move.to())
                      .filter(LockspaceKeeper::isWell)
                      .ifPresent(to -> moveLeases(move.from(), to)));
      world.tasks().sleep(MOVES);
    }
  }

  /** Side by side: the old place may hang, and be lost soon. */
  private void moveLeases(String from, LockspaceKeeper to) {
    List<Runnable> jobs = new ArrayList<>();
    guests.get().forEach(guest -> jobs.add(() -> guest.move(from, to)));
    world.tasks().runAll("leases that move", jobs);
  }

  // ---- where a lease is ----

  /** Is asked before a free lease is moved out of the first place, and what it tells is lost. */
  @FunctionalInterface
  interface Consent {
    boolean isGiven() throws LeaseFailure;
  }

  /**
   * The same leases where they lie, in places that are joined. May block.
   *
   * @param needs of a disk, as if there was the first place alone
   */
  List<Need> locate(List<Need> needs, HeldLeases has, Consent toMove) throws LeaseFailure {
    for (String disk : needs.stream().flatMap(need -> need.disk().stream()).toList()) {
      if (all().anyMatch(keeper -> LeaseDevices.areOne(keeper.place().path(), disk))) {
        throw LeaseFailure.unavailable(
            "disk " + disk + " has the leases of the cluster; give the guest another volume");
      }
    }
    if (isOne()) {
      first.await(); // before it joins it reads the list
    }
    return isOne() ? needs : amongSeveral(needs, has, toMove);
  }

  /**
   * Checks that the lockspace of a lease element is joined.
   *
   * @param waits whether to wait for a join of the primary store that is under way
   */
  void requireJoined(Wanted.Element element, boolean waits) throws LeaseFailure {
    if (waits && element.lockspace().equals(LeaseholdConfig.LOCKSPACE)) {
      first.await();
    } else if (manager.lockspaces().find(Name.of(element.lockspace())).isEmpty()) {
      throw LeaseFailure.unavailable(
          ("%s: the lockspace is not joined on this host; join it first (sanlock client"
                  + " add_lockspace -s %s:HOST_ID:PATH:OFFSET)")
              .formatted(element.described(), element.lockspace()));
    }
  }

  /** Like {@link #locate}, but no lease is moved; with one place nothing is waited for. */
  List<Need> find(List<Need> needs, HeldLeases has) throws LeaseFailure {
    return isOne() ? needs : amongSeveral(needs, has, () -> false);
  }

  private List<Need> amongSeveral(List<Need> needs, HeldLeases has, Consent toMove)
      throws LeaseFailure {
    List<Need> located = new ArrayList<>();
    for (Need need : needs) {
      Optional<ResourceLocation> held = has.named(need.id().resource());
      located.add(held.isPresent() ? need.at(held.get()) : need.in(place(need, toMove).place()));
    }
    return located;
  }

  private LockspaceKeeper place(Need need, Consent toMove) throws LeaseFailure {
    LockspaceKeeper found;
    try {
      if (moving.isPresent() && first.isWell()) {
        readList(); // it may be over
      }
      Optional<LockspaceKeeper> known = first.isAway() ? having(need) : Optional.empty();
      found = known.isPresent() ? known.get() : decided(need, toMove);
    } catch (LeaseFailure e) {
      if (e.kind() == LeaseFailure.Kind.BUSY) {
        throw e; // the first place has answered
      }
      found = having(need).orElseThrow(() -> e);
    }
    if (disagreement.isPresent()) {
      throw LeaseFailure.unavailable(disagreement.orElse(""));
    }
    if (!found.place().isFirst() && config.restarts().isOn()) {
      throw LeaseFailure.unavailable(subject(need) + ": " + LeaseholdConfig.NO_RESTARTS);
    }
    requireSteady(found.place().lockspace());
    found.await();
    return found;
  }

  /** The further place that has this lease, and so its signpost: the first need not answer. */
  private Optional<LockspaceKeeper> having(Need need) {
    return further.stream()
        .filter(keeper -> keeper.storage().isPresent() && !keeper.isAway())
        .filter(keeper -> exists(keeper.place().leasePath(need.name())))
        .findFirst();
  }

  private boolean exists(String path) {
    try {
      world.storage().openReadOnly(path, io).close();
      return true;
    } catch (StorageException e) {
      return false;
    }
  }

  /** By the file in the first place, which is made a signpost if that is wished and can be done. */
  private LockspaceKeeper decided(Need need, Consent toMove) throws LeaseFailure {
    first.await();
    if (!listed || disagreement.isPresent()) {
      readList();
    }
    for (int i = 0; i < TRIES; i++) {
      switch (Signpost.read(world.storage(), config.first(), need.name(), io)) {
        case Signpost.To(String lockspace) -> {
          first.requireInPlace(); // what was read or made below a mount point no other host sees
          return named(lockspace, need);
        }
        case Signpost.Missing _ -> {
          // A signpost that somebody has removed by hand is put back.
          Optional<LockspaceKeeper> to = having(need).or(() -> wished(need));
          if (to.isEmpty()) {
            return first;
          }
          Geometry geometry = first.requireInPlace();
          Signpost.make(world.storage(), config, geometry, need.name(), to.get().place());
        }
        case Signpost.Here _ -> {
          Optional<LockspaceKeeper> other = having(need);
          boolean isToMove = other.or(() -> wished(need)).isPresent();
          if (!isToMove || !toMove.isGiven() || !remove(need)) {
            if (other.isEmpty()) {
              return first;
            }
            requireMovedMeanwhile(need, other.get().place());
          }
        }
      }
    }
    throw LeaseFailure.unavailable(
        config.leasePath(need.name()) + " is made and removed again and again; try again");
  }

  /** Else the first place was put back from a backup, or somebody has removed the signpost. */
  private void requireMovedMeanwhile(Need need, Place other) throws LeaseFailure {
    if (Signpost.read(world.storage(), config.first(), need.name(), io) instanceof Signpost.Here) {
      throw new LeaseFailure(
          LeaseFailure.Kind.BUSY,
          ("%s has two leases, %s and %s. End the guest that has the first, on whatever host; then:"
                  + " leasehold cleanup --older-than 0")
              .formatted(
                  subject(need), config.leasePath(need.name()), other.leasePath(need.name())));
    }
  }

  private LockspaceKeeper named(String lockspace, Need need) throws LeaseFailure {
    if (keeper(lockspace).isEmpty()) {
      readList(); // it may have been added a moment ago
    }
    return keeper(lockspace)
        .orElseThrow(
            () ->
                LeaseFailure.unavailable(
                    ("%s has its lease in a place that is not in the cluster's list (lockspace %s)."
                         + " Add it again: leasehold places add DIRECTORY; if it was removed, and"
                         + " no guest uses the disk on any host: rm %s")
                        .formatted(subject(need), lockspace, config.leasePath(need.name()))));
  }

  private Optional<LockspaceKeeper> keeper(String lockspace) {
    return further.stream().filter(one -> one.place().lockspace().equals(lockspace)).findFirst();
  }

  private static String subject(Need need) {
    return "disk " + need.disk().orElse(need.name());
  }

  /** The further place on the disk's own storage, if this host can have leases there. */
  private Optional<LockspaceKeeper> wished(Need need) {
    if (config.restarts().isOn() || need.disk().isEmpty()) {
      return Optional.empty();
    }
    try {
      Optional<String> storage =
          disks.get(subject(need), () -> new DiskFacts().storage(need.disk().orElseThrow()));
      for (LockspaceKeeper keeper : further) {
        if (storage.isPresent() && keeper.storage().equals(storage)) {
          keeper.await();
          return Optional.of(keeper);
        }
      }
    } catch (LeaseFailure e) {
      log.info(subject(need) + " has its lease in " + config.diskLeaseDir() + ": " + e.words());
    }
    return Optional.empty();
  }

  /**
   * Removes a lease from the first place as a cleanup does, if nobody has it. Whoever has a lease
   * is killed if it is lost, or gone after a restart: so a process of its own has it, which ends
   * with the daemon.
   */
  private boolean remove(Need need) {
    Process holder;
    try {
      holder = new ProcessBuilder("/bin/sh", "-c", "read -r end").start();
    } catch (IOException e) {
      log.info(subject(need) + ": its lease is not moved: " + Reason.of(e));
      return false;
    }
    try {
      return remove(need, Math.toIntExact(holder.pid()));
    } finally {
      holder.destroyForcibly();
    }
  }

  private boolean remove(Need need, int pid) {
    Name lockspace = need.id().lockspace();
    try {
      HolderId claim =
          manager.leases().register(pid, Lifetime.PROCESS, HolderLabel.command(Claim.HOLDER));
      try {
        AcquireRequest request =
            new AcquireRequest(
                List.of(LeaseRequest.of(need.where(), HoldMode.EXCLUSIVE)),
                AcquireOptions.DEFAULT.withoutWaiting().named(HolderLabel.command(Claim.HOLDER)));
        if (manager.leases().acquire(claim, request) instanceof AcquireResult.Refused) {
          return false;
        }
        long hostId = manager.lockspaces().find(lockspace).map(it -> it.spec().hostId()).orElse(0L);
        new LeaseRemoval(world.storage(), lockspace, io)
            .remove(
                config.leasePath(need.name()),
                need.id().resource(),
                hostId,
                () -> requireHeld(claim, need));
        return true;
      } finally {
        giveUp(claim);
      }
    } catch (LeaseException | StorageException e) {
      log.info(subject(need) + ": its lease is not moved: " + e.getMessage());
      return false;
    }
  }

  private void requireHeld(HolderId claim, Need need) throws LeaseException {
    manager.lockspaces().ensureValid(need.id().lockspace());
    if (manager.leases().modeOf(claim, need.id()).isEmpty()) {
      throw new LeaseException(ErrorCode.ESRCH, "its holder has ended");
    }
  }

  private void giveUp(HolderId claim) {
    try {
      manager.leases().releaseAll(claim);
    } catch (LeaseException e) {
      // Cleared: there is nothing to release. Anything else goes on in the background.
    }
    manager.leases().unregister(claim);
  }

  // ---- the end ----

  /** Leaves those in which no guest has leases; whether that was all of them. */
  boolean retire() {
    return !all().map(LockspaceKeeper::retire).toList().contains(false);
  }

  @Override
  public synchronized void close() {
    closed = true;
    all().forEach(LockspaceKeeper::close);
  }
}
