// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import dev.leasehold.libvirt.domain.StatusFile;
import dev.leasehold.libvirt.leases.Announcements.Announcement;
import dev.leasehold.libvirt.leases.GuestLeases.Check;
import dev.leasehold.libvirt.leases.GuestLeases.Terms;
import dev.leasehold.libvirt.leases.Handover.Role;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Predicate;

/**
 * The QEMU process of one guest. This is the only class that compares the leases that a guest has
 * with those that it needs, and corrects the difference.
 *
 * <p><b>The process has the leases of its disks from before QEMU is executed until it cannot write
 * to them any more.</b> It needs leases for what libvirt's status file lists, and the {@link
 * Announcements} that the file does not list yet. libvirt's calls are just hints to compare again:
 * they only bracket the time in which the guest's CPUs run, and QEMU uses its images outside that
 * time, too. Only a migration takes leases from a live process ({@link Handover}). The engine
 * watches the process, and releases its leases when it has ended.
 *
 * <p>Thread-safe: it runs one command at a time. Commands block on storage.
 */
final class GuestHolder {
  /** For how long the destination of a migration waits for the source to share the leases. */
  private static final Duration HANDOVER_WAIT = Duration.ofSeconds(30);

  /** How long a process waits for the other process of a finished migration to exit. */
  private static final Duration OTHER_END = Duration.ofSeconds(5);

  /** How long a migration's source postpones comparing its leases after its CPUs have stopped. */
  private static final Duration SWITCH_OVER = Duration.ofMillis(250);

  private static final AcquireOptions NO_WAIT = AcquireOptions.DEFAULT.withoutWaiting();

  /**
   * The result of comparing a guest's leases with its needs.
   *
   * @param runs whether the guest's CPUs run
   * @param late the disks whose leases the guest lacked, and has acquired now
   * @param failures why the guest still lacks leases
   * @param isSettled whether there is nothing to do until libvirt changes the status file
   */
  record Outcome(boolean runs, List<Wanted> late, List<LeaseFailure> failures, boolean isSettled) {
    static final Outcome NOTHING_TO_DO = new Outcome(false, List.of(), List.of(), true);
    static final Outcome NOT_KNOWN_YET = new Outcome(false, List.of(), List.of(), false);
  }

  private final GuestServices services;
  private final Guest guest;
  private final Processes.Handle process;
  private final StatusFile statusFile;
  private final HeldLeases held;
  private final LocalImages local;
  private final GuestLeases leases;
  private final MigrationLease migration;
  private final Handover handover;
  private final DiskHistory history;
  private final StaleMemory memory;
  private final RestoreCheck restore;
  private final UnwantedPause pause;
  private final CopyGuard copies;
  private final HeaderFiles headerFiles;
  private final Announcements announcements = new Announcements();
  private final ReentrantLock turn = new ReentrantLock(true);

  /** Why the process does not hold the file that has the name of one of its leases now. */
  private final Map<ResourceId, LeaseFailure> lostFiles = new ConcurrentHashMap<>();

  /** The disks that the guest has had ever since this daemon first compared its leases. */
  private Optional<Set<Wanted.Key>> firstDisks = Optional.empty();

  /**
   * What the process has had since its start, and has not been granted to run with yet. If a guest
   * is started paused, libvirt asks only at the first resume.
   */
  private final Set<Wanted.Key> notYetGranted = new HashSet<>();

  /** What the next daemon must know of the process, as it was last passed to the engine. */
  private String memo;

  /** Whether the guest's CPUs have run in this process, or a revert has changed its disks. */
  private boolean hasWritten;

  /**
   * Whether libvirt was allowed to start the guest's CPUs. They may then have run, even if no
   * status file that this daemon has read says so.
   */
  private boolean wasAllowedToRun;

  /**
   * The disks whose leases are shared with the destination of a migration, or are about to be.
   * libvirt's further calls to release them are answered without waiting for that.
   */
  private volatile Set<Wanted.Key> sharedDisks = Set.of();

  private volatile long sharedAt;
  private volatile Optional<DomainStatus.Job> startedBy = Optional.empty();

  /**
   * The last status file, if it had a job. libvirt removes the file soon after the process's exit.
   */
  private volatile Optional<DomainStatus> lastJobStatus = Optional.empty();

  private volatile Optional<String> limitation = Optional.empty();

  /**
   * @param memo what the previous daemon saved for the process; empty for a new process
   */
  GuestHolder(
      GuestServices services, Guest guest, HolderId id, Processes.Handle process, String memo) {
    this.services = services;
    this.guest = guest;
    this.process = process;
    this.statusFile = new StatusFile(services.world().guests(), guest.name());
    this.held = new HeldLeases(services.manager(), services.world(), guest, id, services.log());
    this.local = new LocalImages(services, held, process::alive);
    this.leases = new GuestLeases(services, held, local);
    this.migration = new MigrationLease(services, guest, held);
    this.history = new DiskHistory(services, guest, id, process.id());
    this.memory = new StaleMemory(services, held, history, process.id(), memo);
    this.restore = new RestoreCheck(services, guest, history, memo);
    this.handover = new Handover(() -> migration.hasDestination(memory::noteDestination));
    this.pause = new UnwantedPause(services, held, memory, memo);
    this.copies = new CopyGuard(services.files());
    this.headerFiles = new HeaderFiles(services);
    this.memo = memo;
    GuestMemo.decode(memo).forEach(announcements::put);
  }

  /** The right to run a command, until it is closed. */
  private interface Turn extends AutoCloseable {
    @Override
    void close();
  }

  private Turn takeTurn() {
    turn.lock();
    return turn::unlock;
  }

  Guest guest() {
    return guest;
  }

  Processes.Handle process() {
    return process;
  }

  boolean alive() {
    return process.alive();
  }

  /**
   * Whether a command is in progress, or a switch-over has just begun, which a comparison would
   * only slow down. The answer may be outdated at once.
   */
  boolean isBusy() {
    return turn.isLocked()
        || (!sharedDisks.isEmpty()
            && services.world().clock().bootNanos() - sharedAt < SWITCH_OVER.toNanos());
  }

  /** Whether the process holds a lease for {@code key}. The answer may be outdated at once. */
  boolean has(Wanted.Key key) {
    return !held.leasesFor(key).isEmpty();
  }

  /** Returns what was last found out about the guest's local images. */
  LocalImages local() {
    return local;
  }

  /** Whether the process holds any lease. */
  boolean hasAny() throws LeaseFailure {
    try (Turn _ = takeTurn()) {
      return !held.all().isEmpty();
    }
  }

  /** Why some of the guest's leases follow libvirt's calls and not the process, if they do. */
  Optional<String> limitation() {
    return limitation;
  }

  /** The guest's status file as it is now; empty if it is missing or of an unknown shape. */
  Optional<DomainStatus> status() {
    Optional<DomainStatus> status = statusFile.read().filter(this::isOwn);
    if (status.isPresent()) {
      lastJobStatus = status.filter(DomainStatus::hasJob);
    }
    return status;
  }

  /** Like {@link #status}, but waits for the file if libvirt has only just made the process. */
  Optional<DomainStatus> firstStatus() {
    return FirstStatus.await(services.world(), guest.name(), guest.pid(), services.log())
        .filter(this::isOwn);
  }

  private boolean isOwn(DomainStatus status) {
    return status.domain().uuid().equals(guest.uuid());
  }

  /** When libvirt has written the guest's status file. */
  Optional<Instant> statusWritten() {
    return statusFile.written();
  }

  /**
   * The job in which libvirt has ended the process, if that may be a revert. Call this after the
   * process has ended.
   */
  Optional<DomainStatus.Job> revert() {
    return status()
        .or(() -> lastJobStatus)
        .filter(status -> status.is(Operation.START) || status.is(Operation.SNAPSHOT))
        .filter(status -> !mayBeOwnStart(status))
        .map(DomainStatus::job);
  }

  /**
   * Whether libvirt's job may be the job that has created this process, or a later start. The state
   * alone does not tell, because a guest that was restored paused looks as if it were starting for
   * as long as it stays paused.
   */
  private boolean mayBeOwnStart(DomainStatus status) {
    if (startedBy.filter(status.job()::isSame).isPresent()) {
      return true;
    }
    boolean isLaterJobOfThisProcess = startedBy.isPresent() && status.pid() == guest.pid();
    return status.isStarting() && !isLaterJobOfThisProcess;
  }

  /**
   * Works out what the guest needs now.
   *
   * @throws LeaseFailure if its leases are not known yet, because the daemon was restarted
   */
  private GuestNeeds needs(Optional<DomainStatus> status) throws LeaseFailure {
    List<GrantedLease> _ = held.all();
    Map<Wanted.Key, Wanted> listed = status.map(services.planner()::wanted).orElse(Map.of());
    if (status.isPresent()) {
      headerFiles.addTo(listed, status.get());
    }
    announcements.expire(status, listed);
    Map<Wanted.Key, Wanted> wanted = new LinkedHashMap<>(listed);
    announcements.all().forEach(announced -> Planner.add(wanted, announced));
    GuestNeeds needs = new GuestNeeds(status, listed, wanted);
    pause.observe(needs);
    if (!needs.is(Operation.MIGRATION_IN) && status.filter(DomainStatus::isPostCopy).isPresent()) {
      memory.destinationMayRun(); // It leaves no trace in the leases if it has copies of the disks.
    }
    saveMemo();
    leases.planAgain(local.examine(needs));
    return needs;
  }

  private String currentMemo() {
    return GuestMemo.encode(announcements.persistent())
        + pause.memo()
        + memory.memo()
        + restore.memo();
  }

  private void saveMemo() {
    String now = currentMemo();
    if (!now.equals(memo)) {
      services.manager().leases().remember(held.id(), now);
      memo = now;
    }
  }

  /** Like {@link #saveMemo}, for a memo without which the next daemon would decide wrongly. */
  private void saveMemoOrFail() throws LeaseFailure {
    try {
      String now = currentMemo();
      services.manager().leases().rememberOrFail(held.id(), now);
      memo = now;
    } catch (LeaseException e) {
      throw Refusals.of("the leases of " + guest, e);
    }
  }

  /** The leases that the process holds for what the guest needs exclusively. */
  private List<Need> ownLeases(GuestNeeds needs) {
    return needs.exclusive().stream().flatMap(wanted -> leases.heldFor(wanted).stream()).toList();
  }

  // ---- before QEMU is executed ----

  /**
   * Gives a new process all the leases that its status file calls for, or none. Waits for hosts
   * that may be dead.
   *
   * @param inherited the leases that are kept for it, if it follows another process in a revert
   * @throws LeaseFailure if QEMU must not be executed
   */
  void start(DomainStatus status, List<GrantedLease> inherited) throws LeaseFailure {
    try (Turn _ = takeTurn()) {
      startedBy = Optional.of(status.job());
      history.processStarts();
      GuestNeeds needs = needs(Optional.of(status));
      local.lock(needs.wanted().values());
      if (status.is(Operation.MIGRATION_IN)) {
        prepareArrival(needs, status);
      } else if (status.is(Operation.SNAPSHOT) || !inherited.isEmpty()) {
        // A revert puts memory, disks and definition back together, so nothing can be stale.
        leases.take(
            needs.wanted().values(), waiting(this::requireNotMigrating).inheriting(inherited));
        hasWritten = true;
      } else {
        bootOrRestore(needs);
      }
    }
  }

  private void bootOrRestore(GuestNeeds needs) throws LeaseFailure {
    try {
      restore.beforeLeases(needs, plans(needs));
      saveMemo();
      if (!local.isLocalGuest()) {
        leases.take(needs.wanted().values(), waiting(this::requireFitToStart));
        restore.afterLeases(plans(needs));
        notYetGranted.addAll(needs.wanted().keySet());
      }
    } catch (LeaseFailure e) {
      restore.refused();
      throw e;
    }
  }

  private RestoreCheck.Plans plans(GuestNeeds needs) {
    return () -> leases.plan(needs.wanted().values(), waiting(Check.NONE));
  }

  private Terms waiting(Check check) {
    return Terms.of(check, waiting());
  }

  private AcquireOptions waiting() {
    return AcquireOptions.DEFAULT.reportingTo(
        new WaitLogger(guest, services.world().clock(), services.log()));
  }

  private void requireNotMigrating(Wanted wanted, Need lease) throws LeaseFailure {
    Optional<LastWriter> last = history.read(lease);
    if (last.isPresent()) {
      migration.requireNotMigrating(wanted, lease, last.get(), waiting());
    }
  }

  private void requireFitToStart(Wanted wanted, Need lease) throws LeaseFailure {
    Optional<LastWriter> last = history.read(lease);
    if (last.isPresent()) {
      migration.requireNotMigrating(wanted, lease, last.get(), waiting());
    }
    if (wanted instanceof Wanted.Disk(String path, boolean shared) && !shared) {
      history.requireCurrentDefinition(path, lease, last);
    }
  }

  /**
   * Acquires, for an incoming QEMU, every lease that is free: those of backing files, and of disks
   * that the migration copies. The source keeps the disks that both sides share until the
   * switch-over.
   */
  private void prepareArrival(GuestNeeds needs, DomainStatus status) throws LeaseFailure {
    List<Wanted> shared = needs.wanted().values().stream().filter(Wanted::shared).toList();
    leases.take(shared, waiting(Check.NONE));
    Map<Wanted, List<Need>> own = leases.plan(needs.exclusive(), waiting(Check.NONE));
    if (!own.isEmpty()) {
      migration.take(own.values().stream().flatMap(List::stream).toList(), waiting(), OTHER_END);
    }
    Map<Wanted, Refusal> atSource = new LinkedHashMap<>();
    for (Map.Entry<Wanted, List<Need>> plan : own.entrySet()) {
      Optional<Refusal> refusal = takeUnlessAtSource(plan.getValue());
      if (refusal.isPresent()) {
        memory.beforeArrival(plan.getValue());
        atSource.put(plan.getKey(), refusal.get());
      }
    }
    saveMemoOrFail();
    for (String path : status.domain().persistentMemory()) {
      Refusal refusal = atSource.get(new Wanted.Disk(path, false));
      if (refusal != null) {
        throw Refusals.memoryCopiedOntoItself(refusal, services.planner());
      }
    }
    if (status.job().copiesStorage()) {
      guardCopy(
          own.keySet().stream().filter(it -> Planner.isImage(it) && needs.isDevice(it)).toList(),
          atSource);
    }
  }

  /**
   * Keeps a migration that copies storage from copying a shared disk onto itself. libvirt does not
   * say which disks it copies, so the migration is refused only if the source has all of them.
   */
  private void guardCopy(List<Wanted> disks, Map<Wanted, Refusal> atSource) throws LeaseFailure {
    List<Wanted> shared = disks.stream().filter(atSource::containsKey).toList();
    if (!shared.isEmpty() && shared.equals(disks)) {
      throw Refusals.copiedOntoItself(
          Objects.requireNonNull(atSource.get(shared.getFirst())), services.planner());
    }
    process.onExit(copies::end);
    for (Wanted disk : shared) {
      copies.protect(disk);
    }
  }

  /**
   * Acquires the leases, or returns the refusal if the source of the migration seems to hold them.
   */
  private Optional<Refusal> takeUnlessAtSource(List<Need> needs) throws LeaseFailure {
    Optional<Refusal> refusal =
        held.tryAcquire(needs.stream().map(need -> need.request(need.mode())).toList());
    if (refusal.isPresent() && !mayBeOfSource(refusal.get())) {
      throw Refusals.of(refusal.get(), guest, List.of(), services.planner());
    }
    return refusal;
  }

  /**
   * Whether the refused lease may be held by the source of the migration. A source with libvirt's
   * sanlock plugin does not say which guest it holds a lease for.
   */
  private boolean mayBeOfSource(Refusal refusal) {
    Optional<LeaseHolder> holder = refusal.culprit();
    return refusal.code().isInUse()
        && holder.filter(LeaseHolder::local).isEmpty()
        && holder.flatMap(LeaseHolder::guestUuid).map(guest.uuid()::equals).orElse(true);
  }

  // ---- libvirt's calls ----

  /**
   * Returns the unannounced disks that libvirt would ask for on the connection that it has just
   * opened, if it treated them like files.
   *
   * <p>libvirt opens a connection before it starts the guest's CPUs, even if it has no disk to ask
   * for. It also opens one when it has stopped them, and when it plugs a device in or out, and the
   * call does not say why (docs/spec/libvirt-lockd.md 8.1). So a connection counts as a start of
   * the CPUs, unless they run, or the guest is being sent to another host, or it is paused and has
   * the lease anyway and has not handed it over. Does not block on storage.
   */
  List<Wanted> unannouncedDisks() throws LeaseFailure {
    Optional<DomainStatus> status = status();
    if (status.isEmpty()) {
      noteLimitation(new GuestNeeds(status, Map.of(), Map.of()));
    }
    // On the source of a migration the connection means that the CPUs have stopped.
    if (status.filter(it -> !it.isRunning() && !it.isBeingSent()).isEmpty()) {
      return List.of();
    }
    return services.planner().wanted(status.get()).values().stream()
        .filter(disk -> !disk.shared() && Planner.isUnannounced(disk, status.get()))
        .filter(disk -> !status.get().isPaused() || memory.hasGaps() || !holdsExclusively(disk))
        .toList();
  }

  private boolean holdsExclusively(Wanted disk) {
    List<ResourceLocation> its = held.leasesFor(disk.key());
    return !its.isEmpty() && its.stream().allMatch(it -> held.holds(it.id(), HoldMode.EXCLUSIVE));
  }

  /**
   * Only a QEMU of libvirt is reported as limited. Other clients never have a status file, and know
   * by themselves when they use their disks.
   */
  private void noteLimitation(GuestNeeds needs) throws LeaseFailure {
    limitation = needs.limitation().isPresent() && isQemu() ? needs.limitation() : Optional.empty();
  }

  /**
   * Answers libvirt's request for one disk or lease element: libvirt is about to let QEMU open it,
   * or to start the guest's CPUs.
   *
   * @return whether the guest did not have the disk or element before, or has not run with it yet.
   *     A disk that is being handed over is not new
   * @throws LeaseFailure if libvirt must not continue
   */
  boolean acquire(Wanted asked) throws LeaseFailure {
    try (Turn _ = takeTurn()) {
      copies.lift();
      sharedDisks = Set.of();
      GuestNeeds needs = needs(status());
      noteLimitation(needs);
      Optional<Wanted> listed =
          Optional.ofNullable(needs.listed().get(asked.key()))
              .filter(it -> asked.shared() || !it.shared() || isTransient(it, needs));
      boolean isNew =
          (needs.isStarting() || notYetGranted.contains(asked.key())) && !migration.isHeld();
      if (listed.isPresent()) {
        try {
          startCpus(needs, needs.status().orElseThrow(), listed.get());
        } catch (LeaseFailure e) {
          pause.refused(needs.status().orElseThrow());
          throw e;
        }
      } else {
        isNew = announce(needs, asked);
      }
      services.log().info(guest + " has " + asked.described());
      return isNew;
    }
  }

  /**
   * Saves the announcement of a request for the next daemon. This is the last step before libvirt
   * gets its answer: if the daemon dies earlier, the next daemon releases the leases.
   *
   * @throws LeaseFailure if it cannot be saved; the request must then be refused
   */
  void confirm(Wanted asked) throws LeaseFailure {
    turn.lock();
    try {
      if (announcements.grant(asked.key())) {
        memo = currentMemo();
        services.manager().leases().rememberOrFail(held.id(), memo);
      }
      notYetGranted.remove(asked.key());
    } catch (LeaseException e) {
      release(asked.key());
      throw Refusals.of(asked.described(), e);
    } finally {
      turn.unlock();
    }
  }

  /**
   * Whether the process is a QEMU of libvirt. A process can make the read of its arguments hang.
   */
  private boolean isQemu() throws LeaseFailure {
    return services
        .files()
        .get(
            "the command line of " + guest, () -> DomainStatus.isQemuOf(guest.uuid(), guest.pid()));
  }

  /**
   * Whether a shared image is that of a transient disk. At a start, libvirt may ask for such an
   * image as if the guest wrote to it.
   */
  private static boolean isTransient(Wanted shared, GuestNeeds needs) {
    return needs.isStarting() && shared instanceof Wanted.Disk;
  }

  /** Records an announcement, and returns whether it is a new one. */
  private boolean announce(GuestNeeds needs, Wanted asked) throws LeaseFailure {
    Optional<Announcement> before = announcements.get(asked.key());
    announcements.add(asked, needs.status());
    saveMemo();
    Wanted wanted = announcements.get(asked.key()).orElseThrow().wanted();
    try {
      GuestNeeds _ = needs(needs.status()); // This finds out whether the new image is local.
      local.lock(List.of(wanted));
      leases.take(
          List.of(wanted), waiting(this::requireNotMigrating).waitingForSameGuest(maxWait(needs)));
      return !before.map(Announcement::wanted).equals(Optional.of(wanted));
    } catch (LeaseFailure e) {
      announcements.remove(asked.key());
      before.ifPresent(announcements::put);
      saveMemo();
      throw e;
    }
  }

  private static Duration maxWait(GuestNeeds needs) {
    if (needs.is(Operation.MIGRATION_IN)) {
      return HANDOVER_WAIT;
    }
    return needs.is(Operation.MIGRATION_OUT) ? OTHER_END : Duration.ZERO;
  }

  /**
   * Prepares the start of the CPUs. The first call acquires all exclusive disks at once, because
   * the guest may be in the downtime of a migration.
   */
  private void startCpus(GuestNeeds needs, DomainStatus status, Wanted asked) throws LeaseFailure {
    if (wasAllowedToRun && status.isStarting() && migration.isHeld()) {
      leases.take(List.of(asked), waiting(Check.NONE).withShareEnough(true));
      return;
    }
    restore.beforeCpus(needs, status, plans(needs));
    saveMemo();
    List<Wanted> wanted =
        needs.listed().values().stream().filter(it -> !it.shared() || it.equals(asked)).toList();
    StoreWaits.Change take =
        isRepeated -> {
          boolean needsSource = isRepeated && status.is(Operation.MIGRATION_IN);
          Check check = needsSource ? this::requireSource : staleProcessCheck(needs);
          Terms terms = waiting(check).waitingForSameGuest(maxWait(needs));
          leases.take(wanted, terms.withShareEnough(migration.isHeld()));
        };
    if (status.migrates()) {
      // A refusal would not help the guest, because the other host needs the storage, too.
      held.waits().throughOutage(take, this::alive);
    } else {
      take.make(false);
    }
    // A running guest writes even if it is refused. At a switch-over, "running" may be outdated.
    if (memory.hasGaps() && (!needs.runs() || status.is(Operation.MIGRATION_OUT))) {
      // The file of the override is not read during the downtime of a migration.
      boolean isOverridden = !status.migrates() && services.isResumeForced().test(guest);
      memory.requireCurrent(ownLeases(needs), isOverridden);
      if (isOverridden) {
        pause.overridden();
      }
      memory.cpusRun();
      saveMemo();
    }
    handover.cpusStart(status);
    wasAllowedToRun = true;
    // The destination of a migration is recorded as the last writer only once it runs, since the
    // source may still resume.
    if (!status.is(Operation.MIGRATION_IN)) {
      hasWritten = true;
      boolean _ = history.update(needs, leases, true);
    }
  }

  /**
   * Refuses a destination that has waited through an outage, unless its source still has the lease.
   * The source may have given the migration up, and have run and ended since.
   */
  private void requireSource(Wanted wanted, Need lease) throws LeaseFailure {
    if (!wanted.shared()
        && held.mode(lease.id()).isEmpty()
        && held.holdersOf(lease.where()).stream().noneMatch(this::isSameGuestElsewhere)) {
      throw LeaseFailure.unavailable(
          ("the source of the migration has left %s while the storage did not answer this host, so"
                  + " the migrated memory state may be stale; see \"leasehold why %s\"")
              .formatted(lease.described(), ShellWord.of(guest.name())));
    }
  }

  private Check staleProcessCheck(GuestNeeds needs) {
    // No check for a running guest, which writes even if it is refused. No check for the
    // destination of a migration either, since the last writer is then its own source.
    if (needs.runs() || needs.is(Operation.MIGRATION_IN) || migration.isHeld()) {
      return Check.NONE;
    }
    return (wanted, lease) -> {
      if (!wanted.shared() && needs.isDevice(wanted)) {
        memory.requireNotProvenStale(lease);
      }
    };
  }

  /**
   * Notes that libvirt gives up one disk or lease element: the guest's CPUs have stopped, or QEMU
   * has closed the image. The leases stay for as long as the status file lists it.
   */
  void release(Wanted.Key key) throws LeaseFailure {
    if (sharedDisks.contains(key)) {
      return;
    }
    try (Turn _ = takeTurn()) {
      announcements.withdraw(key);
      GuestNeeds needs = needs(status());
      local.follow(needs);
      if (needs.listed().containsKey(key)) {
        handover.cpusStopped(needs.status().orElseThrow(), statusWritten());
      }
      if (needs.is(Operation.SAVE)) {
        boolean _ = recordWriter(needs); // A small guest may end before the next comparison.
      }
      if (!needs.wanted().containsKey(key) && !needs.isComplete()) {
        held.release(held.leasesFor(key).stream().map(ResourceLocation::id).toList());
        services.log().info(guest + " gave up " + key.described());
      }
      Role role = role(needs);
      if (role == Role.SHARING || role == Role.UNDECIDED) {
        // The migration proceeds meanwhile, and its destination waits for the handover.
        Set<Wanted.Key> listed = new HashSet<>(needs.listed().keySet());
        announcements.all().forEach(it -> listed.remove(it.key()));
        sharedAt = services.world().clock().bootNanos();
        sharedDisks = listed;
        services.world().tasks().start("offer of " + guest, this::shareWithDestination);
      } else if (needs.status().isPresent()) {
        boolean _ = giveUpUnneeded(needs, role);
      }
    }
  }

  /** Shares the leases, unless the migration has failed since libvirt released them. */
  private void shareWithDestination() {
    try (Turn _ = takeTurn()) {
      GuestNeeds needs = needs(status());
      if (role(needs) == Role.SHARING) {
        boolean _ = giveUpUnneeded(needs, Role.SHARING);
      }
    } catch (LeaseFailure e) {
      services.log().debug(e.message()); // The next comparison tries again, and reports it.
    }
  }

  // ---- a guest that libvirt has left paused ----

  /** Whether the guest is in an {@link UnwantedPause}. Does not block on storage. */
  boolean isLeftPaused() {
    return status().filter(pause::isLeftPaused).isPresent();
  }

  /** Fails with the reason unless the daemon may resume the guest now. */
  void requireResumable() throws LeaseFailure {
    try (Turn _ = takeTurn()) {
      GuestNeeds needs = needs(status());
      Map<Wanted, List<Need>> own = leases.plan(needs.exclusive(), Terms.of(Check.NONE, NO_WAIT));
      pause.requireResumable(needs, own.values().stream().flatMap(List::stream).toList());
    }
  }

  /**
   * Returns the process in which the guest has run since a migration has left this one paused. This
   * process can then never be resumed, and the daemon ends it.
   */
  Optional<LastWriter> successor() throws LeaseFailure {
    if (!memory.hasGaps()) {
      return Optional.empty();
    }
    try (Turn _ = takeTurn()) {
      // The source of a post-copy migration has memory that the running guest still needs.
      Optional<DomainStatus> status =
          status().filter(it -> it.isPaused() && !it.hasJob() && !it.isPostCopy());
      // The last writer that a destination finds may be its own source.
      if (status.isEmpty() || held.areUnknown() || migration.isHeld()) {
        return Optional.empty();
      }
      for (List<Need> plan :
          leases.plan(needs(status).exclusive(), Terms.of(Check.NONE, NO_WAIT)).values()) {
        for (Need lease : plan) {
          Optional<LastWriter> successor = memory.successorIn(lease);
          if (successor.isPresent()) {
            return successor;
          }
        }
      }
      return Optional.empty();
    }
  }

  // ---- the comparison ----

  /**
   * Notes that a lease file was removed or replaced, and returns whether this process has that
   * lease.
   */
  boolean noteLoss(LeaseFileWatch.Loss loss) {
    ResourceId lease = loss.lease().where().id();
    if (held.mode(lease).isEmpty()) {
      return false;
    }
    if (loss.fault().isPresent()) {
      lostFiles.put(lease, Refusals.of(loss.message(), loss.fault().get()));
    } else {
      lostFiles.remove(lease);
      history.recordAgain(lease);
    }
    return true;
  }

  /**
   * Whether the guest runs with a disk whose exclusive lease a guest on a live host holds. A
   * migration does not count, because it passes the leases between two processes.
   */
  boolean isSecondWriter() {
    try (Turn _ = takeTurn()) {
      GuestNeeds needs = needs(status());
      if (!needs.runs()
          || needs.status().filter(DomainStatus::migrates).isPresent()
          || migration.isHeld()) {
        return false;
      }
      List<Wanted> disks = needs.exclusive().stream().filter(this::isNewConflict).toList();
      return leases.plan(disks, Terms.of(Check.NONE, NO_WAIT)).values().stream()
          .flatMap(List::stream)
          .anyMatch(need -> isKnownOf(need, all -> all.stream().anyMatch(this::isOtherWriter)));
    } catch (LeaseFailure e) {
      return false; // The comparison reports this failure.
    }
  }

  private boolean isOtherWriter(LeaseHolder holder) {
    return holder.mode() == HoldMode.EXCLUSIVE
        && holder.alive().orElse(holder.local())
        && holder.guestUuid().filter(it -> !holder.local() || !it.equals(guest.uuid())).isPresent();
  }

  /**
   * Whether the storage shows that a condition holds for the holders of a lease. The caller acts
   * only on a yes, and otherwise asks again later.
   */
  private boolean isKnownOf(Need lease, Predicate<List<LeaseHolder>> condition) {
    try {
      return condition.test(held.holdersOf(lease.where()));
    } catch (LeaseFailure e) {
      return false;
    }
  }

  /**
   * Whether a disk is new, or has lost its lease file. Of two guests that shared a disk before the
   * setup, neither is the newcomer.
   */
  private boolean isNewConflict(Wanted disk) {
    return firstDisks.filter(it -> !it.contains(disk.key())).isPresent()
        || leases.heldFor(disk).stream().map(Need::id).anyMatch(lostFiles::containsKey);
  }

  /**
   * Corrects the difference between the guest's leases and its needs. Waits for no other holder.
   */
  Outcome reconcile() {
    try (Turn _ = takeTurn()) {
      handover.statusWritten(statusWritten());
      if (held.areUnknown()) {
        // in a storage outage, reading the leases may take many minutes
        return Outcome.NOT_KNOWN_YET;
      }
      Optional<DomainStatus> status = status().filter(it -> !it.hasEnded());
      // A start takes its leases by itself, with the checks that a start needs.
      if (status.isEmpty() || (status.get().isStarting() && held.all().isEmpty())) {
        return Outcome.NOTHING_TO_DO;
      }
      GuestNeeds needs = needs(status);
      if (needs.isComplete()) {
        limitation = Optional.empty();
      }
      local.follow(needs);
      return reconcile(needs);
    } catch (LeaseFailure e) {
      return new Outcome(false, List.of(), List.of(e), false);
    }
  }

  private Outcome reconcile(GuestNeeds needs) throws LeaseFailure {
    if (!needs.is(Operation.MIGRATION_IN)) {
      copies.lift(); // libvirt asks for no disk of a guest that arrives paused.
    }
    hasWritten |= needs.runs() || (wasAllowedToRun && !needs.is(Operation.MIGRATION_IN));
    if (needs.runs()) {
      restore.cpusRun();
      saveMemo();
    }
    firstDisks = firstDisks.or(() -> Optional.of(new HashSet<>(needs.wanted().keySet())));
    firstDisks.orElseThrow().retainAll(needs.wanted().keySet());
    Role role = role(needs);
    if (role != Role.SHARING && role != Role.UNDECIDED) {
      sharedDisks = Set.of();
    }
    if (role == Role.OWNER && needs.isStarting() && migration.isHeld()) {
      // The guest stands still until libvirt has asked for its last disk, so no I/O may delay that.
      return Outcome.NOTHING_TO_DO;
    }
    List<Wanted> late = new ArrayList<>();
    lostFiles.keySet().removeIf(lease -> held.mode(lease).isEmpty());
    List<LeaseFailure> failures = new ArrayList<>(lostFiles.values());
    for (Wanted wanted : needs.wanted().values()) {
      try {
        if ((role == Role.OWNER || wanted.shared()) && takeMissing(needs, wanted)) {
          late.add(wanted);
        }
        local.lock(List.of(wanted)); // libvirt does not ask for the backing files of a new disk.
      } catch (LeaseFailure e) {
        failures.add(wanted instanceof Wanted.Backing image ? Refusals.ofBacking(image, e) : e);
      }
    }
    if (role == Role.OWNER && memory.hasGaps()) {
      if (needs.runs() && failures.isEmpty() && !sharesOwnDisk(needs)) {
        memory.cpusRun(); // QEMU resumes by itself if it could not send its whole state.
      }
      memory.closeGaps(ownLeases(needs));
      saveMemo();
    }
    boolean isRecorded = recordWriter(needs);
    if (role == Role.SHARING) {
      releaseWhatIsTaken(needs);
    } else if (role == Role.OWNER && migration.isHeld()) {
      takeOverWhatIsLeft(needs).ifPresent(failures::add);
    }
    boolean isDone = giveUpUnneeded(needs, role) && isRecorded && failures.isEmpty();
    boolean waitsForPeer =
        role == Role.UNDECIDED || (role != Role.ARRIVING && sharesOwnDisk(needs));
    if (role == Role.OWNER && failures.isEmpty() && !waitsForPeer) {
      migration.release();
    }
    return new Outcome(needs.runs(), late, failures, isDone && !waitsForPeer);
  }

  /**
   * Updates the records of the last writer, and returns whether that has succeeded. A process whose
   * memory may be stale does not record itself, because that could erase the proof. Nor does a
   * process that has only arrived paused, because its host's file lacks the guest's UEFI variables.
   */
  private boolean recordWriter(GuestNeeds needs) {
    if (needs.is(Operation.START) && needs.isStarting() && !hasWritten) {
      return true; // Writing now would delay the start. The records are updated when it ends.
    }
    return history.update(needs, leases, hasWritten && (needs.runs() || !memory.hasGaps()));
  }

  /**
   * Acquires the missing leases of one image or lease element. Returns whether the guest was
   * without the lease of one of its disks, and has it now.
   */
  private boolean takeMissing(GuestNeeds needs, Wanted wanted) throws LeaseFailure {
    Terms terms = Terms.of(staleProcessCheck(needs), NO_WAIT);
    List<Need> plan = leases.plan(List.of(wanted), terms).getOrDefault(wanted, List.of());
    if (plan.stream().allMatch(held::meets)) {
      return false;
    }
    if (!migration.isHeld()) {
      boolean lacked = leases.heldFor(wanted).isEmpty();
      if (lacked && !wanted.shared() && !memory.hasGaps()) {
        pause.lacksLease();
      }
      leases.take(List.of(wanted), terms);
      // A network disk that is plugged in always gets its lease this way, so that is no news.
      return lacked
          && needs.isDevice(wanted)
          && !Planner.isUnannounced(wanted, needs.status().orElseThrow());
    }
    leases.take(List.of(wanted), terms.withShareEnough(true));
    return false;
  }

  /**
   * Makes the leases exclusive that the source of the migration has left. A ballot for a lease that
   * the source still shares would fail, and only disturb the source.
   */
  private Optional<LeaseFailure> takeOverWhatIsLeft(GuestNeeds needs) {
    try {
      held.strengthen(
          ownLeases(needs).stream()
              .filter(need -> !held.meets(need))
              .filter(need -> isKnownOf(need, all -> all.stream().allMatch(LeaseHolder::local)))
              .toList(),
          Duration.ZERO);
      return Optional.empty();
    } catch (LeaseFailure e) {
      return Optional.of(e);
    }
  }

  private Role role(GuestNeeds needs) {
    return needs.status().map(it -> handover.role(it, sharesOwnDisk(needs))).orElse(Role.OWNER);
  }

  /** Whether the process shares a lease that the guest needs for itself, as in a hand-over. */
  private boolean sharesOwnDisk(GuestNeeds needs) {
    return ownLeases(needs).stream().anyMatch(need -> held.holds(need.id(), HoldMode.SHARED));
  }

  /**
   * Weakens and releases the leases that the process does not need in its role.
   *
   * @return false if something has to be tried again
   */
  private boolean giveUpUnneeded(GuestNeeds needs, Role role) throws LeaseFailure {
    if (role == Role.SHARING || role == Role.YIELDING) {
      boolean _ = recordWriter(needs);
      memory.beforeHandover(
          role == Role.SHARING ? StaleMemory.Kind.OFFERED : StaleMemory.Kind.YIELDED,
          ownLeases(needs));
      saveMemoOrFail();
    }
    Set<ResourceId> unneeded = formerLeases(needs);
    Map<ResourceId, Need> needed = new HashMap<>();
    for (Wanted wanted : needs.wanted().values()) {
      leases.heldFor(wanted).forEach(need -> needed.merge(need.id(), need, Need::stronger));
    }
    unneeded.removeAll(needed.keySet());
    unneeded.remove(migration.id());
    List<ResourceId> tooStrong = new ArrayList<>();
    for (Need need : needed.values()) {
      boolean isOwn = need.mode() == HoldMode.EXCLUSIVE;
      if (isOwn && role == Role.YIELDING) {
        unneeded.add(need.id());
      } else if (held.holds(need.id(), HoldMode.EXCLUSIVE) && (!isOwn || role == Role.SHARING)) {
        tooStrong.add(need.id());
      }
    }
    boolean isDone = held.weaken(tooStrong);
    unneeded.removeIf(lease -> held.mode(lease).isEmpty());
    held.release(unneeded);
    if (!unneeded.isEmpty()) {
      services.startListener().gaveUpLeases();
    }
    return isDone;
  }

  /**
   * The leases that may no longer be needed: all of them, if the guest's needs are known in full.
   */
  private Set<ResourceId> formerLeases(GuestNeeds needs) throws LeaseFailure {
    Set<ResourceId> former = new HashSet<>();
    if (needs.isComplete()) {
      held.all().forEach(lease -> former.add(lease.where().id()));
    }
    leases
        .forgetAllBut(needs)
        .forEach((wanted, plan) -> {
          plan.forEach(need -> former.add(need.id()));
          if (!needs.wanted().containsKey(wanted.key())
              && held.mode(plan.getFirst().id()).isPresent()) {
            plan.forEach(lease -> history.leave(wanted, lease, needs));
            services.log().info(guest + " gave up " + wanted.described());
          }
        });
    return former;
  }

  /**
   * Releases the handed-over leases that the destination of the migration shares by now. The
   * destination takes its shares only when this process has made its images inactive. Only the
   * destination's holder note proves a share, because its mark may still be retracted.
   */
  private void releaseWhatIsTaken(GuestNeeds needs) {
    List<ResourceId> taken =
        ownLeases(needs).stream().filter(this::isTaken).map(Need::id).distinct().toList();
    if (!taken.isEmpty()) {
      memory.destinationMayRun();
      saveMemo();
      held.release(taken);
    }
  }

  private boolean isTaken(Need need) {
    return held.holds(need.id(), HoldMode.SHARED)
        && isKnownOf(need, all -> all.stream().anyMatch(this::isSameGuestElsewhere));
  }

  /** Whether the holder is this guest on another host. */
  private boolean isSameGuestElsewhere(LeaseHolder holder) {
    return !holder.local() && holder.guestUuid().equals(Optional.of(guest.uuid()));
  }
}
