// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.daemon.Service;
import dev.leasehold.daemon.events.EventName;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.guests.domain.DomainStatus;
import dev.leasehold.guests.domain.DomainXml;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.guests.domain.TrustedDefinitions.Vetted;
import dev.leasehold.guests.failover.BackingFiles;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.libvirt.GuestWatch;
import dev.leasehold.guests.libvirt.LibvirtException;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.BiPredicate;

/**
 * Brings the guests of this host back after an outage of a store that has Leasehold's format
 * (docs/guide/outages.md). It starts the guests that were stopped because their leases were lost,
 * unless failover restarts them. {@link GuestWatchService} resumes those that an I/O error has
 * paused.
 *
 * <p>Safety does not depend on this class: libvirt asks for the leases as at any start.
 * Thread-safe.
 */
public final class OutageRecovery implements Service, LeaseListener {
  private static final Duration POLL = Duration.ofSeconds(2);

  private static final Duration BETWEEN_TRIES = Duration.ofSeconds(20);

  /**
   * The most attempts to start a stopped guest, whose storage may come back later than the leases.
   */
  private static final int MOST_STARTS = 10;

  private static final String TOPIC = "stopped-guests";
  private static final RecordKind KIND = new RecordKind("stopped-guest", 1);

  /** A lease, with the version (lver) in which the guest held it. */
  private record Held(String lockspace, String name, String path, long lver) {
    ResourceLocation where() {
      return ResourceLocation.of(ResourceId.of(lockspace, name), DiskLocation.of(path));
    }
  }

  /**
   * The record of a stopped guest on this host's own disk, which survives a reset of the host.
   *
   * @param chains the disks in its last status file, with their backing files, as XML; empty if
   *     they are not known
   */
  private record Stopped(String name, List<String> disks, List<Held> leases, String chains) {
    Fields encode() {
      return new Fields()
          .put("name", name)
          .put("chains", chains)
          .putAll("disk", disks)
          .putItems(
              "lease",
              leases.stream()
                  .map(
                      it ->
                          new Fields()
                              .put("lockspace", it.lockspace())
                              .put("name", it.name())
                              .put("path", it.path())
                              .put("lver", it.lver()))
                  .toList());
    }

    static Stopped decode(Fields fields) throws DamagedRecordException {
      List<Held> leases = new ArrayList<>();
      for (Fields it : fields.items("lease")) {
        leases.add(
            new Held(
                it.text("lockspace"),
                it.text("name"),
                it.text("path"),
                it.get("lver", Long::parseLong)));
      }
      return new Stopped(
          fields.text("name"), fields.all("disk"), leases, fields.find("chains").orElse(""));
    }
  }

  private final DaemonContext context;
  private final LeaseManager manager;
  private final Records memory;
  private final GuestStarter starter;
  private final GuestWatch watch;
  private final BiPredicate<UUID, String> failsOver;

  /** The guests that have just lost their leases, until their records are saved. */
  private final Map<UUID, Stopped> unsaved = new ConcurrentHashMap<>();

  /** The number of failed starts of each guest. Only the recovery thread uses this field. */
  private final Map<UUID, Integer> failures = new HashMap<>();

  /**
   * The {@link Stopped#chains} of each guest, by its name. They are read while the leases are at
   * risk, because libvirt removes a status file as soon as its guest is killed. Only the thread
   * that saves the records uses this field.
   */
  private final Map<String, String> chains = new HashMap<>();

  private final Semaphore losses = new Semaphore(0);

  /** Has a permit when there may be a new record of a stopped guest. */
  private final Semaphore saved = new Semaphore(0);

  private volatile boolean retired;

  /**
   * Creates the service of a daemon that serves libvirt.
   *
   * @param failsOver whether failover takes care of the guest with a UUID and a name
   */
  public OutageRecovery(
      DaemonContext context,
      LeaseholdConfig config,
      GuestWatchService libvirt,
      BiPredicate<UUID, String> failsOver) {
    this.failsOver = failsOver;
    Path state = context.environment().stateDirectory();
    this.context = context;
    this.manager = context.manager();
    this.memory = new LinuxHost(context.ports().storage(), context.clock(), state).memory(TOPIC);
    this.starter = new GuestStarter(context, config, libvirt.libvirt(), () -> retired);
    this.watch = libvirt.watch();
  }

  @Override
  public String name() {
    return "recovery";
  }

  @Override
  public void start() {
    manager.addListener(this);
    // There are two threads, because a start may take minutes, and a loss must be saved before the
    // watchdog fires.
    Threads.start("leasehold-stopped-guests", this::keepSaving);
    Threads.start("leasehold-recovery", this::keepRecovering);
  }

  @Override
  public void retire() {
    retired = true;
  }

  @Override
  public void close() {
    retired = true;
    losses.release();
    saved.release();
  }

  // ---- notifications of the engine ----

  static boolean hasLeaseholdFormat(LeaseManager manager, Name lockspace) {
    return StoreAddress.isStore(lockspace.toString())
        && manager.outages().view(lockspace).filter(OutageView::hasLeaseholdFormat).isPresent();
  }

  @Override
  public void atRisk(Name lockspace, Duration remaining) {
    if (hasLeaseholdFormat(manager, lockspace)) {
      losses.release();
    }
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String words) {
    if (reason != LossReason.EXPIRED || !hasLeaseholdFormat(manager, lockspace)) {
      return;
    }
    ResourceSnapshot now = manager.leases().snapshot();
    for (HolderSnapshot holder : now.holdersIn(lockspace)) {
      List<LeaseSnapshot> own =
          now.leases().stream()
              .filter(lease -> lease.mode() == HoldMode.EXCLUSIVE && lease.diskPath().isPresent())
              .filter(
                  lease -> lease.holders().stream().anyMatch(it -> it.holder().equals(holder.id())))
              .toList();
      // Without an exclusive lease it could not be told whether the guest has run elsewhere.
      if (!own.isEmpty() && !holder.ended()) {
        holder.label().guestUuid().ifPresent(guest -> unsaved.put(guest, stopped(holder, own)));
      }
    }
    losses.release();
  }

  private static Stopped stopped(HolderSnapshot holder, List<LeaseSnapshot> leases) {
    return new Stopped(
        holder.label().name(),
        leases.stream().flatMap(lease -> lease.diskPath().stream()).toList(),
        leases.stream()
            .map(
                it ->
                    new Held(
                        it.where().id().lockspace().toString(),
                        it.where().id().resource().toString(),
                        it.where().disks().getFirst().path(),
                        it.lver()))
            .toList(),
        "");
  }

  private void keepSaving() {
    do {
      losses.acquireUninterruptibly();
      for (UUID guest : List.copyOf(unsaved.keySet())) {
        Optional.ofNullable(unsaved.remove(guest)).ifPresent(stopped -> save(guest, stopped));
      }
      noteChains();
    } while (!retired);
  }

  private void noteChains() {
    List<String> running = LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS);
    for (String name : running) {
      DomainStatus.read(ConfigFiles.RUNNING_GUESTS, name)
          .flatMap(this::chainsIn)
          .ifPresent(found -> chains.put(name, found));
      LocalGuests.forgetLargest(chains, String::length, LibvirtFiles.MOST_BYTES_TOGETHER);
    }
    if (unsaved.isEmpty()) {
      chains.keySet().retainAll(Set.copyOf(running));
    }
  }

  private Optional<String> chainsIn(DomainStatus status) {
    return BackingFiles.lastRun(status, chains.getOrDefault(status.domain().name(), ""));
  }

  private static Optional<DomainXml> parse(String xml) {
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8));
  }

  private void save(UUID guest, Stopped lost) {
    Optional<DomainStatus> status = DomainStatus.read(ConfigFiles.RUNNING_GUESTS, lost.name());
    boolean isSuspended = status.filter(DomainStatus::isSuspended).isPresent();
    String had = status.flatMap(this::chainsIn).orElse(chains.getOrDefault(lost.name(), ""));
    Stopped stopped = new Stopped(lost.name(), lost.disks(), lost.leases(), had);
    try {
      if (!isSuspended && !failsOver.test(guest, stopped.name())) {
        memory.replace(guest.toString(), KIND.encode(stopped.encode()));
        saved.release();
      }
    } catch (IOException e) {
      warn(
          stopped.name(),
          memory.describe(guest.toString()) + " cannot be written: " + Reason.of(e));
    }
  }

  private void warn(String guest, String cause) {
    context.log().warn("guest " + guest + " is not restarted after the outage, because " + cause);
  }

  // ---- after the outage ----

  private void keepRecovering() {
    while (!retired) {
      boolean hasFailed;
      try {
        if (memory.names("").isEmpty()) {
          saved.acquireUninterruptibly();
        }
        hasFailed = !watch.availability().isAway() && startStopped();
      } catch (IOException | RuntimeException e) {
        context.log().warn("guests cannot be recovered after an outage: " + Reason.of(e));
        hasFailed = true;
      }
      context.tasks().sleep(hasFailed ? BETWEEN_TRIES : POLL);
    }
  }

  /** Starts the stopped guests, and returns whether a start has failed. */
  private boolean startStopped() throws IOException {
    boolean hasFailed = false;
    for (String record : memory.names("")) {
      try {
        Optional<Fields> fields = memory.read(record, KIND);
        if (fields.isPresent() && !retired) {
          hasFailed |= !recover(UUID.fromString(record), Stopped.decode(fields.get()));
        }
      } catch (DamagedRecordException | IllegalArgumentException e) {
        warn(record, memory.describe(record) + " is damaged; start the guest by hand");
        memory.remove(record);
      }
    }
    return hasFailed;
  }

  /** Starts a guest once this host has joined its stores again. Returns false if that failed. */
  private boolean recover(UUID guest, Stopped stopped) throws IOException {
    if (!stopped.leases().stream().map(Held::lockspace).allMatch(this::isJoined)) {
      return true;
    }
    Optional<String> fault;
    try {
      Optional<String> obstacle = obstacle(guest, stopped);
      Optional<Vetted> definition = obstacle.isEmpty() ? definitionOf(stopped) : Optional.empty();
      obstacle =
          obstacle.or(
              () -> definition.flatMap(Vetted::unfit).map(why -> why + "; start it by hand"));
      if (obstacle.isPresent()) {
        warn(stopped.name(), obstacle.get());
        forget(guest);
        return true;
      }
      fault = start(stopped, definition.orElseThrow());
      if (fault.isPresent() && noteFailedStart(guest, stopped)) {
        // not counted as a failure, because the leases of this host's last boot have
        // not expired yet
        return false;
      }
    } catch (LeaseException e) {
      fault = Optional.of("one of its leases cannot be read: " + e.detail());
    }
    if (fault.isEmpty()) {
      tell(
          EventName.GUEST_RESTARTED,
          guest,
          stopped.name(),
          "was stopped when a storage outage had lasted too long, and was restarted");
      forget(guest);
    } else if (failures.merge(guest, 1, Integer::sum) >= MOST_STARTS) {
      tell(
          EventName.GUEST_DOWN,
          guest,
          stopped.name(),
          "was stopped by a storage outage, and cannot be started: " + fault.get());
      forget(guest);
    }
    return fault.isEmpty();
  }

  /** Returns why a guest has not started; empty if it has. */
  private Optional<String> start(Stopped stopped, Vetted definition) throws IOException {
    try {
      starter.create(stopped.name(), definition.xml().text());
      return Optional.empty();
    } catch (LibvirtException e) {
      return Optional.of(e.words());
    }
  }

  /** The persistent definition of a guest with the backing files that it had, if it is defined. */
  private static Optional<Vetted> definitionOf(Stopped stopped) throws IOException {
    Optional<DomainXml> persistent =
        LibvirtFiles.read(GuestFiles.DEFINITIONS, stopped.name()).flatMap(OutageRecovery::parse);
    return persistent.isEmpty()
        ? Optional.empty()
        : Optional.of(BackingFiles.asInLastRun(persistent.get(), parse(stopped.chains())));
  }

  /**
   * Notes the lease versions that a failed start has used up, so that they do not look like a run
   * on another host.
   *
   * @return whether one of the leases {@link #isStillHeld}
   */
  private boolean noteFailedStart(UUID guest, Stopped stopped) throws IOException, LeaseException {
    List<Held> leases = new ArrayList<>();
    boolean isAnyHeld = false;
    for (Held lease : stopped.leases()) {
      Name lockspace = Name.of(lease.lockspace());
      LeaderRecord leader = manager.leases().readResource(lease.where());
      boolean isOurs =
          leader.lver() == lease.lver() + 1
              && manager.lockspaces().find(lockspace).stream()
                  .anyMatch(own -> own.spec().hostId() == leader.ownerId());
      leases.add(
          isOurs ? new Held(lease.lockspace(), lease.name(), lease.path(), leader.lver()) : lease);
      isAnyHeld |= isStillHeld(lease.lver(), leader, manager.lockspaces().hostsIfKnown(lockspace));
    }
    memory.replace(
        guest.toString(),
        KIND.encode(
            new Stopped(stopped.name(), stopped.disks(), leases, stopped.chains()).encode()));
    return isAnyHeld;
  }

  /**
   * Whether a lease is still owned, in the guest's version, by a generation of a host that has not
   * been seen to renew and does not count as dead yet.
   *
   * @param lver the version in which the guest had the lease
   */
  static boolean isStillHeld(long lver, LeaderRecord leader, List<HostView> hosts) {
    return !leader.isFree()
        && leader.lver() == lver
        && hosts.stream()
            .filter(host -> host.hostId() == leader.ownerId())
            .filter(host -> host.generation() == leader.ownerGeneration())
            .anyMatch(host -> host.state() == HostState.UNKNOWN || host.state() == HostState.FAIL);
  }

  private boolean isJoined(String lockspace) {
    return manager
        .lockspaces()
        .find(Name.of(lockspace))
        .filter(
            view ->
                view.state() == LockspaceState.JOINED
                    && !view.dead()
                    && view.lastResult().isEmpty())
        .isPresent();
  }

  private Optional<String> obstacle(UUID guest, Stopped stopped) throws LeaseException {
    if (GuestFiles.of(stopped.name()).isPresent()) {
      return Optional.of("it has a process on this host");
    }
    if (!GuestFiles.uuidOf(stopped.name()).equals(Optional.of(guest))
        || !Set.copyOf(GuestFiles.definedDisks(stopped.name()))
            .equals(BackingFiles.withoutDataFiles(stopped.disks(), stopped.chains()))) {
      return Optional.of("it is not defined on this host with the disks that it had");
    }
    for (Held lease : stopped.leases()) {
      if (manager.leases().readResource(lease.where()).lver() != lease.lver()) {
        return Optional.of("somebody has had one of its disks since");
      }
    }
    return Optional.empty();
  }

  private void forget(UUID guest) throws IOException {
    failures.remove(guest);
    memory.remove(guest.toString());
  }

  private void tell(EventName event, UUID guest, String name, String words) {
    Map<String, Object> facts = new TreeMap<>(Map.of("guest", name, "uuid", guest.toString()));
    context.events().add(event, FailoverService.LOCKSPACE, facts, "guest " + name + " " + words);
  }
}
