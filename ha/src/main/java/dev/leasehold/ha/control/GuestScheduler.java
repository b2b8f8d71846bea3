// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.LocalProcesses;
import dev.leasehold.ha.ports.OwnLeases;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.ports.RecordProblem;
import dev.leasehold.ha.ports.StoreLoss;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.ha.recorder.PackingSlots;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.Decision;
import dev.leasehold.ha.rules.GuestReason;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.ha.rules.RecordedLeases;
import dev.leasehold.ha.rules.StartAdvice;
import dev.leasehold.ha.worker.ProcessGate;
import dev.leasehold.ha.worker.Work;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Has one {@link GuestController} for each guest that this host knows, and gives each its turn. A
 * round tells the controllers what has changed, and lets those decide that are due, in the order of
 * {@code restart_first}.
 *
 * <p>Two tasks drive it, each about twice a second. One calls {@link #readCluster}, which blocks
 * for as long as the storage does. The other calls {@link #round}, which never waits for shared
 * storage, so the ends of guests are noted even in an outage. Only a round changes the state of a
 * guest, except that a call of libvirt may have the processes observed earlier. Any task may call
 * the other methods.
 */
public final class GuestScheduler {
  /** How often the leases of all processes are listed while no process changes. */
  private static final Duration LIST_LEASES = Duration.ofSeconds(3);

  /** For this long after a change of a process, its leases may follow, as after a migration. */
  private static final Duration SETTLE_TIME = Duration.ofSeconds(20);

  /** For this long after a boot, the silence of libvirt is not reported as a fault. */
  private static final Duration MAX_AUTOSTART = Duration.ofMinutes(10);

  private final Ports ports;
  private final ClusterReader cluster;
  private final long createdAt;
  private final Shared shared;
  private final Tasks.Signal wakeSignal;
  private final Map<UUID, GuestController> controllers = new ConcurrentHashMap<>();
  private final StartQueue queue;
  private final OrderBook book;
  private final RequestDesk desk;

  /** What the engine and the workers have reported, for the next round. */
  private final Queue<Runnable> news = new ConcurrentLinkedQueue<>();

  /** When libvirt last asked about each guest. Its controller must outlast that. */
  private final Map<UUID, Long> askedAt = new ConcurrentHashMap<>();

  /** Whether a task is in {@link #serveAndTidy}. */
  private final AtomicBoolean isServing = new AtomicBoolean();

  /** Whether the cluster was read since {@link #serveAndTidy} has last begun. */
  private final AtomicBoolean hasUnservedRead = new AtomicBoolean();

  private volatile boolean isRetired;
  private volatile boolean isAnyWaiting;
  private volatile boolean haveLeasesChanged;
  private volatile boolean isReadWanted;
  private volatile Optional<ClusterSnapshot> decidedBy = Optional.empty();

  // This object's monitor guards the following fields. No port blocks while it is held.
  private List<GuestProcess> processes = List.of();
  private Set<UUID> withProcess = Set.of();
  private long processesChangedAt;
  private long leasesListedAt;

  // Only the task that calls readCluster() uses the following field.
  private Optional<Long> definitionsListed = Optional.empty();

  // Only the task that calls round() uses the following fields.
  private Optional<ClusterSnapshot> applied = Optional.empty();
  private Optional<Circumstances> circumstances = Optional.empty();

  /** The facts that concern all guests. After a change, every controller decides again. */
  record Circumstances(
      Optional<Member> member,
      boolean mayStart,
      boolean doubtsHeartbeats,
      List<StoreLoss> losses,
      long definitions,
      boolean hasWatchdog,
      Map<Guest, Halt> halts,
      Optional<ClusterFacts> cluster) {}

  /** The parts of a {@link ClusterSnapshot} that concern all guests. */
  record ClusterFacts(
      MembershipView hosts,
      List<Member> offering,
      Map<String, Policy> policies,
      RestartPolicy ha,
      List<String> keys) {}

  /**
   * A guest that has a record, with the last decision about it.
   *
   * @param hasProcess whether the guest has a process on this host
   * @param isStarting whether libvirt is still setting that process up
   */
  public record Status(
      GuestRecord record,
      Decision decision,
      boolean hasHa,
      boolean hasProcess,
      boolean isStarting) {
    /** The time that another host gets to start a guest that was stopped for maintenance. */
    private static final Duration PLANNED_START = Duration.ofMinutes(5);

    /**
     * Whether the guest should run and does not, whichever host is to start it. A guest on an
     * unresponsive host may still run, and a reboot or a cold move may take its usual time.
     *
     * @param nanos the time of the boot-time clock
     */
    public boolean isDown(long nanos, Duration rebootWait) {
      long planned =
          record.run().end().isMaintenance() ? rebootWait.plus(PLANNED_START).toNanos() : 0;
      return decision.isDown()
          || switch (decision.state()) {
            case FAILED -> true;
            case PAUSED -> hasHa && decision.reason() == GuestReason.HALTED;
            case FAILING_OVER, WAITING_FOR_FENCING ->
                decision
                    .downtime()
                    .filter(it -> it.lost().isPresent() && nanos - it.since() >= planned)
                    .isPresent();
            case UNKNOWN -> hasHa && decision.reason() == GuestReason.CRASH_UNRECORDED;
            case RUNNING,
                STOPPING,
                MIGRATING,
                MOVING_COLD,
                STOPPED,
                WAITING_FOR_HOST,
                ACTIVE,
                DELETED ->
                false;
          };
    }
  }

  /** Takes over the notes of the previous daemon, and lists the autostarts after a boot. */
  public GuestScheduler(Ports ports) throws IOException {
    this.ports = ports;
    this.cluster = new ClusterReader(ports);
    this.createdAt = ports.nanos();
    this.wakeSignal = ports.tasks().newSignal();
    this.book = new OrderBook(ports, cluster, wakeSignal::raise, () -> isRetired);
    this.desk = new RequestDesk(ports, book);
    if (ports.requests().isPresent()) {
      desk.restore();
    }
    this.shared =
        new Shared(
            ports,
            cluster,
            new PackingSlots(ports),
            book,
            this::host,
            () -> isRetired,
            wakeSignal::raise,
            news::add,
            this::observeProcesses,
            this::roomFor);
    this.queue = new StartQueue(ports, controllers.values());
    ports
        .notes()
        .readAll(ports.definitions(), ports::warn)
        .forEach((guest, note) -> controllers.put(guest, new GuestController(guest, note, shared)));
  }

  private GuestController controllerOf(UUID guest) {
    return controllers.computeIfAbsent(
        guest, _ -> new GuestController(guest, GuestNote.NONE, shared));
  }

  private GuestController askedController(UUID guest) {
    askedAt.put(guest, ports.nanos());
    return controllerOf(guest);
  }

  /** Returns the MiB that are left for a guest, after a look at the processes as they are now. */
  private synchronized long roomFor(UUID guest) {
    observeProcesses();
    return queue.room() + controllerOf(guest).reservedMemory();
  }

  /** The guests of this host, as the order book sees them during a round. */
  private final class BookedGuests implements OrderBook.Guests {

    @Override
    public List<GuestProcess> processes() {
      Comparator<GuestProcess> order =
          Comparator.comparing((GuestProcess it) -> recordOf(it.guest().uuid()).isEmpty())
              .thenComparingInt(it -> controllerOf(it.guest().uuid()).rank())
              // libvirt would give a fixed port to an earlier guest that takes any port.
              .thenComparing(it -> !it.hasFixedPort())
              .thenComparing(it -> it.guest().name());
      return processes.stream().sorted(order).toList();
    }

    @Override
    public Optional<GuestRecord> recordOf(UUID guest) {
      return controllerOf(guest).record();
    }

    @Override
    public String nameOf(UUID guest) {
      return controllerOf(guest).name();
    }
  }

  private GuestView.Host host() {
    return new GuestView.Host(
        ports.settings(),
        ports.nanos(),
        ports.now(),
        ports.cluster().member(),
        ports.daemon().fireTimeout(),
        ports.daemon().obstacle(),
        ports.starts().canCallLibvirt(),
        isRetired,
        ports.starts().hasLibvirtAnswered(),
        ports.cluster().doubtsHeartbeats(),
        ports.daemon().losses(),
        ports.cluster().extended(Duration.ZERO, Work.TRANSFERS_IN_STEP),
        ports.cluster().renewalInterval());
  }

  // ---- the two tasks ----

  /**
   * Reads the hosts, the records and the policies, if that is due, and has the requests served.
   * Blocks on storage.
   */
  public void readCluster() throws IOException {
    boolean isUrgent = isAnyWaiting || book.isBusy();
    if (isReadWanted) {
      isReadWanted = false;
      isUrgent = true;
    }
    if (cluster.read(isUrgent)) {
      wakeSignal.raise();
      listDefinitions();
      hasUnservedRead.set(true);
    }
    if (cluster.last().filter(it -> !it.keys().isEmpty()).isPresent()
        && isServing.compareAndSet(false, true)) {
      ports.actions().execute(this::serveAndTidy);
    }
  }

  /**
   * Runs on a task of its own. On a lease device, adding or removing a file waits for the guard,
   * which an unresponsive host may hold, and the reading of the cluster must not wait with it.
   */
  private void serveAndTidy() {
    try {
      boolean hasRead = hasUnservedRead.getAndSet(false);
      serveRequests(hasRead);
      if (hasRead) {
        tidy();
      }
    } catch (RuntimeException e) {
      ports.reportBug("the work on requests and old records", e);
    } finally {
      isServing.set(false);
    }
  }

  private void serveRequests(boolean mayHaveNews) {
    if (isRetired || ports.requests().isEmpty()) {
      return;
    }
    try {
      desk.serve(mayHaveNews);
    } catch (IOException e) {
      // Failover does not depend on this, and the command that waits says that it has no reply.
      ports.debug("requests are not served: " + Reason.of(e));
    }
  }

  /** Gives each guest that is defined on this host a controller, even if it has never run. */
  private void listDefinitions() {
    Optional<Long> version = Optional.of(ports.definitions().version());
    if (!version.equals(definitionsListed)) {
      definitionsListed = version;
      Map<UUID, String> names = ports.definitions().names();
      reportInNextRound(() -> {
        names.keySet().forEach(this::controllerOf);
        controllers.forEach(
            (guest, it) -> it.takeDefinedName(Optional.ofNullable(names.get(guest))));
      });
    }
  }

  private void tidy() {
    try {
      ports.store().tidy(ports.machine());
    } catch (IOException e) {
      ports.debug("old records are kept: " + Reason.of(e));
    }
  }

  /** Makes the next {@link #readCluster} read, whether that is due or not. */
  public void wantRead() {
    isReadWanted = true;
  }

  /** Returns the signal that is raised when the next {@link #round} should begin at once. */
  public Tasks.Signal wakeSignal() {
    return wakeSignal;
  }

  /** Runs one round, in which each controller decides for which something has changed or is due. */
  public synchronized void round() {
    for (Runnable next = news.poll(); next != null; next = news.poll()) {
      next.run();
    }
    observeProcesses();

    cluster.checkAge();
    cluster.last().ifPresent(this::apply);
    Optional<ClusterSnapshot> snapshot = cluster.snapshot();
    GuestView.Host host = host();
    long definitions = ports.definitions().version();
    markAllDirtyOnChange(host, snapshot, definitions);
    if (!isRetired) {
      book.beginRound(new BookedGuests());
    }
    book.guests().forEach(guest -> controllerOf(guest).markDirty());
    List<GuestController> due = new ArrayList<>();
    for (GuestController guest : controllers.values()) {
      if (guest.isDue(host.nanos())) {
        due.add(guest);
      }
    }
    queue.beginRound(due, snapshot);
    for (GuestController guest : inOrder(due)) {
      try {
        guest.step(host, snapshot, definitions, queue);
      } catch (RuntimeException e) {
        // A fault in the record of one guest must not hold up the other guests.
        guest.pauseAfterFailure(e);
      }
    }
    isAnyWaiting =
        due.stream().anyMatch(it -> it.decision().flatMap(Decision::downtime).isPresent());
    forgetObsolete(due, host.nanos());
    decidedBy = applied;
  }

  /** Sorts guests as all hosts do. Names are taken first, because an action may change one. */
  private static List<GuestController> inOrder(List<GuestController> due) {
    record StartPosition(int rank, String name, GuestController guest) {}
    return due.stream()
        .map(it -> new StartPosition(it.rank(), it.name(), it))
        .sorted(
            Comparator.comparingInt(StartPosition::rank)
                .thenComparing(StartPosition::name)
                .thenComparing(it -> it.guest().uuid()))
        .map(StartPosition::guest)
        .toList();
  }

  private synchronized void observeProcesses() {
    LocalProcesses.Poll poll = ports.processes().poll();
    List<StoreLoss> losses = ports.daemon().losses();
    poll.exits().forEach(exit -> controllerOf(exit.last().guest().uuid()).noteExit(exit, losses));
    long now = ports.nanos();
    if (!poll.running().equals(processes)) {
      processes = poll.running();
      processesChangedAt = now;
    }
    boolean mayHaveChanged =
        haveLeasesChanged
            || now - processesChangedAt < SETTLE_TIME.toNanos()
            || losses.stream().anyMatch(it -> !it.isOver());
    if (mayHaveChanged || now - leasesListedAt >= LIST_LEASES.toNanos()) {
      haveLeasesChanged = false;
      leasesListedAt = now;
      Map<Integer, List<RecordedLease>> held = OwnLeases.byPid(ports.cluster().ownLeases());
      Map<UUID, GuestProcess> byGuest = new LinkedHashMap<>();
      // QEMU's user can invent a second process of a guest, but no lease for it.
      processes.forEach(it ->
          byGuest.merge(
              it.guest().uuid(),
              it,
              (first, second) -> held.containsKey(first.guest().pid()) ? first : second));
      byGuest.forEach((guest, it) ->
          controllerOf(guest)
              .observe(Optional.of(it), held.getOrDefault(it.guest().pid(), List.of())));
      withProcess.stream()
          .filter(guest -> !byGuest.containsKey(guest))
          .forEach(guest -> controllerOf(guest).observe(Optional.empty(), List.of()));
      withProcess = byGuest.keySet();
    }
  }

  /** Gives each controller its record from a snapshot. */
  private void apply(ClusterSnapshot snapshot) {
    List<GuestRecord> records = snapshot.facts().records();
    boolean isSame = applied.filter(it -> it.facts().records().equals(records)).isPresent();
    if (isSame && applied.orElseThrow().readAt() == snapshot.readAt()) {
      return;
    }
    applied = Optional.of(snapshot);
    Map<UUID, GuestRecord> listed = new HashMap<>();
    records.forEach(record -> listed.put(record.uuid(), record));
    if (!isSame) {
      listed.keySet().forEach(this::controllerOf);
    }
    controllers.forEach((guest, controller) ->
        controller.takeListed(Optional.ofNullable(listed.get(guest)), snapshot));
  }

  /** Makes all controllers decide again after a change that concerns all guests. */
  private void markAllDirtyOnChange(
      GuestView.Host host, Optional<ClusterSnapshot> snapshot, long definitions) {
    Circumstances now =
        new Circumstances(
            host.member(),
            host.mayStart(),
            host.doubtsHeartbeats(),
            host.losses(),
            definitions,
            ports.daemon().hasWatchdog(),
            ports.processes().halts(),
            snapshot.map(it ->
                new ClusterFacts(
                    it.hosts(),
                    it.facts().offers().stream().map(GuestStore.Offer::member).toList(),
                    it.facts().policies(),
                    it.ha(),
                    it.keys())));
    if (!circumstances.equals(Optional.of(now))) {
      circumstances = Optional.of(now);
      controllers.values().forEach(GuestController::markDirty);
    }
  }

  private void forgetObsolete(List<GuestController> decided, long now) {
    for (GuestController guest : decided) {
      controllers.computeIfPresent(
          guest.uuid(), (uuid, it) -> it.isObsolete() && !askedAt.containsKey(uuid) ? null : it);
    }
    askedAt.forEach((guest, at) -> {
      if (now - at > Duration.ofHours(1).toNanos() && askedAt.remove(guest, at)) {
        controllerOf(guest).markDirty();
      }
    });
  }

  // ---- libvirt's calls ----

  /** Returns the gate that checks the start of a process. */
  public ProcessGate gateOf(Guest guest) {
    return askedController(guest.uuid()).gate();
  }

  /**
   * Has the records written at once, because a guest has given up leases. If it ended before its
   * record says that a block job is over, nobody would know which image has its data.
   */
  public void leasesHaveChanged() {
    haveLeasesChanged = true;
    wakeSignal.raise();
  }

  // ---- the engine's calls, which must not block ----

  /**
   * Says why a lease whose file is missing must not be created: a record names a holder on another
   * host, which is not proven dead. The engine itself knows the holders on this host.
   */
  public Optional<String> objectionToCreating(ResourceId missing) {
    Optional<MembershipView> hosts = cluster.last().map(ClusterSnapshot::hosts);
    Optional<Member> me = ports.cluster().member();
    return controllers.values().stream()
        .flatMap(it -> it.record().stream())
        .filter(it -> RecordedLeases.mayHold(it, missing.resource().toString(), hosts))
        .filter(it -> me.filter(own -> it.isUnderHostId(ports.machine(), own)).isEmpty())
        .findFirst()
        .map(it ->
            "guest %s on host %s may still hold it. That host puts the file back within a minute. If that host is powered off, run: leasehold fenced %s"
                .formatted(
                    it.guest().name(),
                    it.run().host(),
                    hosts
                        .map(known -> StartAdvice.hostOperand(it, known))
                        .orElse(Long.toString(it.run().member().hostId()))));
  }

  /** Notes that this host may soon stop the guests of a store that is in an outage. */
  public void leasesAreAtRisk() {
    reportInNextRound(() -> controllers.values().forEach(GuestController::rememberImages));
  }

  /** Notes that this host stops its guests, because an outage of the store has lasted too long. */
  public void outageStopsGuests() {
    List<LeaseSnapshot> leases = ports.cluster().ownLeases();
    Optional<Member> member =
        leases.stream()
            .filter(it -> StoreAddress.isStore(it.where().id().lockspace().toString()))
            .map(LeaseSnapshot::member)
            .findFirst();
    Map<Integer, List<RecordedLease>> held = OwnLeases.byPid(leases);
    member.ifPresent(me ->
        reportInNextRound(() -> controllers.values().forEach(it -> it.noteStopByOutage(held, me))));
  }

  private void reportInNextRound(Runnable report) {
    news.add(report);
    wakeSignal.raise();
  }

  /** Begins no further start, because the daemon is to exit. Records are still kept up to date. */
  public void retire() {
    isRetired = true;
  }

  // ---- what is known; nothing of this touches the storage ----

  /** Returns the cluster as it was read last, however long ago that was. */
  public Optional<ClusterSnapshot> lastSnapshot() {
    return cluster.last();
  }

  /** Returns the snapshot from which {@link #status} was derived, however old that snapshot is. */
  public Optional<ClusterSnapshot> decidedBy() {
    return decidedBy;
  }

  /** Whether a snapshot is recent enough to say something about other hosts. */
  public boolean isCurrent(ClusterSnapshot snapshot) {
    return cluster.isCurrent(snapshot);
  }

  /** Returns the declared memory of the guests that run or start on this host, in MiB. */
  public long committedMemory() {
    return controllers.values().stream().mapToLong(GuestController::committedMemory).sum();
  }

  /** Returns that part of {@link #committedMemory} which belongs to guests without records. */
  public long unrecordedMemory() {
    return controllers.values().stream()
        .filter(it -> it.record().filter(GuestRecord::isListed).isEmpty())
        .mapToLong(GuestController::committedMemory)
        .sum();
  }

  /** Whether a guest is starting on this host, or is migrating to it. */
  public boolean isAnyStarting() {
    return controllers.values().stream()
        .anyMatch(
            it -> it.isStarting() || it.process().filter(GuestProcess::isStarting).isPresent());
  }

  /** Returns the pids of the guests with a connected agent, if other hosts may wait for those. */
  public List<Integer> connectedAgents() {
    if (ports.settings().restarts().groupWait().isZero()) {
      return List.of();
    }
    return controllers.values().stream()
        .flatMap(it -> it.process().stream())
        .filter(GuestProcess::hasConnectedAgent)
        .map(it -> it.guest().pid())
        .sorted()
        .toList();
  }

  /** Returns the guests that have a record, with their states. */
  public List<Status> status() {
    Optional<ClusterSnapshot> snapshot = cluster.last();
    List<Status> all = new ArrayList<>();
    for (GuestController guest : controllers.values()) {
      Optional<GuestController.Shown> shown = guest.shown();
      if (shown.isPresent()) {
        GuestRecord record = shown.get().record();
        boolean hasHa =
            snapshot.filter(it -> it.hasHa(record.uuid(), record.guest().autostart())).isPresent();
        Optional<GuestProcess> process = guest.process();
        boolean isStarting = process.filter(GuestProcess::isStarting).isPresent();
        all.add(new Status(record, shown.get().decision(), hasHa, process.isPresent(), isStarting));
      }
    }
    return all;
  }

  /** Returns what is wrong with the records of this host's guests, sorted by their names. */
  public List<RecordProblem> problems() {
    return controllers.values().stream()
        .flatMap(GuestController::problems)
        .sorted(Comparator.comparing(RecordProblem::guest))
        .toList();
  }

  /** Whether failover takes care of a guest of this host. */
  public boolean failsOver(UUID guest, String name) {
    Optional<Boolean> recorded =
        Optional.ofNullable(controllers.get(guest)).flatMap(GuestController::wasWanted);
    return recorded.orElseGet(() -> hasHa(guest, name));
  }

  private boolean hasHa(UUID guest, String name) {
    boolean autostart =
        ports.definitions().find(guest, name).filter(Definition.Local::hasAutostart).isPresent();
    boolean byDefault = ports.settings().restarts().wants(autostart);
    return cluster.last().map(it -> it.hasHa(guest, autostart)).orElse(byDefault);
  }

  /** Whether a guest has ended here whose record does not say so yet. */
  public boolean hasUnrecordedEnds() {
    return controllers.values().stream().anyMatch(GuestController::hasUnrecordedEnd);
  }

  /**
   * Whether libvirt may be busy with its autostart, so that it is no fault if it does not answer.
   */
  public boolean mayLibvirtBeAutostarting() {
    return !ports.starts().hasLibvirtAnswered()
        && ports.nanos() - createdAt < MAX_AUTOSTART.toNanos()
        && controllers.values().stream().anyMatch(it -> it.note().autostart().isPresent());
  }

  /** Names a guest that is failing over, or that waits for its host to come back. */
  public Optional<String> guestInFailover() {
    Set<GuestState> states = Set.of(GuestState.FAILING_OVER, GuestState.WAITING_FOR_HOST);
    return controllers.values().stream()
        .filter(it -> it.decision().map(Decision::state).filter(states::contains).isPresent())
        .map(GuestController::name)
        .findFirst();
  }

  /** Whether a request is being carried out. */
  public boolean hasJobs() {
    return book.isBusy();
  }
}
