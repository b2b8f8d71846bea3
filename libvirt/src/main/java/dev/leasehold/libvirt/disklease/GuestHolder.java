// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.disklease.Handover.Role;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainStatus.Operation;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReentrantLock;

/**
 * The QEMU process of one guest. This is the one place that compares the leases that a guest has
 * with those that it needs, and mends the difference.
 *
 * <p><b>The process has the leases of its disks from before QEMU is executed until it cannot write
 * to them any more.</b> What it needs is what libvirt's status file lists, and the {@link
 * Announcements} that the file does not list yet. libvirt's calls are hints to look: they only
 * bracket the time in which the guest's CPUs run, and QEMU uses its images outside that time, too.
 * Only a migration takes leases from a process that lives ({@link Handover}). The engine watches
 * the process, and releases its leases when it has ended.
 *
 * <p>Thread-safe: one command at a time. Commands block on storage.
 */
final class GuestHolder {
  /** For how long the destination of a migration waits for the source to offer the leases. */
  private static final Duration OFFER = Duration.ofSeconds(30);

  /** For how long a process waits for the other process of a migration that is over to end. */
  private static final Duration OTHER_END = Duration.ofSeconds(5);

  /** After a wait of this length, another guest may have come and gone since the checks. */
  private static final Duration CHECKS_EXPIRE = Duration.ofSeconds(1);

  private static final AcquireOptions NO_WAIT = AcquireOptions.DEFAULT.withoutWaiting();

  /** What the guests of a host have in common. */
  record Services(
      LeaseManager manager,
      DiskLeases.World world,
      Planner planner,
      Places places,
      MigrationLeases migrations,
      TimedCalls files,
      String hostName,
      Log log) {}

  /**
   * What a comparison has found.
   *
   * @param runs whether the guest's CPUs run
   * @param late the disks that the guest has been without, and has got now
   * @param failures why the guest still lacks leases
   * @param isSettled whether there is nothing to do until libvirt changes the status file
   */
  record Outcome(boolean runs, List<Wanted> late, List<LeaseFailure> failures, boolean isSettled) {}

  /**
   * What is known at the beginning of a command.
   *
   * @param listed what the status file lists
   * @param wanted the same, with the announcements
   */
  private record View(
      Optional<DomainStatus> status,
      Map<Wanted.Key, Wanted> listed,
      Map<Wanted.Key, Wanted> wanted) {
    boolean is(Operation operation) {
      return status.filter(it -> it.is(operation)).isPresent();
    }

    boolean runs() {
      return status.filter(DomainStatus::isRunning).isPresent();
    }

    /** The files of a block job may be listed a moment before QEMU opens them. */
    boolean isDiskOfGuest(Wanted wanted) {
      return !Planner.isImage(wanted)
          ? !(wanted instanceof Wanted.Backing)
          : status.stream()
              .flatMap(it -> it.domain().disks().stream())
              .anyMatch(disk -> wanted.key().equals(new Wanted.DiskKey(disk.path())));
    }

    boolean isBackingFile(String path) {
      return status.stream()
          .flatMap(it -> it.domain().disks().stream())
          .anyMatch(disk -> disk.backing().contains(path));
    }

    /** Whether a lease that nothing wants is surely not needed. */
    boolean isComplete() {
      return status.filter(it -> it.domain().unresolvedVolumes().isEmpty()).isPresent();
    }
  }

  /** Refuses a lease that the guest does not have yet, by what has happened to its disk. */
  @FunctionalInterface
  private interface Check {
    void require(Wanted wanted, Need lease, Optional<LastWriter> last) throws LeaseFailure;
  }

  private final Services services;
  private final Guest guest;
  private final Processes.Handle process;
  private final HeldLeases leases;
  private final DiskHistory history;
  private final Handover handover;
  private final Need migrationLease;
  private final Announcements announcements = new Announcements();
  private final ReentrantLock turn = new ReentrantLock(true);

  /** The leases of wanted things, where they lie; the first of each list is the thing's own. */
  private final Map<Wanted, List<Need>> plans = new LinkedHashMap<>();

  /** The announcements as the engine has noted them. */
  private String memo;

  /** Whether the guest's CPUs have run in this process, or a snapshot has changed its disks. */
  private boolean hasWritten;

  /** Whether the memory that the process may have got from a file still has to be checked. */
  private boolean mayBeRestored;

  private volatile Optional<DomainStatus.Job> startedBy = Optional.empty();
  private volatile Optional<String> limitation = Optional.empty();

  /**
   * @param memo what the daemon before this one has noted of the process; empty for a new one
   */
  GuestHolder(Services services, Guest guest, HolderId id, Processes.Handle process, String memo) {
    this.services = services;
    this.guest = guest;
    this.process = process;
    LeaseManager manager = services.manager();
    this.leases = new HeldLeases(manager, services.world(), guest, id, services.log());
    this.history =
        new DiskHistory(
            manager, services.world().clock(), services.hostName(), guest, id, process.id());
    this.handover =
        new Handover(
            () -> services.migrations().destination(guest.uuid()).filter(it -> !it.local()));
    this.migrationLease = services.migrations().of(guest.uuid());
    this.memo = memo;
    GuestMemo.decode(memo).forEach(wanted -> announcements.add(wanted, Optional.empty()));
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

  /** Whether the process holds a lease for this thing; no promise about the next moment. */
  boolean has(Wanted.Key key) {
    return !leases.forThing(key).isEmpty();
  }

  /** Whether the process holds any lease. */
  boolean hasAny() throws LeaseFailure {
    turn.lock();
    try {
      return !leases.all().isEmpty();
    } finally {
      turn.unlock();
    }
  }

  /** Why the guest's leases follow libvirt's calls and not the process, if they do. */
  Optional<String> limitation() {
    return limitation;
  }

  /** The guest's status file as it is now; empty if it is missing or of an unknown shape. */
  Optional<DomainStatus> status() {
    return DomainStatus.read(services.world().guests(), guest.name())
        .filter(status -> status.domain().uuid().equals(guest.uuid()));
  }

  /** When libvirt has written the guest's status file. */
  Optional<Instant> statusWritten() {
    return LibvirtFiles.written(services.world().guests(), guest.name());
  }

  /** To be asked when the process has ended: whether libvirt has ended it for a revert. */
  boolean hasSuccessor() {
    return status()
        .filter(status -> status.is(Operation.START) || status.is(Operation.SNAPSHOT))
        .filter(status -> !status.isStarting())
        .filter(status -> startedBy.filter(job -> isSame(job, status.job())).isEmpty())
        .isPresent();
  }

  private static boolean isSame(DomainStatus.Job one, DomainStatus.Job other) {
    return one.operation() == other.operation() && one.started().equals(other.started());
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
    turn.lock();
    try {
      startedBy = Optional.of(status.job());
      View view = view(Optional.of(status));
      if (status.is(Operation.MIGRATION_IN)) {
        prepareArrival(view, status);
      } else if (status.is(Operation.SNAPSHOT) || !inherited.isEmpty()) {
        // A revert puts memory, disks and definition back together, so nothing can be stale.
        take(view.wanted().values(), this::requireNoMigration, waiting(), Duration.ZERO, inherited);
        hasWritten = true;
      } else {
        Optional<SavedMemory> saved =
            services.files().get("the memory of " + guest, () -> SavedMemory.ofStart(guest));
        mayBeRestored = saved.isEmpty();
        Check check = (wanted, lease, last) -> requireFitToStart(wanted, lease, last, saved);
        take(view.wanted().values(), check, waiting(), Duration.ZERO, List.of());
      }
    } finally {
      turn.unlock();
    }
  }

  private AcquireOptions waiting() {
    return AcquireOptions.DEFAULT.reportingTo(
        new WaitsInLog(guest, services.world().clock(), services.log()));
  }

  private void requireFitToStart(
      Wanted wanted, Need lease, Optional<LastWriter> last, Optional<SavedMemory> saved)
      throws LeaseFailure {
    requireNoMigration(wanted, lease, last);
    if (wanted instanceof Wanted.Disk(String path, boolean shared) && !shared) {
      Optional<String> overlay = last.flatMap(history::overlay);
      if (overlay.isPresent()
          && services.files().get(lease.described(), () -> exists(overlay.get()))) {
        throw history.olderDefinition(path, last.orElseThrow());
      }
      if (saved.isPresent()) {
        history.requireUnchangedSince(saved.get(), lease, last);
      }
    }
  }

  private static boolean exists(String image) {
    return !Files.notExists(Path.of(image));
  }

  /**
   * The lease of a migrating guest's disk may be shared or free for a moment, but is spoken for.
   */
  private void requireNoMigration(Wanted wanted, Need lease, Optional<LastWriter> last)
      throws LeaseFailure {
    Optional<UUID> owner = last.map(LastWriter::guest);
    if (owner.isEmpty()
        || (owner.get().equals(guest.uuid()) && isDestination())
        || (wanted.shared() && !last.orElseThrow().overlay().isEmpty())
        || services.migrations().destination(owner.get()).isEmpty()) {
      return;
    }
    // The destination may be silent or just ending: an acquisition waits until that is known.
    Need migration = services.migrations().of(owner.get());
    Optional<Refusal> refusal =
        leases.acquire(List.of(migration.request(HoldMode.SHARED)), waiting(), Duration.ZERO);
    if (refusal.isEmpty()) {
      leases.release(List.of(migration.id()));
    } else if (refusal.get().code().isInUse()) {
      throw Refusals.migrating(lease, last.orElseThrow(), refusal.get());
    }
  }

  /**
   * An incoming QEMU takes every lease that is free: those of backing files, and of disks that the
   * migration copies. The source keeps the disks that both sides share until the switch-over.
   */
  private void prepareArrival(View view, DomainStatus status) throws LeaseFailure {
    List<Wanted> own = view.wanted().values().stream().filter(it -> !it.shared()).toList();
    take(view.wanted().values().stream().filter(Wanted::shared).toList(), waiting());
    Map<Wanted, List<Need>> planned = plan(own, Optional.of((_, _, _) -> {}));
    if (!planned.isEmpty() && services.migrations().isUsable().getAsBoolean()) {
      List<LeaseRequest> request = List.of(migrationLease.request(HoldMode.EXCLUSIVE));
      Optional<Refusal> refusal = leases.acquire(request, waiting(), OTHER_END);
      if (refusal.isPresent() && refusal.get().code().isInUse()) {
        throw Refusals.stillMigrating(guest, refusal.get());
      }
      refusal.ifPresent(why -> services.log().warn(guest + ": " + why.message()));
    }
    List<Refusal> atSource = new ArrayList<>();
    for (List<Need> needs : planned.values()) {
      takeUnlessAtSource(needs).ifPresent(atSource::add);
    }
    // libvirt does not say which disks it copies. But if none is a new one, it copies a shared one.
    long disks = own.stream().filter(wanted -> Planner.isImage(wanted)).count();
    List<Refusal> shared = atSource.stream().filter(Refusals::isOfImage).toList();
    if (status.job().copiesStorage() && disks > 0 && shared.size() >= disks) {
      throw Refusals.copiedOntoItself(shared.getFirst(), services.planner());
    }
  }

  /** Returns the refusal if the source of the migration seems to hold the leases. */
  private Optional<Refusal> takeUnlessAtSource(List<Need> needs) throws LeaseFailure {
    List<LeaseRequest> requests = needs.stream().map(need -> need.request(need.mode())).toList();
    Optional<Refusal> refusal = leases.tryAcquire(requests);
    if (refusal.isPresent()
        && !(refusal.get().code().isInUse()
            && refusal.get().culprit().map(this::mayBeSameGuest).orElse(true))) {
      throw Refusals.of(refusal.get(), List.of(), services.planner());
    }
    return refusal;
  }

  private boolean mayBeSameGuest(LeaseHolder holder) {
    return !holder.local() && holder.guestUuid().map(guest.uuid()::equals).orElse(true);
  }

  // ---- libvirt's calls ----

  /**
   * libvirt asks for one thing: it is about to let QEMU open it, or to start the guest's CPUs.
   *
   * @return whether the guest did not have the thing, or has not run with it yet
   * @throws LeaseFailure if libvirt must not go on
   */
  boolean acquire(Wanted asked) throws LeaseFailure {
    turn.lock();
    try {
      View view = view(status());
      noteLimitation(view);
      Wanted listed = view.listed().get(asked.key());
      boolean isStarting = view.status().filter(DomainStatus::isStarting).isPresent();
      boolean isNew = isStarting;
      // The image of a transient disk is asked for as if the guest were to write to it.
      if (listed != null
          && (asked.shared()
              || !listed.shared()
              || (isStarting && listed instanceof Wanted.Disk))) {
        startCpus(view, view.status().orElseThrow(), listed);
      } else {
        isNew = announce(view, asked);
      }
      services.log().info(guest + " has " + asked.described());
      return isNew;
    } finally {
      turn.unlock();
    }
  }

  private void noteLimitation(View view) {
    if (view.status().isEmpty()) {
      Path file = services.world().guests();
      limitation = Optional.of("its status file in " + file + " is missing or cannot be read");
    } else {
      limitation =
          view.status().get().domain().unresolvedVolumes().stream()
              .findFirst()
              .map(volume -> "only libvirt knows the path of its volume " + volume);
    }
  }

  private boolean announce(View view, Wanted asked) throws LeaseFailure {
    Optional<Wanted> before = announcements.get(asked.key());
    announcements.add(asked, view.status());
    remember(); // before the leases are granted: what cannot be noted is refused
    Wanted wanted = announcements.get(asked.key()).orElseThrow();
    try {
      boolean isNew = before.isEmpty() || !before.get().equals(wanted);
      Check check = view.is(Operation.MIGRATION_IN) ? (_, _, _) -> {} : this::requireNoMigration;
      take(List.of(wanted), check, waiting(), patience(view), List.of());
      return isNew;
    } catch (LeaseFailure e) {
      announcements.remove(asked.key());
      before.ifPresent(known -> announcements.add(known, view.status()));
      remember();
      throw e;
    }
  }

  private static Duration patience(View view) {
    if (view.is(Operation.MIGRATION_IN)) {
      return OFFER;
    }
    return view.is(Operation.MIGRATION_OUT) ? OTHER_END : Duration.ZERO;
  }

  /** The first call gets the guest all its own disks at once: it may be in its downtime. */
  private void startCpus(View view, DomainStatus status, Wanted asked) throws LeaseFailure {
    requireFreshMemory(view, status);
    List<Wanted> all =
        view.listed().values().stream().filter(it -> !it.shared() || it.equals(asked)).toList();
    take(all, staleProcessCheck(view), waiting(), patience(view), List.of());
    handover.cpusStart(status);
    // The destination of a migration is recorded when it runs: until then the source may go on.
    hasWritten |= !status.is(Operation.MIGRATION_IN);
    record(view, hasWritten);
  }

  /** With {@code --bypass-cache} a helper reads the saved memory, so it was not found earlier. */
  private void requireFreshMemory(View view, DomainStatus status) throws LeaseFailure {
    if (!mayBeRestored || !status.isRestored()) {
      return;
    }
    Optional<SavedMemory> saved =
        services.files().get("the memory of " + guest, () -> SavedMemory.managed(guest));
    mayBeRestored = false;
    if (saved.isEmpty()) {
      services
          .log()
          .warn(
              guest
                  + " is restored from a file that is not known here: if somebody else has used"
                  + " its disks since it was saved, end it and start it anew");
      return;
    }
    for (Map.Entry<Wanted, List<Need>> plan : plans.entrySet()) {
      if (!plan.getKey().shared() && view.listed().containsKey(plan.getKey().key())) {
        Need lease = plan.getValue().getFirst();
        history.requireUnchangedSince(saved.get(), lease, history.read(lease));
      }
    }
  }

  private Check staleProcessCheck(View view) {
    return (wanted, lease, last) -> {
      // A guest that runs writes anyway. For a destination the last writer is its own source.
      if (!wanted.shared()
          && !view.runs()
          && !view.is(Operation.MIGRATION_IN)
          && !isDestination()
          && view.listed().containsKey(wanted.key())) {
        history.requireNoLaterWriter(lease, last);
      }
    };
  }

  /**
   * libvirt gives one thing up: the guest's CPUs have stopped, or QEMU has closed the image. The
   * leases stay for as long as the status file lists the thing.
   */
  void release(Wanted.Key key) throws LeaseFailure {
    turn.lock();
    try {
      announcements.withdraw(key);
      View view = view(status());
      if (view.listed().containsKey(key)) {
        handover.cpusStopped(view.status().orElseThrow());
      }
      if (!view.wanted().containsKey(key) && !view.isComplete()) {
        leases.release(leases.forThing(key).stream().map(ResourceLocation::id).toList());
        services.log().info(guest + " gave up " + key.described());
      }
      if (view.status().isPresent()) {
        boolean _ = giveUpUnneeded(view, role(view));
      }
    } finally {
      turn.unlock();
    }
  }

  // ---- the comparison ----

  /** Mends the difference between the guest's leases and its needs. Waits for no other holder. */
  Outcome reconcile() {
    turn.lock();
    try {
      Optional<DomainStatus> status = status();
      if (status.isEmpty() || status.get().state().equals("shutdown")) {
        return new Outcome(false, List.of(), List.of(), true);
      }
      // A start takes its leases by itself, with the checks that a start needs.
      if (status.get().isStarting() && leases.all().isEmpty()) {
        return new Outcome(false, List.of(), List.of(), true);
      }
      return reconcile(view(status));
    } catch (LeaseFailure e) {
      return new Outcome(false, List.of(), List.of(e), false);
    } finally {
      turn.unlock();
    }
  }

  private Outcome reconcile(View view) throws LeaseFailure {
    hasWritten |= view.runs();
    Role role = role(view);
    List<Wanted> late = new ArrayList<>();
    List<LeaseFailure> failures = new ArrayList<>();
    for (Wanted wanted : view.wanted().values()) {
      try {
        if ((role == Role.OWNER || wanted.shared()) && mend(view, wanted)) {
          late.add(wanted);
        }
      } catch (LeaseFailure e) {
        failures.add(e);
      }
    }
    boolean isDone = giveUpUnneeded(view, role) && record(view, hasWritten);
    boolean hasAll = failures.isEmpty() && role == Role.OWNER && !sharesOwnDisk(view);
    if (hasAll && isDestination()) {
      leases.release(List.of(migrationLease.id()));
    }
    boolean waitsForPeer = role != Role.ARRIVING && sharesOwnDisk(view);
    return new Outcome(view.runs(), late, failures, failures.isEmpty() && isDone && !waitsForPeer);
  }

  /** Returns whether the guest ran without the lease of a disk, and has it now. */
  private boolean mend(View view, Wanted wanted) throws LeaseFailure {
    List<Need> needs = plan(List.of(wanted), Optional.empty()).getOrDefault(wanted, List.of());
    if (needs.stream().allMatch(leases::meets)) {
      return false;
    }
    boolean lacks = leases.mode(needs.getFirst().id()).isEmpty();
    if (isDestination() && !wanted.shared()) {
      take(List.of(wanted), NO_WAIT);
      for (Need need : needs) {
        // A ballot that must fail would disturb the source, which still shares the lease.
        if (!leases.meets(need)
            && services.migrations().holders(need.where()).stream().allMatch(LeaseHolder::local)) {
          leases.strengthen(need, Duration.ZERO);
        }
      }
      return false;
    }
    take(List.of(wanted), staleProcessCheck(view), NO_WAIT, Duration.ZERO, List.of());
    return lacks && view.isDiskOfGuest(wanted);
  }

  /**
   * Works out what the guest wants now.
   *
   * @throws LeaseFailure if its leases are not known yet, because the daemon was restarted
   */
  private View view(Optional<DomainStatus> status) throws LeaseFailure {
    List<GrantedLease> _ = leases.all();
    Map<Wanted.Key, Wanted> listed = status.map(services.planner()::wanted).orElse(Map.of());
    announcements.expire(status, listed);
    remember();
    Map<Wanted.Key, Wanted> wanted = new LinkedHashMap<>(listed);
    announcements.all().forEach(announced -> Planner.add(wanted, announced));
    return new View(status, listed, wanted);
  }

  private void remember() {
    String now = GuestMemo.encode(announcements.all());
    if (!now.equals(memo)) {
      services.manager().leases().remember(leases.id(), now);
      memo = now;
    }
  }

  private Role role(View view) {
    return view.status().map(it -> handover.role(it, sharesOwnDisk(view))).orElse(Role.OWNER);
  }

  /** Whether the process holds the guest's migration lease. */
  private boolean isDestination() {
    return leases.mode(migrationLease.id()).isPresent();
  }

  /** Whether the process shares a lease that the guest needs for itself, as in a hand-over. */
  private boolean sharesOwnDisk(View view) {
    return view.wanted().values().stream()
        .filter(wanted -> !wanted.shared())
        .flatMap(wanted -> heldFor(wanted).stream())
        .anyMatch(need -> leases.mode(need.id()).equals(Optional.of(HoldMode.SHARED)));
  }

  // ---- which leases a thing needs, and where they lie ----

  /**
   * The leases of these things; a thing that needs none is left out.
   *
   * @param check present if the caller waits for a lockspace to be joined; it is asked before a
   *     free lease moves to another store, where its records are lost
   */
  private Map<Wanted, List<Need>> plan(Collection<Wanted> things, Optional<Check> check)
      throws LeaseFailure {
    plans.values().removeIf(needs -> needs.stream().anyMatch(it -> leases.mode(it.id()).isEmpty()));
    Map<Wanted, List<Need>> found = new LinkedHashMap<>();
    for (Wanted wanted : things) {
      List<Need> needs = plans.containsKey(wanted) ? plans.get(wanted) : planAnew(wanted, check);
      if (!needs.isEmpty()) {
        plans.put(wanted, needs);
        found.put(wanted, needs);
      }
    }
    return found;
  }

  private List<Need> planAnew(Wanted wanted, Optional<Check> check) throws LeaseFailure {
    try {
      List<Need> needs = services.planner().needs(wanted);
      if (needs.isEmpty()) {
        return needs;
      }
      if (wanted instanceof Wanted.Element element) {
        services.places().requireJoined(element, check.isPresent());
        return needs;
      }
      if (check.isEmpty()) {
        return services.places().find(needs, this);
      }
      Need own = needs.getFirst();
      return services
          .places()
          .locate(
              needs,
              this,
              () -> {
                check.get().require(wanted, own, history.read(own));
                return true;
              });
    } catch (LeaseFailure e) {
      // What the guest has stays its own, though it could not be granted now: libvirt ends a guest
      // that is refused at a reboot.
      List<Need> held = heldFor(wanted);
      if (held.isEmpty()) {
        throw e;
      }
      return held;
    }
  }

  /**
   * The leases that the process holds for a thing. They may differ from those that it needs, such
   * as after a change of the configuration; then it keeps them until it has the others.
   */
  private List<Need> heldFor(Wanted wanted) {
    List<Need> planned = plans.getOrDefault(wanted, List.of());
    if (!planned.isEmpty() && planned.stream().allMatch(it -> leases.mode(it.id()).isPresent())) {
      return planned;
    }
    HoldMode mode = wanted.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE;
    Optional<String> disk =
        wanted.key() instanceof Wanted.DiskKey(String path) ? Optional.of(path) : Optional.empty();
    return leases.forThing(wanted.key()).stream()
        .map(where -> new Need(where, mode, Optional.empty(), disk))
        .toList();
  }

  /** Where the lease of a disk is that the process holds under this name. */
  Optional<ResourceLocation> held(Name lease) throws LeaseFailure {
    return leases.all().stream()
        .map(GrantedLease::where)
        .filter(where -> Place.isOfDisks(where.id().lockspace().toString()))
        .filter(where -> where.id().resource().sameName(lease))
        .findFirst();
  }

  // ---- taking leases ----

  private void take(Collection<Wanted> things, AcquireOptions options) throws LeaseFailure {
    take(things, (_, _, _) -> {}, options, Duration.ZERO, List.of());
  }

  /**
   * Gives the process the leases of all these things, or of none.
   *
   * @param sameGuest for how long to wait for another process of this guest to give them up
   * @param inherited leases of its predecessor, which are to be adopted
   */
  private void take(
      Collection<Wanted> things,
      Check check,
      AcquireOptions options,
      Duration sameGuest,
      List<GrantedLease> inherited)
      throws LeaseFailure {
    Optional<Check> waits =
        options.choices().contains(Choice.OWNER_NOWAIT) ? Optional.empty() : Optional.of(check);
    Map<Wanted, List<Need>> planned = plan(things, waits);
    try {
      takePlanned(planned, check, options, sameGuest, inherited);
    } catch (LeaseFailure e) {
      if (e.kind() == LeaseFailure.Kind.ELSEWHERE && services.places().areSeveralByNow()) {
        // Another host has moved the lease in this moment, or to a store that is new to this one.
        takePlanned(plan(things, waits), check, options, sameGuest, inherited);
        return;
      }
      if (planned.values().stream()
          .flatMap(List::stream)
          .anyMatch(
              need -> services.manager().lockspaces().find(need.id().lockspace()).isEmpty())) {
        // The lockspace was left meanwhile, because its file is gone: planning again says so.
        Map<Wanted, List<Need>> _ = plan(things, waits);
      }
      throw e;
    }
  }

  private void takePlanned(
      Map<Wanted, List<Need>> planned,
      Check check,
      AcquireOptions options,
      Duration sameGuest,
      List<GrantedLease> inherited)
      throws LeaseFailure {
    // A destination shares its disks with the source until that has given them up.
    boolean sharesFirst = isDestination();
    Map<ResourceId, Need> missing = new LinkedHashMap<>();
    Map<Wanted, Need> unchecked = new LinkedHashMap<>();
    for (Map.Entry<Wanted, List<Need>> plan : planned.entrySet()) {
      boolean isOffered = sharesFirst && announcements.get(plan.getKey().key()).isEmpty();
      for (Need need : plan.getValue()) {
        Need now = isOffered ? need.shared() : need;
        if (leases.meets(now)) {
          leases.requireValid(now);
        } else {
          services.places().requireSteady(now.id().lockspace().toString());
          missing.merge(now.id(), now, Need::stronger);
          unchecked.putIfAbsent(plan.getKey(), plan.getValue().getFirst());
        }
      }
    }
    require(check, unchecked);
    long checked = services.world().clock().bootNanos();
    List<Need> fresh =
        missing.values().stream().filter(it -> leases.mode(it.id()).isEmpty()).toList();
    Optional<Refusal> refusal =
        leases.acquire(
            fresh.stream().map(need -> need.request(firstMode(need, inherited))).toList(),
            inherited.isEmpty() ? options : options.with(Choice.ORPHAN),
            sameGuest);
    if (refusal.isPresent()) {
      throw Refusals.of(refusal.get(), planned.keySet(), services.planner());
    }
    List<ResourceId> strengthened = new ArrayList<>();
    try {
      for (Need need : missing.values()) {
        if (!leases.meets(need)) {
          leases.strengthen(need, sameGuest);
          strengthened.add(need.id());
        }
      }
      if (services.world().clock().bootNanos() - checked > CHECKS_EXPIRE.toNanos()) {
        require(check, unchecked);
      }
    } catch (LeaseFailure e) {
      strengthened.forEach(leases::weaken);
      leases.release(fresh.stream().map(Need::id).toList());
      throw e;
    }
  }

  /** An inherited lease can be adopted only in the mode that it has. */
  private static HoldMode firstMode(Need need, List<GrantedLease> inherited) {
    return inherited.stream()
        .filter(lease -> lease.where().id().equals(need.id()))
        .map(GrantedLease::mode)
        .findFirst()
        .orElse(need.mode());
  }

  private void require(Check check, Map<Wanted, Need> things) throws LeaseFailure {
    for (Map.Entry<Wanted, Need> thing : things.entrySet()) {
      check.require(thing.getKey(), thing.getValue(), history.read(thing.getValue()));
    }
  }

  // ---- giving leases up ----

  /**
   * Weakens and releases the leases that the process does not need in its role.
   *
   * @return false if something has to be tried again
   */
  private boolean giveUpUnneeded(View view, Role role) throws LeaseFailure {
    if (role == Role.OFFERING || role == Role.YIELDING) {
      // Whoever finds another process in the record later knows that the guest has run there.
      boolean _ = record(view, true);
    }
    Set<ResourceId> unneeded = new HashSet<>();
    if (view.isComplete()) {
      leases.all().forEach(lease -> unneeded.add(lease.where().id()));
    }
    for (Wanted former : List.copyOf(plans.keySet())) {
      if (!former.equals(view.wanted().get(former.key()))) {
        List<Need> needs = plans.remove(former);
        needs.forEach(need -> unneeded.add(need.id()));
        leave(view, former, needs.getFirst());
      }
    }
    Map<ResourceId, Need> needed = new HashMap<>();
    for (Wanted wanted : view.wanted().values()) {
      heldFor(wanted).forEach(need -> needed.merge(need.id(), need, Need::stronger));
    }
    unneeded.removeAll(needed.keySet());
    unneeded.remove(migrationLease.id());
    boolean isDone = true;
    for (Need need : needed.values()) {
      boolean isOwn = need.mode() == HoldMode.EXCLUSIVE;
      Optional<HoldMode> mode = leases.mode(need.id());
      if (isOwn && (role == Role.YIELDING || (role == Role.OFFERING && wasTaken(need, mode)))) {
        unneeded.add(need.id());
      } else if (mode.equals(Optional.of(HoldMode.EXCLUSIVE))
          && (!isOwn || role == Role.OFFERING)) {
        isDone &= leases.weaken(need.id());
      }
    }
    unneeded.removeIf(lease -> leases.mode(lease).isEmpty());
    leases.release(unneeded);
    return isDone;
  }

  /** The destination shares a lease only when this process has made its images inactive. */
  private boolean wasTaken(Need need, Optional<HoldMode> mode) {
    return mode.equals(Optional.of(HoldMode.SHARED))
        && services.migrations().holders(need.where()).stream().anyMatch(handover::isDestination);
  }

  /** The guest does not use an image any more, or uses it in another way. */
  private void leave(View view, Wanted wanted, Need lease) {
    if (view.wanted().containsKey(wanted.key()) || leases.mode(lease.id()).isEmpty()) {
      return;
    }
    try {
      if (wanted instanceof Wanted.Backing image) {
        history.recordOverlay(image.path(), lease, "");
      }
    } catch (LeaseException e) {
      services.log().warn(guest + ": the record of " + lease.described() + ": " + e.detail());
    }
    lease.disk().ifPresent(history::forget);
    services.log().info(guest + " gave up " + wanted.described());
  }

  // ---- the records of the last writer ----

  /**
   * Brings the records in the guest's leases up to date.
   *
   * @param writes whether this process is to be recorded as the writer of the guest's disks
   * @return false if a record could not be written
   */
  private boolean record(View view, boolean writes) {
    List<Runnable> jobs = new ArrayList<>();
    Set<String> failed = ConcurrentHashMap.newKeySet();
    for (Wanted wanted : view.listed().values()) {
      List<Need> needs = heldFor(wanted);
      if (needs.isEmpty()) {
        continue;
      }
      if (writes && wanted instanceof Wanted.Disk(String path, boolean shared) && !shared) {
        // The base of a commit is written to, but stays the backing file of the guest's overlay.
        if (!history.isRecorded(path, "") && !view.isBackingFile(path)) {
          jobs.add(() -> write(path, failed, () -> history.recordRun(path, needs.getFirst())));
        }
      } else if (wanted instanceof Wanted.Backing(String path, Wanted.Disk disk)
          && Planner.isLasting(disk)
          && !history.isRecorded(path, disk.path())) {
        jobs.add(
            () ->
                write(
                    path,
                    failed,
                    () -> history.recordOverlay(path, needs.getFirst(), disk.path())));
      }
    }
    Tasks tasks = services.world().tasks();
    tasks.runAll("records of " + guest, jobs);
    return failed.isEmpty();
  }

  @FunctionalInterface
  private interface Writing {
    void run() throws LeaseException;
  }

  /** The guest runs without the record, which is tried again. */
  private void write(String image, Set<String> failed, Writing writing) {
    try {
      writing.run();
    } catch (LeaseException e) {
      failed.add(image);
      services.log().debug(guest + ": the record of disk " + image + ": " + e.detail());
    }
  }

  // ---- a store that replaces another one ----

  /** Returns when the command has ended that may be under way. */
  void awaitTurn() {
    turn.lock();
    try {
      services.log().debug(guest + " has no request under way");
    } finally {
      turn.unlock();
    }
  }

  /**
   * Takes the leases that the process has in one store in another store, too, and only then gives
   * the old ones back. May be broken off anywhere, and done again.
   *
   * @param from the lockspace of the old store
   */
  void move(String from, LockspaceKeeper keeper) {
    if (!turn.tryLock()) {
      return; // the next scan will do
    }
    try {
      List<GrantedLease> old =
          leases.all().stream()
              .filter(lease -> lease.where().id().lockspace().sameName(Name.of(from)))
              .toList();
      if (!old.isEmpty()) {
        keeper.await(); // fails if the move is being given up
        move(old, keeper.place());
      }
    } catch (LeaseFailure e) {
      services.log().warn(guest + " keeps its leases where they are for now: " + e.words());
    } finally {
      turn.unlock();
    }
  }

  private void move(List<GrantedLease> old, Place to) throws LeaseFailure {
    View view = view(status());
    List<ResourceId> ids = old.stream().map(lease -> lease.where().id()).toList();
    Map<ResourceId, LeaseRequest> requests = new HashMap<>();
    for (Need need : view.wanted().values().stream().flatMap(it -> heldFor(it).stream()).toList()) {
      if (ids.contains(need.id())) {
        Need moved = services.planner().creatable(need).in(to);
        HoldMode mode =
            leases.mode(moved.id()).or(() -> leases.mode(need.id())).orElse(need.mode());
        requests.put(moved.id(), moved.request(mode));
      }
    }
    Optional<Refusal> refusal =
        leases.acquire(List.copyOf(requests.values()), NO_WAIT, Duration.ZERO);
    if (refusal.isPresent()) {
      throw Refusals.of(refusal.get(), List.of(), services.planner());
    }
    plans.replaceAll(
        (_, needs) -> needs.stream().map(it -> ids.contains(it.id()) ? it.in(to) : it).toList());
    requests.values().forEach(request -> request.diskPath().ifPresent(history::forget));
    services.log().info(guest + " has its leases in " + to.path() + " now");
    Name lockspace = Name.of(to.lockspace());
    leases.release(
        ids.stream()
            .filter(id -> leases.mode(new ResourceId(lockspace, id.resource())).isPresent())
            .toList());
    boolean _ = record(view, hasWritten);
  }
}
