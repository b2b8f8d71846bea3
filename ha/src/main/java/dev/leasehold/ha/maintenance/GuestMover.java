// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.ha.host.DefinitionFiles;
import dev.leasehold.ha.host.Destination;
import dev.leasehold.ha.host.DiskSuccession;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.host.OldDefinitions;
import dev.leasehold.ha.host.OpenImages;
import dev.leasehold.ha.host.ParkingRequests;
import dev.leasehold.ha.host.RemoteCheck;
import dev.leasehold.ha.maintenance.Drain.HostedGuest;
import dev.leasehold.ha.maintenance.Drain.LastCheck;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.Offer;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.record.Policy.Activation;
import dev.leasehold.ha.record.Policy.HandOver;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Pause;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.Virsh;
import dev.leasehold.libvirt.domain.Checkpoint;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.SnapshotList;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Moves one running guest to another host. The guest is defined there if it is defined here, and
 * takes its autostart setting along. It is then undefined here. Each method returns why the guest
 * has not moved, and is empty if it has. An instance is used for one move.
 */
public final class GuestMover {
  private static final Duration POLL = Duration.ofMillis(500);

  /** How long libvirt on both hosts has to begin a migration. */
  private static final Duration BEGIN = Duration.ofMinutes(1);

  /** How long the destination of a migration has to prepare for the guest. */
  private static final Duration ACTIVATION = Duration.ofMinutes(1);

  /** How long a guest has to shut down. libvirt-guests allows as much. */
  private static final Duration SHUTDOWN = Duration.ofMinutes(5);

  /** How long libvirt has to start a guest. */
  private static final Duration START = Duration.ofMinutes(10);

  /** How long the other hosts have to start a guest that was handed over to them. */
  private static final Duration HAND_OVER = Duration.ofMinutes(3);

  /** How long a cold move waits for the new host before it tries again to start the guest here. */
  private static final Duration NEXT_TAKE_BACK = Duration.ofMinutes(1);

  /**
   * For this long after a cold move has begun, the daemons take a shutdown of the guest as part of
   * that move. It is longer than {@link #SHUTDOWN} and {@link #HAND_OVER} together.
   */
  private static final Duration HAND_OVER_COUNTS = Duration.ofMinutes(10);

  /**
   * If the new host's libvirt cannot be asked, a start there counts as successful once the guest's
   * record has named that run for this long.
   */
  private static final Duration SETTLED = Duration.ofSeconds(10);

  /** How long the new host has to record that it has the guest's definition. */
  private static final Duration RECORDED = Duration.ofSeconds(30);

  /** How long the daemon has to release the leases of a guest. */
  private static final Duration RELEASE = Duration.ofSeconds(30);

  /**
   * Where virsh finds the definitions of migrating guests. This directory is not on the system
   * disk, whose failure may be the reason for a drain.
   */
  private static final Path MIGRATING = LastStart.directory().resolveSibling("migrating");

  /**
   * What a move needs of this host.
   *
   * @param libvirtAt connects to the libvirt at a URI
   * @param pace finds out how slow the storage is now
   * @param state this host's state directory
   * @param progress shows what the move is doing or waiting for
   * @param warning shows a fault that does not end the move
   */
  public record Ports(
      Clock clock,
      Pause pause,
      Function<String, Libvirt> libvirtAt,
      Supplier<StoragePace> pace,
      Path state,
      Images images,
      Consumer<String> progress,
      Consumer<String> warning) {}

  /** Finds the files that a guest of this host has open. */
  @FunctionalInterface
  public interface Images {
    /** Examines the named guest, given the symbolic links in its record. */
    OpenImages of(String guest, List<PathLinks> recorded) throws IOException;
  }

  private final Ports ports;
  private final LeaseholdConfig config;
  private final Optional<GuestStore> store;
  private final String machine;
  private final String name;
  private final UUID uuid;
  private final Convergence convergence;
  private final Libvirt here;
  private final boolean isPersistent;

  /**
   * The definition with which the guest leaves. If an administrator edits it meanwhile, it stays.
   */
  private final Optional<Definition.Local> defined;

  private boolean keepsStandby;

  /** The guest's record with its list of snapshots, once that list is parked for this move. */
  private Optional<RecordWithArchive> parked = Optional.empty();

  /**
   * Prepares the move of a guest that runs here.
   *
   * @param machine the id of this host
   * @param store empty in a cluster without HA
   */
  public GuestMover(
      HostedGuest guest,
      String machine,
      LeaseholdConfig config,
      Optional<GuestStore> store,
      Ports ports) {
    this.ports = ports;
    this.machine = machine;
    this.config = config;
    this.store = store;
    this.name = guest.name();
    this.uuid = guest.uuid();
    this.convergence = new Convergence(guest.memory());
    this.here = ports.libvirtAt().apply(config.libvirtUri());
    this.defined = DefinitionFiles.read(uuid, name);
    this.isPersistent = defined.isPresent();
  }

  /** Migrates the guest while it runs. */
  public Optional<MigrationFailure> migrate(String host, BooleanSupplier isCancelled)
      throws IOException {
    Optional<MigrationFailure> failure;
    try {
      failure = transfer(host, isCancelled);
    } finally {
      ParkingRequests.OF_HOST.withdraw(uuid);
    }
    if (parked.isPresent()) {
      String uri = failure.isEmpty() ? config.maintenance().uriOf(host) : config.libvirtUri();
      awaitSnapshots(ports.libvirtAt().apply(uri), parked.get()).ifPresent(ports.warning());
    }
    return failure;
  }

  private Optional<MigrationFailure> transfer(String host, BooleanSupplier isCancelled)
      throws IOException {
    String uri = config.maintenance().uriOf(host);
    Libvirt there = ports.libvirtAt().apply(uri);
    try {
      there.ping(); // A migration would wait without end for a libvirt that hangs.
      keepsStandby = needsStandby(there);
      Optional<String> inactive = announce(host, there, isCancelled);
      if (inactive.isPresent()) {
        return inactive.map(MigrationFailure::lasting);
      }
      new Destination(there).refreshPools(here.migratableXml(uuid));
      Optional<String> unparked = parkSnapshots(host, isCancelled);
      if (unparked.isPresent()) {
        return unparked.map(MigrationFailure::temporary);
      }
      Optional<String> persistent = isPersistent ? Optional.of(definition()) : Optional.empty();
      OpenImages images = openImages();
      // libvirt's own definition for the destination lacks the backing files.
      String running = images.withChains(here.migratableXml(uuid));
      Optional<String> refusal = images.refusal(running);
      if (refusal.isPresent()) {
        return refusal.map(MigrationFailure::temporary);
      }
      try (OpenDirectory directory = OpenDirectory.createWithParents(MIGRATING)) {
        Path file = MIGRATING.resolve(uuid.toString());
        AtomicFile.replace(
            directory,
            uuid.toString(),
            out -> out.write(running.getBytes(StandardCharsets.UTF_8)),
            0600);
        try {
          List<String> options = config.maintenance().optionsFor(host);
          watch(here.migrate(uuid, uri, file, persistent, options), host, images, isCancelled);
        } finally {
          boolean _ = directory.remove(uuid.toString());
        }
      }
    } catch (LibvirtException e) {
      // The call also fails if its connection is lost after the switch-over.
      if (process().isPresent() || !runsOn(there)) {
        return Optional.of(causeOf(e));
      }
    }
    moveDefinition(host);
    return Optional.empty();
  }

  private OpenImages openImages() throws IOException {
    return ports.images().of(name, record().map(it -> it.guest().paths()).orElse(List.of()));
  }

  /**
   * Has the daemon of another host activate the guest's logical volumes and put its namesake aside,
   * and returns why it has failed. If that daemon does not answer, the migration is tried all the
   * same, and libvirt refuses it if a volume is missing or the name is taken.
   */
  private Optional<String> announce(String host, Libvirt there, BooleanSupplier isCancelled)
      throws IOException {
    Optional<GuestRecord> record = record();
    boolean isNeeded =
        record.isPresent()
            && (record.get().guest().identities().stream().anyMatch(DiskIdentity::isLogicalVolume)
                || there.hasOtherCalled(name, uuid));
    Optional<Offer> target = isNeeded ? offerOf(host) : Optional.empty();
    if (record.isEmpty() || target.isEmpty()) {
      return Optional.empty();
    }
    String source = record.get().run().machine();
    Activation request = new Activation(UUID.randomUUID(), uuid, target.get().machine());
    store.orElseThrow().change(source, it -> it.withActivation(Optional.of(request)));
    try {
      boolean _ =
          await(
              host + " to prepare for " + name,
              deadline(ACTIVATION),
              () -> isCancelled.getAsBoolean() || answerOf(host, request).isPresent());
      return isCancelled.getAsBoolean()
          ? Optional.of("it was called off")
          : answerOf(host, request).filter(failure -> !failure.isEmpty());
    } finally {
      store.orElseThrow().change(source, it -> it.withActivation(Optional.empty()));
    }
  }

  /**
   * Has the daemon {@linkplain GuestArchive#PARKED park} the list of the guest's snapshots, and
   * then removes that list from libvirt. Returns why the guest must not migrate.
   */
  private Optional<String> parkSnapshots(String host, BooleanSupplier isCancelled)
      throws IOException {
    if (record().isEmpty() || (parkedFor(_ -> true).isEmpty() && !hasSnapshotFiles())) {
      return Optional.empty();
    }
    if (offerOf(host).isEmpty()) {
      return Optional.of("host " + host + " cannot take the list of its snapshots");
    }
    String request = ParkingRequests.OF_HOST.make(uuid, (int) ProcessHandle.current().pid());
    boolean _ =
        await(
            "the daemon to record the snapshots of " + name,
            deadline(RECORDED),
            () -> {
              parked = parkedFor(request::equals);
              return parked.isPresent() || isCancelled.getAsBoolean();
            });
    if (parked.isEmpty()) {
      return Optional.of("the daemon has not recorded its snapshots; see \"leasehold status\"");
    }
    SnapshotList recorded = parked.get().archive().snapshots();
    List<String> listed = here.snapshotNames(uuid);
    SnapshotList local =
        SnapshotList.read(SnapshotList.directoryOf(name), GuestArchive.MAX_XML_BYTES);
    if (!recorded.names().containsAll(listed)
        || !local.snapshots().stream().allMatch(recorded::has)) {
      return Optional.of("its snapshots have just changed; try again");
    }
    // Children go first, because libvirt cannot give them another parent on a read-only disk.
    for (String snapshot : listed.reversed()) {
      here.forgetSnapshot(uuid, snapshot);
    }
    return Optional.empty();
  }

  private boolean hasCheckpoints() {
    return !LibvirtFiles.names(Checkpoint.directoryOf(name)).isEmpty();
  }

  private boolean hasSnapshotFiles() {
    return !LibvirtFiles.names(SnapshotList.directoryOf(name)).isEmpty();
  }

  /**
   * Returns the guest's record, if its list of snapshots is parked.
   *
   * @param request tests the id of the parking request that the record answers
   */
  private Optional<RecordWithArchive> parkedFor(Predicate<String> request) throws IOException {
    Optional<RecordWithArchive> kept = store.orElseThrow().kept(uuid);
    return kept.isPresent() && kept.get().archive().parking().filter(request).isPresent()
        ? kept
        : Optional.empty();
  }

  /**
   * Waits until the guest's host has given the parked list to its libvirt, and returns a warning if
   * it has not. If the record was lost meanwhile, this command has the last copy of the list, and
   * gives that copy to libvirt itself.
   */
  private Optional<String> awaitSnapshots(Libvirt libvirt, RecordWithArchive kept) {
    String fault;
    try {
      if (await(
              "the snapshots of " + name, deadline(RECORDED), () -> parkedFor(_ -> true).isEmpty())
          && libvirt.snapshotNames(uuid).isEmpty()) {
        return new Destination(libvirt).listSnapshots(kept);
      }
      List<String> listed = libvirt.snapshotNames(uuid);
      List<String> missing =
          kept.archive().snapshots().names().stream().filter(it -> !listed.contains(it)).toList();
      if (missing.isEmpty()) {
        return Optional.empty();
      }
      fault = "libvirt lacks " + String.join(", ", missing).replaceAll("\\p{Cc}", "?");
    } catch (IOException e) {
      fault = Reason.of(e);
    }
    return Optional.of(
        "the snapshots of guest %s are not all listed yet: %s\nThe daemon of its host restores them. If libvirt refuses one, the log there names a copy of the list."
            .formatted(name, fault));
  }

  private Optional<String> answerOf(String host, Activation request) throws IOException {
    return offerOf(host).flatMap(it -> it.verdicts().activation(request));
  }

  private Optional<Offer> offerOf(String host) throws IOException {
    return store.orElseThrow().offerOf(host);
  }

  private MigrationFailure causeOf(LibvirtException error) {
    // A connection that loses its packets looks like a migration that does not converge.
    return convergence.isGivenUp()
        ? MigrationFailure.temporary(convergence.failure())
        : MigrationFailure.of(error);
  }

  private void watch(
      Libvirt.Migration migration, String host, OpenImages images, BooleanSupplier isCancelled)
      throws LibvirtException {
    BooleanSupplier isLate = deadline(BEGIN);
    boolean hasBegun = false;
    do {
      String progress = convergence.note(migration.percent(), ports.clock().bootNanos());
      ports.progress().accept("migrating %s to %s: %s".formatted(name, host, progress));
      Optional<DomainStatus> status = process().map(GuestFiles::status);
      boolean migrates = status.filter(DomainStatus::migrates).isPresent();
      // A snapshot may have come before libvirt began. The destination would get the old images.
      if (!hasBegun && status.filter(it -> !images.hasSameDisks(it)).isPresent()) {
        migration.cutOff();
        var _ = migrates ? failureOf(() -> here.abortJob(uuid)) : Optional.empty();
        throw LibvirtException.refused("its disks or snapshots have just changed; try again");
      }
      hasBegun |= migrates || status.isEmpty();
      if (!hasBegun && isLate.getAsBoolean()) {
        migration.cutOff();
        throw LibvirtException.unanswered(
            "libvirt has not begun the migration within %d s".formatted(BEGIN.toSeconds()));
      }
      if (isCancelled.getAsBoolean() || (migrates && convergence.isGivenUp())) {
        if (migrates) {
          // libvirt refuses this once the guest switches over, and the migration then completes.
          var _ = failureOf(() -> here.abortJob(uuid));
        } else {
          migration.cutOff();
        }
      }
    } while (!migration.isDone());
  }

  /** A call of libvirt that has no result. */
  @FunctionalInterface
  private interface Call {
    void make() throws LibvirtException;
  }

  private static Optional<String> failureOf(Call call) {
    try {
      call.make();
      return Optional.empty();
    } catch (LibvirtException e) {
      return Optional.of(e.message());
    }
  }

  /** Says why another host might not start the guest from its definition. Changes nothing. */
  public Optional<String> obstacleOn(String host) {
    try {
      return new RemoteCheck(Virsh.at(config.maintenance().uriOf(host)), ports.clock()::bootNanos)
          .obstacle(definition());
    } catch (IOException e) {
      return Optional.of("its definition cannot be read: " + Reason.of(e));
    }
  }

  /** Shuts down a guest that has no record, and starts it from its definition on another host. */
  public Optional<String> restartOn(String host, LastCheck check) throws IOException {
    Libvirt there = ports.libvirtAt().apply(config.maintenance().uriOf(host));
    String xml = definition();
    Boot boot = nextBoot();
    keepsStandby = needsStandby(there);
    // The guest is not shut down unless the other host answers, and accepts the definition.
    Optional<String> failure =
        failureOf(isPersistent ? () -> there.define(xml) : there::ping)
            .or(() -> failureOf(() -> new Destination(there).refreshPools(xml)));
    if (failure.isEmpty()) {
      failure = shutDown(check, boot);
    }
    if (failure.isPresent()) {
      return failure;
    }
    ports.progress().accept("starting " + name + " on " + host);
    failure = start(there, boot);
    if (failure.isPresent() && !runsOn(there)) {
      return Optional.of(failure.get() + "; " + outcomeOfTakeBack(start(here, boot)));
    }
    moveDefinition(host);
    return Optional.empty();
  }

  /**
   * Shuts down a guest that has a record, for another host to start it from that record. The
   * hand-over is in the guest's policy before the shutdown begins, so the daemons complete the move
   * if this command or this host dies.
   */
  public Optional<String> handOver(GuestRecord record, String host, LastCheck check)
      throws IOException {
    Boot boot = nextBoot();
    // The daemon may remove the checkpoints here as soon as another host runs the guest.
    List<String> checkpoints = hasCheckpoints() ? here.checkpoints(uuid) : List.of();
    GuestRecord.Run run = record.run();
    Instant until = ports.clock().wallTime().plus(HAND_OVER_COUNTS);
    HandOver move = new HandOver(run.machine(), run.pid(), run.noted(), host, until);
    store.orElseThrow().change(uuid.toString(), it -> it.withHandOver(Optional.of(move)));
    Optional<String> failure;
    try {
      failure = shutDown(check, boot);
      if (failure.isPresent()) {
        return failure;
      }
      failure = awaitStart(record, HAND_OVER);
    } finally {
      endHandOver();
    }
    if (failure.isPresent()) {
      Optional<String> outcome = takeBackUnlessMoved(record, boot);
      if (outcome.isPresent()) {
        return Optional.of(failure.get() + "; " + outcome.get());
      }
    }
    // The new host has taken the definition, its autostart and the snapshots from the record.
    String next = checkpoints.isEmpty() ? host : record().map(it -> it.run().host()).orElse(host);
    new Destination(ports.libvirtAt().apply(config.maintenance().uriOf(next)))
        .listCheckpoints(uuid, checkpoints)
        .ifPresent(it -> ports.warning().accept("guest " + name + " has moved, but " + it));
    removeDefinition(Optional.empty());
    return Optional.empty();
  }

  /**
   * Starts the guest here again after a hand-over, and returns a clause that says whether that has
   * worked. The result is empty if another host runs the guest after all.
   *
   * <p>A slow or hanging start on another host keeps the leases for longer than the hand-over. The
   * start here is repeated meanwhile, because that host may die without changing the record.
   */
  private Optional<String> takeBackUnlessMoved(GuestRecord left, Boot boot) {
    long end = ports.clock().bootNanos() + START.toNanos();
    while (!isRecorded(GuestRecord::isForgotten)) {
      Optional<String> failure = start(here, boot);
      if (failure.isEmpty() || process().isPresent()) {
        return Optional.of(outcomeOfTakeBack(failure));
      }
      boolean waits = isRecorded(this::isBeingStarted) && ports.clock().bootNanos() < end;
      if (awaitStart(left, waits ? NEXT_TAKE_BACK : Duration.ZERO).isEmpty()) {
        return Optional.empty();
      }
      if (!waits) {
        return Optional.of(outcomeOfTakeBack(failure));
      }
    }
    return Optional.of("it was forgotten meanwhile, and stays off");
  }

  private void endHandOver() {
    try {
      store.orElseThrow().change(uuid.toString(), it -> it.withHandOver(Optional.empty()));
    } catch (IOException e) {
      ports
          .warning()
          .accept(
              "the end of the cold move of guest %s cannot be recorded: %s\nIf the guest shuts down here within %d minutes, another host starts it."
                  .formatted(name, Reason.of(e), HAND_OVER_COUNTS.toMinutes()));
    }
  }

  /**
   * Waits until another host runs the guest or has failed to start it. Returns why no other host
   * runs the guest; empty if one does.
   */
  private Optional<String> awaitStart(GuestRecord left, Duration limit) {
    try {
      if (await(
              "another host to start " + name,
              deadline(limit),
              () -> hasFailed(left) || hasLeft(left))
          && !hasFailed(left)) {
        return Optional.empty();
      }
      return Optional.of("no other host has started it; the log of the daemon there says why");
    } catch (IOException e) {
      return Optional.of("its record cannot be read: " + Reason.of(e));
    }
  }

  /**
   * Whether another host has begun a start. Just before the guest's CPUs run, that host replaces
   * the record that names it as the starter by a record of the new run.
   */
  private boolean isBeingStarted(GuestRecord record) {
    return record.starter().isPresent() || !record.run().machine().equals(machine);
  }

  private boolean isRecorded(Predicate<GuestRecord> condition) {
    try {
      return record().filter(condition).isPresent();
    } catch (IOException e) {
      return false; // The caller reports that the move has failed, and why.
    }
  }

  private boolean hasFailed(GuestRecord left) throws IOException {
    return record()
        .filter(
            it -> it.isForgotten() || (it.isSameRun(left) && it.tried() && it.starter().isEmpty()))
        .isPresent();
  }

  /**
   * Whether another host runs the guest. That host writes the new record before the start is
   * complete, and puts the old one back if the start fails. So its libvirt must confirm that the
   * guest runs, or else the new record must last for {@link #SETTLED}.
   */
  private boolean hasLeft(GuestRecord left) throws IOException {
    Optional<GuestRecord> next =
        record().filter(it -> !it.run().machine().equals(left.run().machine()));
    if (next.isEmpty()) {
      return false;
    }
    Libvirt there = ports.libvirtAt().apply(config.maintenance().uriOf(next.get().run().host()));
    try {
      return next.get().run().end() == End.ON_PURPOSE || there.state(uuid) == DomainState.RUNNING;
    } catch (LibvirtException e) {
      return !await(
          "the start of " + name,
          deadline(SETTLED),
          () -> record().filter(next.get()::isSameRun).isEmpty());
    }
  }

  private Optional<GuestRecord> record() throws IOException {
    return store.isPresent() ? store.get().record(uuid) : Optional.empty();
  }

  /** How the guest boots after its shutdown: by this definition, and only with these images. */
  private record Boot(String xml, OpenImages images) {
    Optional<String> refusal() {
      try {
        return images.refusal(xml);
      } catch (IOException e) {
        return Optional.of("its images cannot be checked: " + Reason.of(e));
      }
    }
  }

  /**
   * Plans the guest's next boot. If its persistent definition has a new disk, whose backing files
   * are not known, the guest boots as it runs now.
   */
  private Boot nextBoot() throws IOException {
    OpenImages images = openImages();
    String xml = images.withChains(definition());
    return new Boot(
        OpenImages.namesAllImages(xml) ? xml : images.withChains(here.migratableXml(uuid)), images);
  }

  private Optional<String> shutDown(LastCheck check, Boot boot) throws IOException {
    Optional<String> objection = check.objection().or(boot::refusal);
    if (objection.isPresent()) {
      return Optional.of("it was not shut down, because " + objection.get());
    }
    try {
      here.shutdown(uuid);
    } catch (LibvirtException e) {
      if (e.isRefusal()) { // A libvirt that has not answered may still shut the guest down.
        return Optional.of(e.message());
      }
    }
    long end = ports.clock().bootNanos() + SHUTDOWN.toNanos();
    BooleanSupplier isLate = () -> ports.clock().bootNanos() > end;
    if (!await("the shutdown of " + name, isLate, () -> process().isEmpty())) {
      return Optional.of(
          "it has not shut down within %d minutes; if it does so later, it stays off"
              .formatted(SHUTDOWN.toMinutes()));
    }
    return Optional.empty();
  }

  /**
   * Starts the guest. Any saved memory is older than the run that has just ended, and is not used.
   * The start is repeated while it is refused because this host is still releasing the leases.
   */
  private Optional<String> start(Libvirt libvirt, Boot boot) {
    BooleanSupplier isReleaseLate = deadline(RELEASE);
    BooleanSupplier isGivenUp = deadline(START);
    while (true) {
      Optional<String> failure =
          boot.refusal().or(() -> failureOf(() -> libvirt.create(boot.xml(), isGivenUp)));
      if (failure.filter(message -> message.contains(" is in use by ")).isEmpty()
          || isReleaseLate.getAsBoolean()) {
        return failure;
      }
      ports.pause().sleep(POLL);
    }
  }

  /** Returns a clause that says whether the guest could be started here again. */
  private static String outcomeOfTakeBack(Optional<String> failure) {
    return failure
        .map(cause -> "it cannot be started here either, and may be DOWN: " + cause)
        .orElse("it was restarted here");
  }

  /**
   * Whether the definition here is older than the running guest. That happens when a guest has
   * migrated here without its definition, and this host still has a definition from an earlier
   * stay.
   */
  private boolean hasOlderDefinition() throws IOException {
    List<String> below = process().map(GuestFiles::below).orElse(List.of());
    if (!Collections.disjoint(GuestFiles.definedDisks(name), below)) {
      return true;
    }
    return record()
        .flatMap(
            it ->
                GuestFiles.definitionOf(name)
                    .flatMap(defined -> new DiskSuccession(it).refusal(name, defined))
                    .or(() -> DefinitionFiles.read(uuid, name).flatMap(it::olderHardware)))
        .isPresent();
  }

  /**
   * The newest definition of the guest: its persistent definition, unless the running guest is
   * newer.
   */
  private String definition() throws IOException {
    return isPersistent && !hasOlderDefinition()
        ? DomainXml.withoutImpliedParts(here.persistentXml(uuid))
        : here.migratableXml(uuid);
  }

  /**
   * Whether the guest is defined on both hosts, and has no record from which it could be defined
   * again.
   */
  private boolean needsStandby(Libvirt there) throws IOException {
    return record().isEmpty() && failureOf(() -> there.persistentXml(uuid)).isEmpty();
  }

  /** Gives the new host what libvirt keeps beside a definition, and removes the definition here. */
  private void moveDefinition(String host) {
    if (defined.isEmpty()) {
      return;
    }
    Virsh there = Virsh.at(config.maintenance().uriOf(host));
    // libvirt refuses to set autostart for a transient guest. So if this call succeeds, the new
    // host has a persistent definition of the guest.
    Optional<String> obstacle =
        failureOf(() -> there.setAutostart(uuid, defined.get().hasAutostart()))
            .map(it -> "its autostart setting has not moved: " + it);
    if (obstacle.isEmpty() && hasCheckpoints()) {
      obstacle = new Destination(there).copyCheckpoints(uuid, here);
    }
    if (parked.isEmpty() && hasSnapshotFiles()) {
      obstacle = Optional.of("only this host has the list of its snapshots");
    } else if (keepsStandby && obstacle.isEmpty()) {
      obstacle = Optional.of("it was defined on both hosts, and has no record");
    }
    removeDefinition(obstacle);
  }

  private void removeDefinition(Optional<String> obstacle) {
    Optional<String> cause = defined.flatMap(left -> obstacle.or(() -> undefine(left)));
    if (cause.isPresent()) {
      boolean hasAutostart =
          failureOf(() -> here.setAutostart(uuid, false)).isPresent()
              && GuestFiles.hasAutostart(name);
      ports
          .warning()
          .accept(
              "guest %s has moved, but stays defined here%s, because %s\nNever delete it here with its storage. To remove only the definition: virsh undefine --keep-nvram --keep-tpm %s"
                  .formatted(
                      name,
                      hasAutostart ? " with autostart" : "",
                      cause.get(),
                      ShellWord.of(name)));
    }
  }

  private Optional<String> undefine(Definition.Local left) {
    try {
      // The daemon takes a guest for deleted if the host in its record does not define it. So the
      // definition here must stay until the guest's record names the new host.
      if (!await(
          "the new record of " + name,
          deadline(RECORDED),
          () ->
              record()
                  .filter(GuestRecord::isListed)
                  .map(it -> it.isDefinedElsewhere(machine))
                  .orElse(true))) {
        return Optional.of("its new host has not recorded it");
      }
      new OldDefinitions(here, ports.state()).undefine(uuid, left, ports.clock().wallTime());
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(Reason.of(e));
    }
  }

  private Optional<GuestFiles> process() {
    return GuestFiles.of(name).filter(guest -> guest.uuid().equals(uuid));
  }

  private boolean runsOn(Libvirt libvirt) {
    try {
      return libvirt.state(uuid).hasProcess();
    } catch (LibvirtException e) {
      return false;
    }
  }

  @FunctionalInterface
  private interface Condition {
    boolean holds() throws IOException;
  }

  /**
   * Begins a wait for work that needs the storage. The result tells whether the limit has passed,
   * and also the allowance for slow storage.
   */
  private BooleanSupplier deadline(Duration limit) {
    long end = ports.clock().bootNanos() + limit.toNanos();
    return () -> {
      long overdue = ports.clock().bootNanos() - end;
      return overdue > 0 && overdue > ports.pace().get().allowance().toNanos();
    };
  }

  /**
   * Returns whether a condition has come true in time. A read that fails is repeated until then.
   */
  private boolean await(String what, BooleanSupplier isLate, Condition condition)
      throws IOException {
    while (true) {
      try {
        boolean holds = condition.holds();
        if (holds || isLate.getAsBoolean()) {
          return holds;
        }
      } catch (IOException e) {
        if (isLate.getAsBoolean()) {
          throw e;
        }
      }
      ports.progress().accept("waiting for " + what);
      ports.pause().sleep(POLL);
    }
  }
}
