// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.lease.Clock;
import dev.leasehold.lease.DeltaRecords;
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
import dev.leasehold.storage.Block;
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
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Adds a further place to a cluster, or removes one. The daemons follow by themselves. Each step
 * may be broken off, and done again.
 *
 * @param state where this host remembers places
 * @param sleep waits
 */
public record PlaceChange(
    LeaseholdConfig config, Storage storage, Path state, Clock clock, Consumer<Duration> sleep) {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final Duration LOOK = Duration.ofSeconds(1);

  /**
   * A lockspace as it was at one moment.
   *
   * @param members the records of hosts that had not left it
   */
  private record Look(
      Place place,
      Geometry geometry,
      Optional<LockspaceIdentity> identity,
      List<LeaderRecord> members) {
    boolean isOpen() {
      return identity.map(it -> Place.further(place.path(), it.id())).equals(Optional.of(place));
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
    if (!PlaceList.isPath(path)) {
      throw LeaseFailure.unavailable("a place has an absolute path without control characters");
    }
    try {
      Look first = first();
      UUID cluster = first.identity().orElseThrow().id();
      PlaceList list = PlaceList.read(config.diskLeaseDir());
      boolean isDevice = !Files.isDirectory(Path.of(path));
      boolean isBare =
          isDevice
              && Files.exists(Path.of(path))
              && new LeaseDevices(storage, path).layout().isEmpty();
      Optional<Look> found = isBare ? Optional.empty() : look(path);
      requireNoOther(path, found, list);
      if (isBare) {
        format(path, cluster, list);
      } else if (found.isEmpty()) {
        new NewLockspace(storage, path)
            .makeFurther(
                config.ioTimeout(),
                image -> NewFile.of(image, config.fileMode(), config.uid(), config.gid()));
      }
      if (found.filter(it -> !it.isOpen() && list.used().contains(it.place())).isPresent()) {
        reopen(found.get());
      }
      Place place = usable(path, list);
      for (String lease : leases(path)) {
        requireSignpost(lease, place, first.geometry());
      }
      PlaceList.Entry entry = new PlaceList.Entry(place, cluster, false);
      PlaceList.write(config.diskLeaseDir(), entry);
      return !list.entries().contains(entry);
    } catch (IOException | StorageException | LeaseException e) {
      throw LeaseFailure.unavailable(path + " was not added: " + Reason.of(e));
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

  /** Its removal was broken off before any signpost was removed. */
  private void reopen(Look found)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    Path turn = PlaceList.takeTurn(config.diskLeaseDir());
    try {
      if (PlaceList.read(config.diskLeaseDir()).used().contains(found.place())) {
        long made = found.identity().map(LockspaceIdentity::madeAt).orElse(0L);
        identify(found, new LockspaceIdentity(found.place().identity(), made));
      }
    } finally {
      Files.deleteIfExists(turn);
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
  private void requireNoOther(String path, Optional<Look> found, PlaceList list)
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

  private Place usable(String path, PlaceList list)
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
            "%s has the files of the place %s%s, or a copy of them; take an empty directory"
                .formatted(path, entry.place().path(), entry.removed() ? " that was removed" : ""));
      }
    }
    if (!found.isOpen()) {
      throw LeaseFailure.unavailable(
          "%s is being removed; finish that first: leasehold places remove %s"
              .formatted(path, ShellWord.of(path)));
    }
    return place;
  }

  private void requireSignpost(String lease, Place place, Geometry geometry) throws LeaseFailure {
    if (Signpost.read(storage, config.first(), lease, TIMEOUT) instanceof Signpost.Missing) {
      Signpost.make(storage, config, geometry, lease, place);
    }
    if (!leadsTo(lease, place)) {
      throw LeaseFailure.unavailable(
          ("one disk has two leases, %s and %s. End the guest that has the first, on whatever host;"
                  + " then: leasehold cleanup --older-than 0, and add the place again")
              .formatted(config.leasePath(lease), place.leasePath(lease)));
    }
  }

  private boolean leadsTo(String lease, Place place) throws LeaseFailure {
    return Signpost.read(storage, config.first(), lease, TIMEOUT)
        .equals(new Signpost.To(place.lockspace()));
  }

  // ---- removing ----

  /**
   * Takes a place out of the cluster, when no guest has a lease there. Its disks get theirs
   * elsewhere at their next start.
   *
   * @param gone whether somebody has made sure that its storage is gone for good, and that no guest
   *     runs with a lease there
   */
  public void remove(String path, boolean gone) throws LeaseFailure {
    try {
      UUID cluster = first().identity().orElseThrow().id();
      // Two at once could remove a lease that has just taken the name of a signpost.
      Path turn = PlaceList.takeTurn(config.diskLeaseDir());
      try {
        remove(path, gone, cluster);
      } finally {
        Files.deleteIfExists(turn);
      }
    } catch (IOException | StorageException | LeaseException e) {
      throw LeaseFailure.unavailable(
          "the removal of %s is not finished: %s; put that right and do it again, or say --gone if that storage is gone for good"
              .formatted(path, Reason.of(e)));
    }
  }

  private void remove(String path, boolean gone, UUID cluster)
      throws LeaseFailure, IOException, StorageException, LeaseException {
    PlaceList list = PlaceList.read(config.diskLeaseDir());
    Optional<Place> used = known(list).stream().filter(it -> it.path().equals(path)).findFirst();
    List<Place> all =
        Stream.concat(list.entries().stream().map(PlaceList.Entry::place), used.stream())
            .filter(place -> place.path().equals(path))
            .distinct()
            .toList();
    if (all.isEmpty()) {
      throw LeaseFailure.unavailable(
          path + " is no further place of this cluster; \"leasehold places\" lists them");
    }
    if (used.isPresent()) {
      if (gone) {
        requireGone(used.get());
        if (isThere(used.get())) {
          throw LeaseFailure.unavailable(
              path
                  + " is not gone: this host can read it. Nothing was changed; leave --gone out, or"
                  + " unmount it");
        }
      } else if (list.entries().contains(new PlaceList.Entry(used.get(), cluster, false))) {
        close(used.get());
      } else {
        throw LeaseFailure.unavailable(
            "%s is not in the cluster's list; add it first: leasehold places add %s"
                .formatted(path, ShellWord.of(path)));
      }
      PlaceList.write(config.diskLeaseDir(), new PlaceList.Entry(used.get(), cluster, true));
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
      identify(found.get(), new LockspaceIdentity(UUID.randomUUID(), 0));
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
  private void close(Place place) throws LeaseFailure, StorageException, LeaseException {
    Look found = required(place);
    long made = found.identity().map(LockspaceIdentity::madeAt).orElse(0L);
    // Hosts grant nothing more there, and leave when no guest has a lease.
    identify(found, new LockspaceIdentity(UUID.randomUUID(), made));
    List<LeaderRecord> staying = staying(place);
    if (!staying.isEmpty()) {
      identify(found, new LockspaceIdentity(place.identity(), made));
      throw LeaseFailure.unavailable(
          ("guests on %s have leases in %s, so it stays. Shut them down, or pause them until it is"
                  + " removed (virsh suspend); \"leasehold status\" names them")
              .formatted(
                  String.join(
                      ", ", HostNames.ofHosts(staying.stream().map(LeaderRecord::resourceName))),
                  place.path()));
    }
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

  /** Waits until every host has left or is dead; or gives those that go on renewing. */
  private List<LeaderRecord> staying(Place place)
      throws LeaseFailure, StorageException, LeaseException {
    Timing timing = new Timing(config.ioTimeout(), config.watchdogFireTimeout());
    long begun = clock.bootNanos();
    // A host sees it at its next renewal, and acts at its next look.
    long patience = timing.renewal().plus(Places.FOLLOWS).multipliedBy(2).toNanos();
    Map<LeaderRecord, Long> since = new HashMap<>();
    while (true) {
      long before = clock.bootNanos();
      List<LeaderRecord> members = required(place).members();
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

  private void identify(Look found, LockspaceIdentity identity)
      throws StorageException, LeaseException {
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
      Geometry geometry = DeltaRecords.probe(store, 0, 0, TIMEOUT);
      try (Block area = new LeaseArea(store, 0, geometry).read(0, geometry.alignSize(), TIMEOUT)) {
        return Optional.of(
            new Look(
                new Place(path, LeaderRecord.decode(area.bytes(), 0).spaceName().toString()),
                geometry,
                LockspaceIdentity.decode(area.bytes(), geometry.identityOffset()),
                DirectoryChange.members(area, geometry)));
      }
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
