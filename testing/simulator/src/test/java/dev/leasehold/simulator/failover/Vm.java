// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.rules.GuestReason;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.simulator.kernel.Invariant;
import dev.leasehold.simulator.kernel.Scheduler;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The truth about one guest, which no host sees, and the checks against it:
 *
 * <ul>
 *   <li>{@code runs-twice}: the guest never runs in two processes.
 *   <li>{@code was-stopped}: no failover starts a guest that was stopped on purpose, once that stop
 *       has reached the storage (docs/guide/what-happens-if.md, "What HA cannot know").
 *   <li>{@code too-often}: the limit of restarts after crashes holds.
 *   <li>{@code old-firmware}: the guest boots with the UEFI variables and the TPM state that it
 *       wrote last. If the host that has them may have died since, the last recorded state is
 *       enough.
 *   <li>{@code stays-down}: a guest that should run does so in the end, if a host has room for it
 *       and it has no {@link #excuse}. A backup, a migration, or a start by hand that fails before
 *       the guest has run, changes nothing in that. If the cause of its end was lost with a host,
 *       an alarm is enough.
 *   <li>{@code was-written}: no failover starts a guest whose disk a command has had for itself.
 *   <li>{@code lost-definition}: a daemon undefines a guest only on a host that a failover has left
 *       or tried, or while the guest is recorded as running with a definition on another host, and
 *       never where the guest runs. It also undefines a namesake that has never run, while the
 *       guest with those disks is being restarted.
 *   <li>{@code leftover}: a host that has recorded a guest, and has lost it in a failover, does not
 *       keep its unchanged definition. No host keeps one beside that of the running guest.
 *   <li>{@code wrong-home}: a record changes the guest's home exactly if a person has moved the
 *       guest off a host that is not drained.
 * </ul>
 */
final class Vm {
  /** What the administrator expects of a guest. */
  private enum Intent {
    RUNS,
    STOPPED,
    /** A start by hand has failed, or a stop has not reached the storage yet. */
    OPEN
  }

  /** The lease of one disk. */
  record Disk(StoreAddress store, String name) {
    ResourceLocation lease() {
      return store.lease(name);
    }
  }

  /** Who has asked for a run. */
  enum Start {
    BY_HAND,
    MIGRATION,
    RESTART
  }

  /** How a guest differs from the usual one. */
  enum Trait {
    LOCAL_DISK,
    UNLEASED_DISK,
    UNMIGRATABLE,
    /** The guest's display has the port 5900. */
    FIXED_PORT,
    /** The paths in the guest's definition no longer lead to the images that it has open. */
    REPLACED_IMAGE,
    CHECKPOINT,
    /** The guest changes its memory faster than a migration copies it. */
    BUSY,
    IGNORES_SHUTDOWN,
    /** The guest needs six minutes to shut down. */
    SLOW_SHUTDOWN,
    HANGING_DISK,
    UNMOUNTED_DISK,
    /** The header of the guest's image names a file of the host. */
    FORGED_HEADER,
    UNREADABLE_FIRMWARE,
    UNREADABLE_RECORD,
    UNWRITABLE_RECORD,
    SLOW_START
  }

  private final World world;
  private final WishCheck wishes;
  private final String name;
  private final UUID uuid;
  private final int number;
  private final List<FirmwareKind> firmwareKinds;
  private final List<Disk> disks = new ArrayList<>();
  private final Set<Trait> traits = EnumSet.noneOf(Trait.class);
  private final List<Long> restartedAt = new ArrayList<>();
  private long stoppedAt;
  private long endRecordedAt;
  private Optional<Long> reportedDownAt = Optional.empty();
  private long reportedDowntime;
  private Optional<Qemu> handedOver = Optional.empty();

  /** The last process for which a daemon has had a request to stop it. */
  private Optional<Qemu> wishedToStop = Optional.empty();

  private Intent intent = Intent.STOPPED;
  private Optional<Qemu> last = Optional.empty();

  /** The processes that have ended since the last run began, that run and failed starts alike. */
  private final List<Qemu> ended = new ArrayList<>();

  /** How many hosts hold, or have held and still use, the claim to restart this guest. */
  private int claims;

  /** How many starts and migrations by hand are under way. */
  private int commands;

  /** Counts what has made the trace of an earlier stop meaningless. */
  private int interventions;

  /** What the guest has last written into each file of its firmware state; 0 for nothing. */
  private final Map<FirmwareKind, Integer> newest = new EnumMap<>(FirmwareKind.class);

  /** The newest state that has reached the storage. */
  private final Map<FirmwareKind, Integer> recorded = new EnumMap<>(FirmwareKind.class);

  /**
   * The value of {@link #recorded} whenever a start has got the guest's leases since its last run.
   */
  private final List<Map<FirmwareKind, Integer>> recordedAtStarts = new ArrayList<>();

  /** When the guest last wrote its firmware state, or brought it to another host. */
  private long writtenAt;

  private int writes;

  /** Whether libvirt has removed the files with the newest state. */
  private boolean isNewestRemoved;

  /** The run whose firmware files a daemon has opened, unless that daemon was restarted since. */
  private Optional<Qemu> withOpenFirmware = Optional.empty();

  private boolean hasLostRecord;

  /**
   * Whether a command has asked for a disk, or a lease file was removed, since the last run began,
   * or that run continues one that had no record.
   */
  private boolean mayHaveLostEvidence;

  /** Whether a command has written to a disk, and nobody has tried to start the guest since. */
  private boolean wasWritten;

  /**
   * The hosts on which a restart has defined the guest, or whose run was lost or moved away, unless
   * the guest has run there since.
   */
  private final Set<FailoverHost> mayUndefine = new HashSet<>();

  /** The record from which the last restart has begun. */
  private Optional<GuestRecord> takenFrom = Optional.empty();

  /** The definition that each host was left with in a failover. */
  private final Map<FailoverHost, HostFiles.Defined> leftovers = new HashMap<>();

  /** Who has asked for each process that no daemon has begun to record. */
  private final Map<Qemu, Start> unrecorded = new LinkedHashMap<>();

  private final Map<Qemu, Long> createdAt = new HashMap<>();
  private final Set<Qemu> namedAsWriter = new HashSet<>();

  Vm(World world, String name, UUID uuid, int number, int diskCount, boolean hasFirmware) {
    this.world = world;
    this.wishes = new WishCheck(world, this);
    this.name = name;
    this.uuid = uuid;
    this.number = number;
    this.firmwareKinds = hasFirmware ? List.of(FirmwareKind.values()) : List.of();
    for (int i = 0; i < diskCount; i++) {
      disks.add(new Disk(world.store(), "disk%d%c".formatted(number + 1, 'a' + i)));
    }
    firmwareKinds.forEach(kind -> newest.put(kind, 0));
  }

  WishCheck wishes() {
    return wishes;
  }

  UUID uuid() {
    return uuid;
  }

  /** The guest's position among all guests of its world. */
  int number() {
    return number;
  }

  List<Disk> disks() {
    return disks;
  }

  /** Gives this new guest the disks of another one, as a playbook does that misses that guest. */
  void takeDisksOf(Vm other) {
    disks.clear();
    disks.addAll(other.disks);
  }

  private Stream<Vm> othersOnItsDisks() {
    return world.guests().stream().filter(it -> it.number != number && it.disks.equals(disks));
  }

  List<String> diskNames() {
    return disks.stream().map(Disk::name).toList();
  }

  List<FirmwareKind> firmwareKinds() {
    return firmwareKinds;
  }

  Set<Trait> traits() {
    return traits;
  }

  boolean has(Trait trait) {
    return traits.contains(trait);
  }

  /** The process in which the guest's CPUs run. */
  Optional<Qemu> running() {
    return last.filter(Qemu::runs);
  }

  /** The process in which the guest's CPUs have run last. */
  Optional<Qemu> lastRun() {
    return last;
  }

  /** Whether the guest was stopped on purpose, and all hosts can know that. */
  boolean isAtRest() {
    return intent == Intent.STOPPED;
  }

  // ---- firmware state ----

  /** The running guest changes one file of its firmware state. */
  void writeFirmware(FirmwareKind kind) {
    running()
        .filter(_ -> firmwareKinds.contains(kind))
        .ifPresent(qemu -> {
          newest.put(kind, ++writes);
          writtenAt = world.scheduler().now();
          qemu.host().files().writeFirmware(uuid, kind, writes);
          qemu.host().log(name + " writes " + kind + " " + writes);
        });
  }

  /** Returns the state that a host has, for people. */
  String firmwareOn(FailoverHost host) {
    return firmwareKinds.stream()
        .map(kind ->
            kind.displayName()
                + " "
                + (valueOn(host, kind) == 0 ? "empty" : "#" + valueOn(host, kind)))
        .collect(Collectors.joining(" and "));
  }

  private int valueOn(FailoverHost host, FirmwareKind kind) {
    return Optional.ofNullable(host.files().firmwareOf(uuid).get(kind))
        .map(HostFiles.FirmwareFile::value)
        .orElse(0);
  }

  /** A write of the guest's record has reached the storage with this state. */
  void isRecordedWith(Map<FirmwareKind, Integer> state) {
    state.forEach((kind, value) -> recorded.merge(kind, value, Math::max));
  }

  /** A start has got the guest's leases. It cannot know what a host that was dead records later. */
  void hasAcquiredLeases() {
    recordedAtStarts.add(Map.copyOf(recorded));
  }

  /** A daemon has removed the guest's record, because the storage took no write. */
  void losesRecord() {
    hasLostRecord = true;
  }

  /** The leases name a process as the last writer of the guest's disks. */
  void isNamedAsWriter(Qemu qemu) {
    namedAsWriter.add(qemu);
  }

  /** libvirt removes the guest's files from a host. */
  void losesFirmwareOn(FailoverHost host) {
    isNewestRemoved |= last.filter(it -> it.host().equals(host)).isPresent();
  }

  /** The daemon of a host opens the guest's files, so that their removal loses nothing. */
  void opensFirmwareOn(FailoverHost host) {
    running()
        .filter(it -> it.host().equals(host))
        .ifPresent(it -> withOpenFirmware = Optional.of(it));
  }

  /** The daemon of a host ends, and so closes its files. */
  void closesFirmwareOn(FailoverHost host) {
    withOpenFirmware = withOpenFirmware.filter(it -> !it.host().equals(host));
  }

  /** An administrator has chosen the state that a host has, or was warned of it. */
  void acceptsFirmwareOf(FailoverHost host) {
    for (FirmwareKind kind : firmwareKinds) {
      newest.put(kind, valueOn(host, kind));
      recorded.merge(kind, valueOn(host, kind), Math::min);
    }
  }

  private void checkFirmware(Qemu qemu) {
    for (FirmwareKind kind : firmwareKinds) {
      int found = valueOn(qemu.host(), kind);
      if (found != newest.get(kind) && !mayBeOlder(found, kind)) {
        world
            .scheduler()
            .fail(
                Invariant.OLD_FIRMWARE,
                "%s has %s %d, but it last wrote %d, and %d was recorded"
                    .formatted(
                        qemu,
                        kind.displayName(),
                        found,
                        newest.get(kind),
                        recorded.getOrDefault(kind, 0)));
      }
      if (found > 0) {
        world.count(
            found == newest.get(kind) ? "firmware: the newest" : "firmware: the last recorded");
      }
    }
    acceptsFirmwareOf(qemu.host());
    isNewestRemoved = false;
    writtenAt = world.scheduler().now();
  }

  private boolean mayBeOlder(int found, FirmwareKind kind) {
    Qemu before = last.orElseThrow();
    boolean isLastRecorded = found == recorded.getOrDefault(kind, 0) || hasLostRecord;
    // No host can know of a run that has left neither a record nor its name in the leases.
    boolean isTraceless =
        !namedAsWriter.contains(before)
            && stored().filter(it -> before.isOf(it) && !it.run().isArrival()).isEmpty();
    boolean isRescued = withOpenFirmware.equals(last) && !hasLostRecord;
    if (before.host().mayHaveDiedSince(writtenAt)) {
      return isLastRecorded
          || recordedAtStarts.stream().anyMatch(it -> it.getOrDefault(kind, 0) == found);
    }
    return isLastRecorded && ((isNewestRemoved && !isRescued) || isTraceless);
  }

  // ---- the home ----

  void getsProcess(Qemu qemu, Start how) {
    unrecorded.put(qemu, how);
    createdAt.put(qemu, world.scheduler().now());
  }

  /** A daemon that has read one record of the guest is about to write the next. */
  void checkHome(Optional<GuestRecord> read, GuestRecord next) {
    Optional<Start> how =
        unrecorded.keySet().stream().filter(it -> it.isOf(next)).findAny().map(unrecorded::remove);
    if (read.filter(
                it -> it.hasRun() && !it.isForgotten() && (how.isPresent() || it.isSameRun(next)))
            .isEmpty()
        || next.isForgotten()) {
      return;
    }
    GuestRecord before = read.orElseThrow();
    String host = next.run().host();
    Home.MovePolicies policies = world.records().policiesOfMove(before);
    // A start by hand after an attempted restart completes that failover.
    boolean isByPerson =
        how.equals(Optional.of(Start.RESTART)) || before.hasRestartAttempt()
            ? before.run().end() == End.DRAINED && before.destination().equals(Optional.of(host))
            : how.isPresent();
    boolean hasMoved = !before.run().host().equals(host);
    boolean changes = hasMoved && isByPerson && !policies.ofSource().drained();
    String expected = changes ? host : world.records().homeOf(before);
    String found = world.records().homeOf(next);
    // If a drain has begun or ended during the start, the start is both before and after that.
    boolean isEither =
        isByPerson
            && (found.equals(host) || found.equals(world.records().homeOf(before)))
            && createdAt.entrySet().stream()
                .anyMatch(it ->
                    it.getKey().isOf(next)
                        && world
                            .records()
                            .hasDrainChangedSince(before.run().machine(), it.getValue()));
    if (!found.equals(expected) && !isEither) {
      world
          .scheduler()
          .fail(
              Invariant.WRONG_HOME,
              "%s on %s after %s has the home %s, not %s"
                  .formatted(name, host, how, found, expected));
    }
    if (hasMoved) {
      world.count(changes ? "home: follows a person" : "home: stays");
    }
  }

  // ---- runs ----

  /** A host reports the guest as down. */
  void isReportedDown() {
    if (reportedDownAt.isEmpty() && running().isEmpty()) {
      reportedDownAt = Optional.of(world.scheduler().now());
    }
  }

  /** Returns for how many seconds the guest had been reported as down when its last run began. */
  long reportedDownSeconds() {
    return reportedDowntime / World.SECOND;
  }

  /** The guest's CPUs are about to run in a process. */
  void beginsToRun(Qemu qemu, Start how) {
    Scheduler scheduler = world.scheduler();
    qemu.host()
        .report(
            "QEMU runs "
                + qemu.definition().name()
                + (firmwareKinds.isEmpty() ? "" : " with " + firmwareOn(qemu.host())));
    running().ifPresent(old -> scheduler.fail(Invariant.RUNS_TWICE, old + " and " + qemu));
    othersOnItsDisks()
        .flatMap(it -> it.running().stream())
        .forEach(other -> scheduler.fail(Invariant.RUNS_TWICE, other + " and " + qemu));
    checkFirmware(qemu);
    wishes.beginsToRun(qemu, how);
    if (how == Start.RESTART) {
      if (intent == Intent.STOPPED) {
        scheduler.fail(Invariant.WAS_STOPPED, qemu + " is restarted");
      }
      if (wasWritten) {
        scheduler.fail(Invariant.WAS_WRITTEN, qemu + " is restarted");
      }
      last.filter(old ->
              !old.host().equals(qemu.host())
                  && takenFrom.filter(it -> old.isOf(it) && !it.run().isArrival()).isPresent())
          .ifPresent(old -> old.defined().ifPresent(it -> leftovers.put(old.host(), it)));
      world.count("restart " + last.map(old -> old.kindOfRestartOn(qemu.host())).orElse("of none"));
      restartedAt.removeIf(at -> scheduler.now() - at >= 3600 * World.SECOND);
      if (last.filter(old -> old.ending() == End.CRASHED && !old.hasEndedUnnoticed()).isPresent()) {
        restartedAt.add(scheduler.now());
      }
      if (restartedAt.size() > GuestRecord.MAX_RESTARTS) {
        scheduler.fail(Invariant.TOO_OFTEN, qemu + " is restart " + restartedAt.size());
      }
    }
    reportedDowntime = scheduler.now() - reportedDownAt.orElse(scheduler.now());
    reportedDownAt = Optional.empty();
    // No record describes a guest that has migrated from an unrecorded start, so none restarts it.
    mayHaveLostEvidence = how == Start.MIGRATION && last.filter(this::lacksRecord).isPresent();
    last = Optional.of(qemu);
    intent = Intent.RUNS;
    ended.clear();
    recordedAtStarts.clear();
    wasWritten = false;
    leftovers.remove(qemu.host());
    mayUndefine.remove(qemu.host());
  }

  /** A migration has brought the guest into a process whose CPUs do not start yet. */
  void arrivesSuspended(Qemu qemu) {
    last = Optional.of(qemu);
    leftovers.remove(qemu.host());
  }

  /** A person asks a host to stop the guest. Any end of its process there may then be that stop. */
  void isAskedToStop(FailoverHost host) {
    running().filter(it -> it.host().equals(host)).ifPresent(it -> wishedToStop = Optional.of(it));
  }

  /** A migration begins or ends. It changes nothing in what is expected of the guest. */
  void migrates(int change) {
    commands += change;
  }

  /** A person begins to start the guest. */
  void commandBegins() {
    commands++;
    interventions++;
    intent = intent == Intent.STOPPED ? Intent.OPEN : intent;
    mayHaveLostEvidence = true;
    wasWritten = false;
  }

  /** A person asks a daemon to start the guest, for which the limit of restarts does not hold. */
  void isToBeStarted() {
    intent = intent == Intent.STOPPED ? Intent.OPEN : intent;
    restartedAt.clear();
  }

  void commandEnds() {
    commands--;
    mayHaveLostEvidence |= running().isEmpty();
  }

  /** A process is about to be recorded, and to run. */
  void isAboutToRun(Start how) {
    if (how == Start.BY_HAND) {
      isTakenInHand();
    }
  }

  /** A command asks for a disk. Its lease then no longer shows a stop that the record lacks. */
  void isAskedFor() {
    mayHaveLostEvidence = true;
    if (intent == Intent.STOPPED
        && stored().filter(it -> it.run().end() == End.ON_PURPOSE).isEmpty()) {
      intent = Intent.OPEN;
    }
  }

  /** A command has had a disk. */
  void wasUsed(HoldMode mode) {
    world.count("command: " + mode);
    mayHaveLostEvidence = true;
    wasWritten |= mode == HoldMode.EXCLUSIVE && commands == 0 && running().isEmpty();
  }

  /** A job that tidies old files away removes the guest's leases. */
  void losesLeaseFiles() {
    mayHaveLostEvidence = true;
    disks.stream()
        .filter(it -> leader(it).isPresent())
        .forEach(it -> world.disk().remove(it.store().leasePath(it.name())));
  }

  /**
   * Whether the guest runs, the storage has the record of that run, and no other start is under
   * way.
   */
  boolean isRecordedAsRunning() {
    return commands == 0
        && claims == 0
        && running()
            .flatMap(qemu -> stored().filter(qemu::isOf))
            .filter(it -> it.run().end() == End.NONE && !it.run().isArrival())
            .isPresent();
  }

  /** A restart defines the guest on a host. */
  void isDefinedByRestart(FailoverHost host) {
    mayUndefine.add(host);
  }

  /** A host has begun to restart the guest from this record. */
  void isTakenFrom(GuestRecord lost) {
    takenFrom = Optional.of(lost);
    world.hosts().stream()
        .filter(it -> it.machine().equals(lost.run().machine()))
        .forEach(mayUndefine::add);
  }

  /** Whether the guest is recorded as running, with a definition, on another host. */
  boolean runsElsewhere(FailoverHost host) {
    return stored()
        .filter(it -> it.run().end() == End.NONE && !it.run().machine().equals(host.machine()))
        .filter(it -> it.guest().definition().presence() == Definition.Presence.DEFINED)
        .isPresent();
  }

  /**
   * @param ranElsewhere whether the guest {@link #runsElsewhere} when libvirt was called
   */
  void isUndefinedByDaemon(FailoverHost host, boolean ranElsewhere) {
    if (last.isEmpty()
        && othersOnItsDisks().anyMatch(it -> it.name.equals(name) && it.claims > 0)) {
      return;
    }
    world.count("leftover: removed");
    if (!(mayUndefine.contains(host) || ranElsewhere)
        || running().filter(it -> it.host().equals(host)).isPresent()) {
      world.scheduler().fail(Invariant.LOST_DEFINITION, name + " is undefined on " + host);
    }
  }

  /**
   * Returns a live host that still has its leftover, although the guest runs with a definition
   * elsewhere, or was deleted.
   */
  Optional<FailoverHost> hostWithLeftover() {
    boolean hasSettled =
        !hasLostRecord
            && (isRecordedAsRunning()
                ? running().flatMap(it -> it.host().files().defined(uuid)).isPresent()
                : isAtRest() && stored().filter(GuestRecord::isDeleted).isPresent());
    return world.hosts().stream()
        .filter(host -> hasSettled && !host.isPermanentlyDead())
        .filter(host ->
            host.files()
                .defined(uuid)
                .filter(it -> it.equals(leftovers.get(host)) || runsElsewhere(host))
                .isPresent())
        .findFirst();
  }

  /** Whether a daemon reports the guest as down, for a reason that only a person can judge. */
  boolean awaitsPerson() {
    Set<GuestReason> doubts = EnumSet.of(GuestReason.TOO_OFTEN, GuestReason.RECORD_UNFIT);
    if (mayHaveLostEvidence) {
      doubts.addAll(
          Set.of(GuestReason.DISKS_USED, GuestReason.DISKS_CHANGING, GuestReason.LOST_UNRECORDED));
    }
    if (mayHaveLostEvidence || ended.stream().anyMatch(Qemu::hasLostItsCause)) {
      // If the host has died between two releases, that looks like the removal of a disk.
      doubts.addAll(
          Set.of(GuestReason.CAUSE_UNKNOWN, GuestReason.MIGRATED_AWAY, GuestReason.DISKS_CHANGING));
    }
    if (last.filter(it -> it.phase() == Qemu.Phase.LEAVING).isPresent()
        && stored().filter(GuestRecord::hasRestartAttempt).isPresent()) {
      // The destination of a migration has got its shared lease after the restart had begun.
      doubts.add(GuestReason.LOST_UNRECORDED);
    }
    return world.hosts().stream()
        .flatMap(it -> it.daemon().stream())
        .flatMap(it -> it.controllers().scheduler().status().stream())
        .anyMatch(it ->
            it.record().uuid().equals(uuid)
                && it.decision().isDown()
                && doubts.contains(it.decision().reason()));
  }

  /** A start by hand has come so far that its failure counts as a stop. */
  void isTakenInHand() {
    intent = Intent.OPEN;
  }

  void hasEnded(Qemu qemu) {
    ended.add(qemu);
  }

  void restartHasFailed(int interventionsBefore) {
    // A restart that a person has overtaken takes versions of the leases that no record explains.
    mayHaveLostEvidence |= interventions != interventionsBefore;
  }

  /** {@code leasehold guests --forget} also resets the count of restarts. */
  void isForgotten() {
    world.count("forget");
    restartedAt.clear();
    leftovers.clear();
  }

  void claimed(int change) {
    claims += change;
  }

  /** The guest was shut down. This binds all hosts as soon as the storage shows it. */
  void isStopped(Qemu qemu) {
    intent = Intent.OPEN;
    stoppedAt = world.scheduler().now();
    if (wishes.isMovedCold(qemu)) {
      intent = Intent.RUNS;
    } else if (!handedOver.equals(Optional.of(qemu))) {
      awaitTraceOfStop(qemu, interventions);
    }
  }

  /** A stop in the very moment before its host shuts down may count as a part of that shutdown. */
  void hostShutsDown(FailoverHost host) {
    if (world.scheduler().now() - stoppedAt < World.SECOND / 10
        && last.filter(it -> it.host().equals(host)).isPresent()) {
      interventions++;
    }
  }

  /**
   * A daemon writes a record. Once that has named a destination, a shutdown may count as part of a
   * move.
   */
  void isRecordedAs(GuestRecord next) {
    if (last.filter(it -> it.isOf(next) && it.runs()).isPresent()) {
      if (next.destination().isPresent()) {
        handedOver = last;
        leaves(last.orElseThrow().host());
      }
      if (next.isToStop()) {
        wishedToStop = last;
      }
    }
  }

  /** A daemon moves the guest away from a host, and so may undefine it there. */
  void leaves(FailoverHost host) {
    mayUndefine.add(host);
  }

  private void awaitTraceOfStop(Qemu qemu, long handled) {
    world
        .scheduler()
        .after(
            World.SECOND,
            () -> {
              if (!last.equals(Optional.of(qemu)) || handled != interventions) {
                return;
              }
              if (claims == 0 && commands == 0 && storageShowsStopOf(qemu)) {
                intent = Intent.STOPPED;
                world.count("stop on purpose");
              } else {
                awaitTraceOfStop(qemu, handled);
              }
            });
  }

  private boolean storageShowsStopOf(Qemu qemu) {
    if (!qemu.isRecorded()) {
      // A restart that has failed frees the leases too.
      return stored().filter(GuestRecord::hasRestartAttempt).isEmpty()
          && disks.stream().allMatch(this::isFree);
    }
    Optional<GuestRecord> record = stored().filter(it -> qemu.isOf(it) && !it.hasRestartAttempt());
    return record.isPresent()
        && (record.get().run().end() == End.ON_PURPOSE || disks.stream().anyMatch(this::isFree));
  }

  private boolean isFree(Disk disk) {
    return !mayHaveLostEvidence && leader(disk).filter(LeaderRecord::isFree).isPresent();
  }

  private Optional<LeaderRecord> leader(Disk disk) {
    return world
        .disk()
        .find(disk.store().leasePath(disk.name()))
        .map(file -> LeaderRecord.decode(MemorySegment.ofArray(file.sector(0)), 0));
  }

  /** The record that the storage has now. */
  Optional<GuestRecord> stored() {
    return world.records().kept(uuid).map(RecordWithArchive::record);
  }

  /** Whether the guest should run, and does not. */
  boolean isDown() {
    boolean hasStopped =
        wishedToStop.equals(last)
            && stored().filter(it -> it.isToStop() || it.run().end() == End.ON_PURPOSE).isPresent();
    return intent == Intent.RUNS && running().isEmpty() && !hasStopped;
  }

  /** Returns for how long the guest has been down or halted although it should run; else 0. */
  long nanosWithoutWrite() {
    boolean isHalted = running().flatMap(Qemu::halt).isPresent();
    return isDown() || isHalted ? world.scheduler().now() - last.orElseThrow().lastWriteAt() : 0;
  }

  /**
   * Whether the cluster rightly shows the guest as stopped: it has no HA and was shut down with its
   * host, or an administrator has ended its restarts.
   */
  boolean isLeftStopped() {
    return stored()
        .filter(it ->
            it.run().end() == End.ON_PURPOSE
                || (it.run().end().isMaintenance() && !it.wantsFailover()))
        .isPresent();
  }

  /** The end of a run has reached the storage. */
  void endIsRecorded() {
    endRecordedAt = world.scheduler().now();
  }

  /**
   * Whether the record names a new process whose CPUs are about to start, or has got the end of a
   * run so lately that another host need not have read it.
   */
  boolean isJustRecorded(FailoverHost reader) {
    boolean isOtherHost = !last.orElseThrow().host().equals(reader);
    return (isOtherHost && world.scheduler().now() - endRecordedAt < 15 * World.SECOND)
        || createdAt.entrySet().stream()
            .filter(it -> world.scheduler().now() - it.getValue() < 2 * World.SECOND)
            .map(Map.Entry::getKey)
            .anyMatch(it -> it.process().alive() && stored().filter(it::isOf).isPresent());
  }

  /** Says which known limit keeps a guest down that should run. */
  Optional<String> excuse() {
    if (lacksRecord(last.orElseThrow())) {
      return Optional.of("it was started while its host could not write its record");
    }
    return Optional.of("its record was removed").filter(_ -> stored().isEmpty() && hasLostRecord);
  }

  private boolean lacksRecord(Qemu qemu) {
    return stored().filter(qemu::isOf).isEmpty() && qemu.hasStartedUnrecorded();
  }

  String describe() {
    return "%s with the record %s and the leases %s"
        .formatted(
            last.orElseThrow(),
            stored().map(SharedRecords::brief).orElse("missing"),
            disks.stream().map(disk -> leader(disk).flatMap(LeaseVersion::of)).toList());
  }

  @Override
  public String toString() {
    return name;
  }

  /** Counts what people have done to the guest. */
  int interventions() {
    return interventions;
  }
}
