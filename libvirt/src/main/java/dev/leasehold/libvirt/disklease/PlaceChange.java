// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.lease.Clock;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.cleanup.LeasePeek;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.naming.DiskFacts;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Adds a further place to a cluster, moves it, or removes it. The daemons follow by themselves.
 * Each step may be broken off, and done again.
 *
 * @param state where this host remembers places
 * @param sleep waits
 */
public record PlaceChange(
    LeaseholdConfig config, Storage storage, Path state, Clock clock, Consumer<Duration> sleep) {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final Duration LOOK = Duration.ofSeconds(1);

  /** Something that is done while no other place is being removed or moved. */
  private interface Step {
    void run() throws LeaseFailure, IOException, StorageException, LeaseException;
  }

  /** Two at once could remove a lease that has just taken the name of a signpost. */
  private void inTurn(Step step)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    Path turn = PlaceList.takeTurn(config.diskLeaseDir());
    try {
      step.run();
    } finally {
      Files.deleteIfExists(turn);
    }
  }

  // ---- adding ----

  /**
   * Makes a directory or a logical volume a place of the cluster. One that has been a place keeps
   * its leases: the first place may have been made anew.
   *
   * @param path absolute
   * @return false if it is one already
   */
  public boolean add(String path) throws LeaseFailure {
    if (config.restarts().isOn()) {
      throw LeaseFailure.unavailable(LeaseholdConfig.NO_RESTARTS);
    }
    try {
      Look first = first();
      UUID cluster = first.identity().orElseThrow().id();
      inTurn(() -> recallMove(first, cluster));
      PlaceList list = PlaceList.read(config.diskLeaseDir());
      requireNoMove(list);
      Look found = prepared(path, cluster, list, Optional.empty());
      for (String lease : leases(path)) {
        requireSignpost(lease, found.place(), first.geometry());
      }
      inTurn(() -> enter(found.place(), cluster));
      return !isListed(found.place(), cluster, list);
    } catch (IOException | StorageException | LeaseException e) {
      throw LeaseFailure.unavailable(path + " was not added: " + Reason.of(e));
    }
  }

  /** One whose removal was broken off is opened again: it has its signposts by now. */
  private void enter(Place place, UUID cluster)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    PlaceList list = PlaceList.read(config.diskLeaseDir()); // it may have changed meanwhile
    requireNoMove(list);
    open(usable(place.path(), list));
    PlaceList.write(config.diskLeaseDir(), new PlaceList.Entry(place, cluster, false));
  }

  /**
   * A first place that was made anew, or put back, may have lost a move that is not finished.
   * Guests have leases in both places then, so neither may be used before it is finished.
   */
  private void recallMove(Look first, UUID cluster)
      throws LeaseFailure, IOException, StorageException {
    PlaceList list = PlaceList.read(config.diskLeaseDir());
    PlaceList.Remembered known = PlaceList.remembered(state);
    List<Place> both =
        known.places().stream()
            .filter(place -> known.move().filter(it -> it.concerns(place.lockspace())).isPresent())
            .toList();
    if (both.size() != 2
        || isListed(both.getLast(), cluster, list)
        || list.entries().stream().anyMatch(it -> it.removed() && both.contains(it.place()))) {
      return;
    }
    for (Place place : both) {
      for (String lease : leases(place.path())) {
        if (!leadsTo(lease, both.getLast())) {
          requireSignpost(lease, both.getFirst(), first.geometry());
        }
      }
    }
    PlaceList.write(config.diskLeaseDir(), new PlaceList.Entry(both.getFirst(), cluster, false));
    note(both.getFirst(), both.getLast(), cluster, false);
  }

  /**
   * The place at this path, which is made if there is none.
   *
   * @param replaced may be on the same storage
   */
  private Look prepared(String path, UUID cluster, PlaceList list, Optional<Place> replaced)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    if (!PlaceList.isPath(path)) {
      throw LeaseFailure.unavailable("a place has an absolute path without control characters");
    }
    boolean isBare =
        !Files.isDirectory(Path.of(path))
            && Files.exists(Path.of(path))
            && new LeaseDevices(storage, path).layout().isEmpty();
    Optional<Look> found = isBare ? Optional.empty() : look(path);
    requireNoOther(path, found, list, replaced);
    if (isBare) {
      format(path, cluster, list);
    } else if (found.isEmpty()) {
      new NewLockspace(storage, path)
          .makeFurther(
              config.ioTimeout(),
              image -> NewFile.of(image, config.fileMode(), config.uid(), config.gid()));
    }
    return usable(path, list);
  }

  private static void requireNoMove(PlaceList list) throws LeaseFailure {
    if (list.move().isPresent()) {
      throw LeaseFailure.unavailable(list.move().get().inWords(list.used()));
    }
  }

  /**
   * Hosts that do it at once, or after an interruption, must write the same name; a place that was
   * removed must not come back by it.
   */
  private void format(String device, UUID cluster, PlaceList list) throws LeaseFailure {
    long removed = list.entries().stream().filter(PlaceList.Entry::removed).count();
    String seed = cluster + " " + removed + " " + new DiskFacts().key(device).orElse(device);
    UUID id = UUID.nameUUIDFromBytes(seed.getBytes(StandardCharsets.UTF_8));
    new LeaseDevices(storage, device)
        .format(
            Name.of(Place.further(device, id).lockspace()),
            new LockspaceIdentity(id, clock.wallTime().getEpochSecond()),
            new Timing(config.ioTimeout(), config.watchdogFireTimeout()),
            clock,
            _ -> {});
  }

  private void open(Look found) throws StorageException, LeaseException {
    if (!found.isOpen()) {
      identify(found, found.place().identity());
    }
  }

  private Look first() throws LeaseFailure, StorageException, LeaseException {
    String path = config.diskLeaseDir();
    if (!Files.isDirectory(Path.of(path))) {
      throw LeaseFailure.unavailable(
          "the first of several places must be a directory, and %s is none; is its storage mounted?"
              .formatted(path));
    }
    Optional<Look> first =
        look(path).filter(found -> found.place().isFirst() && found.identity().isPresent());
    if (first.isEmpty()) {
      throw LeaseFailure.unavailable(
          "no daemon of Leasehold has used %s as its first place yet: systemctl start leasehold"
              .formatted(path));
    }
    new KnownDirectory(state, path).requireSame(first.get().identity());
    return first.get();
  }

  /** Neither another lockspace under this path, nor another place on this storage. */
  private void requireNoOther(
      String path, Optional<Look> found, PlaceList list, Optional<Place> replaced)
      throws LeaseFailure {
    DiskFacts facts = new DiskFacts();
    Optional<String> on = facts.storage(path);
    if (on.isEmpty()) {
      throw LeaseFailure.unavailable(
          path + " is neither a directory nor a logical volume; is its storage mounted?");
    }
    for (Place known : known(list)) {
      boolean isThere = found.map(Look::place).equals(Optional.of(known));
      if (known.path().equals(path) && !isThere) {
        throw LeaseFailure.unavailable(
            ("%s is a place already, and its lockspace is not there. Mount the right storage; if"
                    + " it is gone for good: leasehold places remove --gone %s")
                .formatted(path, ShellWord.of(path)));
      }
    }
    for (Place known : Stream.concat(Stream.of(config.first()), list.used().stream()).toList()) {
      if ((known.isFirst() || !known.path().equals(path))
          && !replaced.equals(Optional.of(known))
          && facts.storage(known.path()).equals(on)) {
        throw LeaseFailure.unavailable(
            "%s is on the storage of the place %s; a storage has one place"
                .formatted(path, known.path()));
      }
    }
  }

  /** Those of the list, and those that this host has had and the list has lost. */
  private List<Place> known(PlaceList list) {
    return Stream.concat(
            list.used().stream(),
            PlaceList.remembered(state).places().stream()
                .filter(place -> list.entries().stream().noneMatch(it -> it.place().equals(place))))
        .toList();
  }

  private Look usable(String path, PlaceList list)
      throws LeaseFailure, StorageException, LeaseException {
    Look found =
        look(path).orElseThrow(() -> LeaseFailure.unavailable(path + " has lost its lockspace"));
    Place place = found.place();
    if (!Place.isFurther(place.lockspace())) {
      throw LeaseFailure.unavailable(
          "%s has the lockspace %s, which other hosts may use; take an empty directory"
              .formatted(path, place.lockspace()));
    }
    for (PlaceList.Entry entry : list.entries()) {
      if (entry.place().lockspace().equals(place.lockspace())
          && (entry.removed() || !entry.place().equals(place))) {
        throw LeaseFailure.unavailable(
            "%s has the files of the place %s%s, or a copy of them; take an empty directory, or a volume that is all zero"
                .formatted(path, entry.place().path(), entry.removed() ? " that was removed" : ""));
      }
    }
    requireNotMoved(found, list);
    return found;
  }

  /**
   * The identity with which a place is closed for its removal; for a move it is the new place's.
   */
  private static UUID removal(Place place) {
    return UUID.nameUUIDFromBytes(place.lockspace().getBytes(StandardCharsets.UTF_8));
  }

  /** The list may be older than a move, or new: then only the old place itself tells of it. */
  private static void requireNotMoved(Look found, PlaceList list) throws LeaseFailure {
    Place place = found.place();
    Stream<UUID> givenUp =
        list.entries().stream().filter(PlaceList.Entry::removed).map(it -> it.place().identity());
    if (Stream.concat(Stream.of(place.identity(), removal(place)), givenUp).noneMatch(found::has)) {
      throw LeaseFailure.unavailable(
          ("%s was moved to another place, or said to be gone, and guests may have their leases"
               + " elsewhere. On a host that has seen that, \"leasehold status\" says what to do")
              .formatted(place.path()));
    }
  }

  private void requireSignpost(String lease, Place place, Geometry geometry) throws LeaseFailure {
    if (Signpost.read(storage, config.first(), lease, TIMEOUT) instanceof Signpost.Missing) {
      Signpost.make(storage, config, geometry, lease, place);
    }
    if (!leadsTo(lease, place)) {
      throw LeaseFailure.unavailable(
          ("one disk has two leases, %s and %s. End the guest that has the first, on whatever host;"
                  + " then: leasehold cleanup --older-than 0, and add the place again. If the first"
                  + " leads to a place that is no more: leasehold places remove --gone")
              .formatted(config.leasePath(lease), place.leasePath(lease)));
    }
  }

  private boolean leadsTo(String lease, Place place) throws LeaseFailure {
    return Signpost.read(storage, config.first(), lease, TIMEOUT)
        .equals(new Signpost.To(place.lockspace()));
  }

  // ---- moving (decision 0074) ----

  /**
   * Replaces a further place by a new one. Guests run on: their daemons take the leases there.
   *
   * @param to absolute; an empty directory, or a volume
   */
  public void move(String from, String to) throws LeaseFailure {
    try {
      UUID cluster = first().identity().orElseThrow().id();
      inTurn(() -> move(from, to, cluster));
    } catch (IOException | StorageException | LeaseException e) {
      throw LeaseFailure.unavailable(
          "the move of %s is not finished: %s; put that right, and do it again"
              .formatted(from, Reason.of(e)));
    }
  }

  private void move(String from, String to, UUID cluster)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    PlaceList list = PlaceList.read(config.diskLeaseDir());
    Optional<Place> old = at(from, list.used());
    Optional<Place> next = at(to, list.used());
    if (next.isEmpty()) {
      requireNoMove(list);
      begin(old.orElseThrow(() -> unknown(from)), to, cluster, list);
    } else if (old.isPresent()
        && !successor(old.get(), list).map(PlaceList.Entry::place).equals(next)) {
      throw LeaseFailure.unavailable(to + " is a place already; take an empty directory");
    }
    remove(from, false, cluster);
  }

  /** The old place is closed first: so a host that does not learn of the move grants nothing. */
  private void begin(Place old, String to, UUID cluster, PlaceList list)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    requireListed(old, cluster, list);
    Look found = required(old);
    Place next = prepared(to, cluster, list, Optional.of(old)).place();
    if (!leases(to).isEmpty()) {
      throw LeaseFailure.unavailable(to + " has leases; take an empty directory");
    }
    int leases = leases(old.path()).size();
    if (LeaseDevices.is(to) && new LeaseDevices(storage, to).room() < leases) {
      throw LeaseFailure.unavailable(
          "%s has no room for the %s leases of %s; take a larger volume"
              .formatted(to, leases, old.path()));
    }
    if (!found.has(next.identity())) { // else this is done a second time
      requireNotMoved(found, list);
      identify(found, next.identity());
    }
    note(old, next, cluster, false);
  }

  private void note(Place old, Place next, UUID cluster, boolean agreed) throws IOException {
    PlaceList.Move move = new PlaceList.Move(old.lockspace(), next.lockspace(), agreed);
    PlaceList.write(
        config.diskLeaseDir(), new PlaceList.Entry(next, cluster, false, Optional.of(move)));
  }

  /** The entry of the place that this one is being moved to. */
  private static Optional<PlaceList.Entry> successor(Place old, PlaceList list) {
    return list.move()
        .filter(move -> move.from().equals(old.lockspace()))
        .flatMap(
            move ->
                list.entries().stream()
                    .filter(it -> it.move().equals(Optional.of(move)))
                    .findFirst());
  }

  /** Returns when no guest has a lease in the old place any more. */
  private void handOver(Place old, PlaceList.Entry entry)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    Place next = entry.place();
    String again =
        "leasehold places move %s %s"
            .formatted(ShellWord.of(old.path()), ShellWord.of(next.path()));
    Map<LeaderRecord, Long> since = new HashMap<>();
    if (!entry.move().orElseThrow().agreed()) {
      identify(required(old), next.identity()); // it is closed, unless the move was recalled
      List<LeaderRecord> outside = staying(old, Optional.of(next), 2, since);
      if (!outside.isEmpty()) {
        throw LeaseFailure.unavailable(
            ("%s did not join %s, so no lease has moved, and no guest with a lease in %s can be"
                 + " started. Mount it there (\"leasehold status\" there tells), then: %s. To give"
                 + " the move up: leasehold places remove %s; leasehold places add %s")
                .formatted(
                    names(outside),
                    next.path(),
                    old.path(),
                    again,
                    ShellWord.of(next.path()),
                    ShellWord.of(old.path())));
      }
      note(old, next, entry.first(), true);
    }
    List<LeaderRecord> staying = staying(old, Optional.empty(), 4, since);
    if (!staying.isEmpty()) {
      throw LeaseFailure.unavailable(
          ("guests on %s still have leases in %s; the daemon's log there says why. No guest with a"
                  + " lease there can be started until the move is finished: %s")
              .formatted(names(staying), old.path(), again));
    }
  }

  // ---- removing ----

  /**
   * Takes a place out of the cluster, when no guest has a lease there. Its disks get theirs
   * elsewhere at their next start. If it is being moved, that is finished.
   *
   * @param gone whether somebody has made sure that its storage is gone for good, and that no guest
   *     runs with a lease there
   */
  public void remove(String path, boolean gone) throws LeaseFailure {
    try {
      UUID cluster = first().identity().orElseThrow().id();
      inTurn(() -> remove(path, gone, cluster));
    } catch (IOException | StorageException | LeaseException e) {
      throw LeaseFailure.unavailable(
          "the removal of %s is not finished: %s; put that right and do it again, or say --gone if that storage is gone for good"
              .formatted(path, Reason.of(e)));
    }
  }

  private void remove(String path, boolean gone, UUID cluster)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    PlaceList list = PlaceList.read(config.diskLeaseDir());
    Optional<Place> used = at(path, known(list));
    List<Place> all =
        Stream.concat(list.entries().stream().map(PlaceList.Entry::place), used.stream())
            .filter(place -> place.path().equals(path))
            .distinct()
            .toList();
    if (all.isEmpty()) {
      throw unknown(path);
    }
    if (used.isPresent()) {
      Optional<PlaceList.Entry> next = successor(used.get(), list);
      if (next.isPresent()) {
        open(required(next.get().place())); // somebody may have begun to give the move up
      }
      if (gone) {
        requireGone(used.get());
        if (isThere(used.get())) {
          throw LeaseFailure.unavailable(
              path
                  + " is not gone: this host can read it. Nothing was changed; leave --gone out, or"
                  + " unmount it");
        }
      } else if (next.isPresent()) {
        requireListed(next.get().place(), cluster, list);
        handOver(used.get(), next.get());
      } else {
        requireListed(used.get(), cluster, list);
        close(used.get(), list);
      }
      Optional<PlaceList.Move> move = list.move().filter(it -> it.concerns(used.get().lockspace()));
      if (move.isPresent()) { // it is finished, or given up: the other place has the leases
        turnSignposts(used.get(), next.isPresent() ? move.get().to() : move.get().from());
      }
      PlaceList.write(config.diskLeaseDir(), new PlaceList.Entry(used.get(), cluster, true));
      if (next.isPresent()) {
        PlaceList.write(
            config.diskLeaseDir(), new PlaceList.Entry(next.get().place(), cluster, false));
      }
    }
    for (Place place : all) {
      for (String lease : leases(config.diskLeaseDir())) {
        if (leadsTo(lease, place)) {
          unlink(config.leasePath(lease));
        }
      }
    }
    if (!gone && Files.isDirectory(Path.of(path)) && isClosed(path, all)) {
      for (String lease : leases(path)) {
        String file = all.getFirst().leasePath(lease);
        // An image may have such a name, too.
        if (all.contains(new Place(path, LeasePeek.at(Path.of(file)).lockspace()))) {
          unlink(file);
        }
      }
      unlink(all.getFirst().lockspacePath());
    }
  }

  private void turnSignposts(Place from, String to)
      throws LeaseFailure, StorageException, LeaseException {
    for (String lease : leases(config.diskLeaseDir())) {
      if (leadsTo(lease, from)) {
        Signpost.turn(storage, config.leasePath(lease), from.lockspace(), to, TIMEOUT);
      }
    }
  }

  private static boolean isListed(Place place, UUID cluster, PlaceList list) {
    return list.entries().stream()
        .anyMatch(it -> it.place().equals(place) && it.first().equals(cluster));
  }

  private static Optional<Place> at(String path, List<Place> places) {
    return places.stream().filter(place -> place.path().equals(path)).findFirst();
  }

  private static LeaseFailure unknown(String path) {
    return LeaseFailure.unavailable(
        path
            + " is no further place of this cluster; \"leasehold places\" lists them, after the"
            + " first");
  }

  /** Else the first place has no signposts to it. */
  private static void requireListed(Place place, UUID cluster, PlaceList list) throws LeaseFailure {
    if (!isListed(place, cluster, list)) {
      throw LeaseFailure.unavailable(
          "%s is not in the cluster's list; add it first: leasehold places add %s"
              .formatted(place.path(), ShellWord.of(place.path())));
    }
  }

  private boolean isClosed(String path, List<Place> ours) throws StorageException, LeaseException {
    return look(path).filter(found -> ours.contains(found.place()) && !found.isOpen()).isPresent();
  }

  /** It may be away for this host alone: every daemon that renews there objects. */
  private void requireGone(Place place) throws LeaseFailure, IOException {
    Path question = PlaceList.question(config.diskLeaseDir(), place);
    Files.deleteIfExists(question);
    Files.createFile(question);
    long end = clock.bootNanos() + Places.FOLLOWS.multipliedBy(3).toNanos();
    while (Files.exists(question) && clock.bootNanos() < end) {
      sleep.accept(LOOK);
    }
    if (!Files.deleteIfExists(question)) {
      throw LeaseFailure.unavailable(
          ("%s is not gone: a host renews its leases there. Nothing was changed; on that host"
                  + " (\"leasehold status\" tells): leasehold places remove %s")
              .formatted(place.path(), ShellWord.of(place.path())));
    }
  }

  /** Of a place that was removed: whether it is there, and nobody can join it any more. */
  boolean closeIfThere(Place place) throws StorageException, LeaseException {
    Optional<Look> found = look(place.path()).filter(it -> it.place().equals(place));
    if (found.filter(Look::isOpen).isPresent()) {
      identify(found.get(), UUID.randomUUID());
    }
    return found.isPresent();
  }

  private boolean isThere(Place place) {
    try {
      return look(place.path()).filter(found -> found.place().equals(place)).isPresent();
    } catch (StorageException | LeaseException e) {
      return false;
    }
  }

  /** From then on no host is in it, and none can join. */
  private void close(Place place, PlaceList list)
      throws LeaseFailure, StorageException, LeaseException {
    Look found = required(place);
    requireNotMoved(found, list);
    // Hosts grant nothing more there, and leave when no guest has a lease.
    identify(found, removal(place));
    List<LeaderRecord> staying = staying(place, Optional.empty(), 2, new HashMap<>());
    if (!staying.isEmpty()) {
      identify(found, place.identity());
      throw LeaseFailure.unavailable(
          ("guests on %s have leases in %s, so it stays. Shut them down, or pause them until it is"
                  + " removed (virsh suspend); \"leasehold status\" names them")
              .formatted(names(staying), place.path()));
    }
  }

  private static String names(List<LeaderRecord> hosts) {
    return String.join(", ", HostNames.ofHosts(hosts.stream().map(LeaderRecord::resourceName)));
  }

  private Look required(Place place) throws LeaseFailure, StorageException, LeaseException {
    return look(place.path())
        .filter(found -> found.place().equals(place))
        .orElseThrow(
            () ->
                LeaseFailure.unavailable(
                    ("the cluster's lockspace is not in %s. Mount the right storage; if it is gone"
                            + " for good: leasehold places remove --gone %s")
                        .formatted(place.path(), ShellWord.of(place.path()))));
  }

  /**
   * Waits until every host has left or is dead; or gives those that go on renewing.
   *
   * @param unlessIn hosts that have joined this one are not waited for
   * @param rounds of a renewal and a look at the list that a host is given
   * @param since when each record was first seen as it is: a dead host is waited for once
   */
  private List<LeaderRecord> staying(
      Place place, Optional<Place> unlessIn, int rounds, Map<LeaderRecord, Long> since)
      throws LeaseFailure, StorageException, LeaseException {
    Timing timing = new Timing(config.ioTimeout(), config.watchdogFireTimeout());
    long begun = clock.bootNanos();
    // A host sees it at its next renewal, and acts at its next look.
    long patience = timing.renewal().plus(Places.FOLLOWS).multipliedBy(rounds).toNanos();
    while (true) {
      long before = clock.bootNanos();
      List<LeaderRecord> members = new ArrayList<>(required(place).members());
      if (unlessIn.isPresent()) {
        for (LeaderRecord there : required(unlessIn.get()).members()) {
          members.removeIf(record -> record.resourceName().equals(there.resourceName()));
        }
      }
      members.forEach(record -> since.putIfAbsent(record, clock.bootNanos()));
      List<LeaderRecord> living =
          members.stream()
              .filter(
                  record ->
                      before - since.getOrDefault(record, before)
                          <= timing.hostDead(record.ioTimeout()).toNanos())
              .toList();
      List<LeaderRecord> renewing =
          living.stream()
              .filter(record -> since.getOrDefault(record, before) - begun > patience)
              .toList();
      if (living.isEmpty() || !renewing.isEmpty()) {
        return renewing;
      }
      sleep.accept(LOOK);
    }
  }

  // ---- the storage ----

  private void identify(Look found, UUID id) throws StorageException, LeaseException {
    LockspaceIdentity identity =
        new LockspaceIdentity(id, found.identity().map(LockspaceIdentity::madeAt).orElse(0L));
    Geometry geometry = found.geometry();
    try (BlockStore store = storage.open(found.place().lockspacePath(), TIMEOUT)) {
      new LeaseArea(store, 0, geometry)
          .writeSector(
              geometry.identityOffset(),
              sector -> identity.encode(sector, 0, geometry.sectorSize()),
              TIMEOUT,
              TIMEOUT,
              () -> {});
    }
  }

  /** Empty if there is no lockspace. */
  private Optional<Look> look(String path) throws StorageException, LeaseException {
    try (BlockStore store = storage.openReadOnly(Place.first(path).lockspacePath(), TIMEOUT)) {
      return Optional.of(Look.at(path, store, TIMEOUT));
    } catch (StorageException e) {
      if (e.toLeaseException().code() == ErrorCode.ENOENT) {
        return Optional.empty();
      }
      throw e;
    }
  }

  private List<String> leases(String path) throws StorageException {
    return storage.list(path, TIMEOUT).stream().filter(LeaseName::is).toList();
  }

  private void unlink(String path) throws StorageException {
    try (BlockStore store = storage.openReadOnly(path, TIMEOUT)) {
      boolean _ = storage.unlink(path, store, TIMEOUT);
    }
  }
}
