// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.PlaceholderClaim;
import dev.leasehold.daemon.libvirt.ClusterService;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.host.ControlledStarts;
import dev.leasehold.ha.host.DefinitionFiles;
import dev.leasehold.ha.host.GuestStarter;
import dev.leasehold.ha.host.HostConnections;
import dev.leasehold.ha.host.HostFitness;
import dev.leasehold.ha.host.HostOffers;
import dev.leasehold.ha.host.LibvirtGuestList;
import dev.leasehold.ha.host.LibvirtMoves;
import dev.leasehold.ha.host.LocalGuests;
import dev.leasehold.ha.host.ThisMachine;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.HostLoad;
import dev.leasehold.ha.ports.GuestNotes;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.PublishedAlarms;
import dev.leasehold.ha.record.PublishedGuests;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.ha.rules.ClusterSnapshot;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.check.LockSocket;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.GuestHistory;
import dev.leasehold.report.status.GuestSource;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Runs the controllers of guests ({@link GuestScheduler}) on a member of a cluster. The service
 * uses platform threads, because the JDK's file calls block the carrier of a virtual thread, and
 * all requests share those carriers. Thread-safe.
 */
public final class FailoverService extends Service implements LeaseListener, GuestSource {

  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

  /** How often the failover check and this host's offer are updated while no record changes. */
  private static final Duration CHECK_INTERVAL = Duration.ofSeconds(1);

  /** How often the {@link SpaceReserve} is told of this host's guests. */
  private static final Duration RESERVE_INTERVAL = Duration.ofSeconds(3);

  /** How often the {@link MigrationProbe} is told of the other hosts. */
  private static final Duration PROBE_INTERVAL = Duration.ofSeconds(5);

  /** The least pause between two rounds, because a hostile QEMU can trigger rounds at any rate. */
  private static final Duration MIN_PAUSE = Duration.ofMillis(10);

  /**
   * How long a shutdown of the host waits for the last guest records to be written. systemd allows
   * 45 s in all.
   */
  private static final Duration LAST_RECORDS = Duration.ofSeconds(20);

  private final LeaseholdConfig config;
  private final ClusterService cluster;
  private final GuestWatchService libvirt;
  private final HostFitness fitness;
  private final DaemonSite site;
  private final MigrationProbe migrations;
  private final Tasks.Signal readWanted;
  private final Tasks.Signal checkWanted;
  private final Tasks.Signal offerWanted;

  /** The fault that keeps a thread from its work, by the name of the thread. */
  private final Map<String, Problem> faults = new ConcurrentHashMap<>();

  private volatile Optional<Controllers> controllers = Optional.empty();
  private volatile Optional<ClusterOverview> overview = Optional.empty();
  private volatile Optional<UUID> clusterId = Optional.empty();
  private volatile Supplier<Set<Guest>> leftPaused = Set::of;
  private volatile boolean areGuestsListed;
  private volatile boolean retired;

  /** The guests in the previous daemon's last offer. Only the thread of the offers uses this. */
  private Optional<PublishedGuests> previousGuests = Optional.empty();

  /** The scheduler, and the processes that it follows. */
  private record Controllers(GuestScheduler scheduler, LocalGuests guests) {}

  /** The callback for unresponsive hosts whose guests wait for a restart. */
  @FunctionalInterface
  public interface Fencing {
    /**
     * Says that the leases of an unresponsive host are needed.
     *
     * @param until when those leases expire, in nanoseconds of the boot-time clock
     */
    void wanted(Member host, long until);
  }

  /** Creates the service of a daemon that serves libvirt. */
  public FailoverService(DaemonContext context, LeaseholdConfig config, ClusterService cluster) {
    super(context, "restarts");
    this.config = config;
    this.cluster = cluster;
    this.libvirt = new GuestWatchService(context, config, this::failsOver, DiskRemedy.START);
    this.fitness =
        new HostFitness(
            () -> LockSocket.unasked(config), libvirt.watch(), context.clock()::bootNanos);
    this.readWanted = context.tasks().newSignal();
    this.checkWanted = context.tasks().newSignal();
    this.offerWanted = context.tasks().newSignal();
    this.site = new DaemonSite(context, config, fitness);
    String here = config.hostName().orElseGet(HostName::current);
    this.migrations =
        new MigrationProbe(
            here,
            new HostConnections(config.maintenance(), here)::fault,
            cluster::hasExchangedSshKeysWith,
            context.clock()::bootNanos);
    context.events().incidents().takeTurnsWith(() -> overview.flatMap(ClusterOverview::peers));
  }

  /**
   * Starts the service. A failure is reported but not thrown, because guests need their leases more
   * than they need failover.
   */
  @Override
  public void start() {
    try {
      startControllers();
    } catch (IOException e) {
      fault(
          "start",
          "%s: %s; fix that and restart the daemon".formatted(e.getMessage(), Reason.of(e)));
    }
  }

  private void startControllers() throws IOException {
    Path state = context.environment().stateDirectory();
    ThisMachine machine = ThisMachine.of(state, config, cluster.host().networkCards());
    Ports.Settings settings =
        new Ports.Settings(
            machine.id(),
            machine.name(),
            config.diskLeaseDir(),
            config.restarts(),
            config.maintenance().rebootWait(),
            autostartDelay(),
            new KnownStore(cluster.host(), cluster.cluster().store()).ownMembers());
    GuestStore store = openStore(state);
    LocalGuests guests =
        new LocalGuests(
            config,
            context.ports().processes(),
            context.clock(),
            libvirt.watch(),
            () -> leftPaused.get(),
            context.log()::info);
    DefinitionFiles definitions =
        new DefinitionFiles(config, state, context.clock(), context.log()::info);
    definitions.openFirmwareNotes();
    Ports ports =
        new Ports(
            settings,
            context.clock(),
            context.tasks(),
            actionThreads(),
            cluster.cluster().watch(),
            store,
            openNotes(state),
            guests,
            definitions,
            guestStarter(context, config, libvirt, cluster, this::isClosed),
            Optional.of(requesting(store, machine, state)),
            site);
    GuestScheduler scheduler = new GuestScheduler(ports);
    cluster.countGuestsBy(scheduler::committedMemory);
    guests.onExit(scheduler.wakeSignal()::raise);
    controllers = Optional.of(new Controllers(scheduler, guests));
    context.manager().addListener(this);
    context.manager().leases().guardCreation(scheduler::objectionToCreating);
    Records hostRecords = cluster.cluster().store().records();
    FailoverOutlook outlook =
        new FailoverOutlook(
            context, config, store, ports, hostRecords, libvirt.libvirt(), site.refusals());
    ClusterOverview shown =
        new ClusterOverview(context.manager(), ports, scheduler, Optional.of(outlook));
    overview = Optional.of(shown);

    LibvirtGuestList list =
        new LibvirtGuestList(
            ConfigFiles.LIBVIRT.resolve("qemu"), ConfigFiles.RUNNING_GUESTS, config.localDisks());
    repeatOrWake(
        "libvirt", CHECK_INTERVAL, () -> listGuests(list, shown), context.tasks().newSignal());
    HostOffers offers = new HostOffers(ports, scheduler, store, config.fenceCommand().isPresent());
    updateFitness();
    repeatOrWake("check", CHECK_INTERVAL, () -> check(outlook, scheduler), checkWanted);
    repeatOrWake(
        "offers",
        CHECK_INTERVAL,
        () -> {
          if (!retired) {
            PublishedAlarms alarms = context.events().incidents().published();
            offers.update(
                outlook.verdicts(),
                outlook.diskFault(),
                new Bulletin(alarms, publishedGuests(shown, ports, store)));
            shown.take(offers.survey(), store);
          }
        },
        offerWanted);
    SpaceReserve reserve =
        new SpaceReserve(cluster.cluster().store(), store, site::claim, context.clock()::bootNanos);
    repeatOrWake(
        "reserve",
        RESERVE_INTERVAL,
        () -> reserveSpace(reserve, ports, scheduler),
        context.tasks().newSignal());
    if (config.maintenance().usesOurSsh()) {
      repeatOrWake(
          "migrations",
          PROBE_INTERVAL,
          () -> probeMigrations(scheduler),
          context.tasks().newSignal());
    }
    repeatOrWake("cluster", POLL_INTERVAL, () -> readCluster(scheduler, shown), readWanted);
    repeatOrWake("guests", POLL_INTERVAL, () -> runRound(scheduler), scheduler.wakeSignal());
  }

  private void probeMigrations(GuestScheduler scheduler) {
    Optional<ClusterSnapshot> snapshot = withRecords().filter(scheduler::isCurrent);
    if (snapshot.isPresent() && !retired) {
      FailoverFacts facts = snapshot.get().facts();
      migrations.update(
          facts.offers().stream().map(GuestStore.Offer::host).collect(Collectors.toSet()),
          facts.liveOffers().stream()
              .filter(it -> it.obstacle().isEmpty())
              .filter(it -> snapshot.get().hosts().liveness(it.member()).isLive())
              .map(GuestStore.Offer::host)
              .collect(Collectors.toSet()));
    }
  }

  private void listGuests(LibvirtGuestList list, ClusterOverview shown) {
    shown.unrecorded().take(list.read(context.clock().wallTime()));
    areGuestsListed = true;
  }

  private void reserveSpace(SpaceReserve reserve, Ports ports, GuestScheduler scheduler) {
    if (!retired && ports.cluster().member().isPresent()) {
      reserve.update(
          scheduler.status().stream()
              .map(guest -> guest.record())
              .filter(
                  it -> it.wantsFailover() && it.run().machine().equals(ports.settings().machine()))
              .toList());
    }
  }

  private void readCluster(GuestScheduler scheduler, ClusterOverview shown) throws IOException {
    Optional<FailoverFacts> before = scheduler.lastSnapshot().map(ClusterSnapshot::facts);
    scheduler.readCluster();

    scheduler
        .lastSnapshot()
        .filter(now -> before.filter(now.facts()::hasSameGuestsAndPolicies).isEmpty())
        .ifPresent(_ -> checkWanted.raise());
    shown.reportUnresponsiveHosts(context.events().hosts());
  }

  private void runRound(GuestScheduler scheduler) {
    scheduler.round();
    updateFitness();
  }

  private void updateFitness() {
    Controllers all = controllers.orElseThrow();
    fitness.update(all.scheduler()::mayLibvirtBeAutostarting, all.guests()::isHostShuttingDown);
  }

  /**
   * Returns the guests for this host's offer. Before the first offer replaces that of the previous
   * daemon, this reads which guests ran then.
   */
  private PublishedGuests publishedGuests(ClusterOverview shown, Ports ports, GuestStore store) {
    if (previousGuests.isEmpty() && ports.cluster().member().isPresent()) {
      try {
        previousGuests =
            store.offers().stream()
                .filter(it -> it.machine().equals(ports.settings().machine()))
                .map(it -> it.bulletin().guests())
                .findFirst()
                .or(() -> Optional.of(PublishedGuests.NONE));
        shown.unrecorded().recall(previousGuests.orElseThrow(), context.clock().wallTime());
      } catch (IOException e) {
        // The update of the offer reports a fault of the key or of the storage.
      }
    }
    if (!areGuestsListed) {
      return previousGuests.orElse(PublishedGuests.NONE);
    }
    return PublishedGuests.of(shown.ownUnrecorded().stream().map(this::withProtection).toList());
  }

  private Listed withProtection(Listed guest) {
    Problem noLeases = ProblemKind.GUEST_WITHOUT_LEASES.ofGuest(guest.name());
    return context.problems().isOpen(noLeases) ? guest.unprotected() : guest;
  }

  /** Jobs are not kept on the system disk, whose failure may be the reason for a drain. */
  private Ports.Requesting requesting(GuestStore store, ThisMachine machine, Path state)
      throws IOException {
    // A daemon that runs beside the host's own daemon must leave that daemon's jobs alone.
    Path directory =
        context.environment().privileged() && Files.isDirectory(LastStart.directory())
            ? LibvirtMoves.usualDirectory()
            : context.environment().runDirectory().resolve("leasehold.requests");
    makePrivate(directory);
    return new Ports.Requesting(
        store.requests(),
        LibvirtMoves.recordsIn(directory),
        new LibvirtMoves(
            config, machine.name(), state, directory, store, context.clock(), context.log()::info));
  }

  /** The notes may quote the definitions of guests, so only root may enter their directories. */
  private GuestNotes openNotes(Path state) throws IOException {
    Path own = state.resolve("guests");
    makePrivate(own);
    return new GuestNotes(
        RecordDirectory.readableByAll(own.resolve("notes")), notesUntilBoot(context));
  }

  /**
   * Opens the notes that a boot removes. They are kept when a host becomes a member of a cluster.
   */
  static Records notesUntilBoot(DaemonContext context) throws IOException {
    Path directory = context.environment().runDirectory().resolve("leasehold.guests");
    makePrivate(directory);
    return RecordDirectory.runtime(directory, 1 << 20);
  }

  private static void makePrivate(Path directory) throws IOException {
    Files.setPosixFilePermissions(
        Files.createDirectories(directory), PosixFilePermissions.fromString("rwx------"));
  }

  /** Creates the port through which the daemon starts guests, in either mode of the host. */
  static GuestStarter guestStarter(
      DaemonContext context,
      LeaseholdConfig config,
      GuestWatchService libvirt,
      ClusterService cluster,
      BooleanSupplier isClosed) {
    return new GuestStarter(
        config,
        context.manager(),
        context.world(),
        libvirt.libvirt(),
        libvirt.watch(),
        context.environment().stateDirectory(),
        cluster.log(),
        isClosed);
  }

  /** Returns libvirt's {@code auto_start_delay}. */
  static Duration autostartDelay() {
    try {
      return Duration.ofMillis(
          ConfFile.readOrEmpty(ConfigFiles.LIBVIRT.resolve("qemu.conf"))
              .number("auto_start_delay")
              .orElse(0L));
    } catch (ConfException e) {
      return Duration.ZERO; // libvirt does not start with such a file either.
    }
  }

  private GuestStore openStore(Path state) {
    Records records =
        cluster
            .cluster()
            .store()
            .guestRecords(() -> new PlaceholderClaim(context.manager(), cluster.host()));
    // Records cannot be read without the cluster's id. Until this host has joined, the remembered
    // id is used, so that a guest which is started that early is still compared with its record.
    KnownStore known = new KnownStore(cluster.host(), cluster.cluster().store());
    GuestStore store =
        new GuestStore(records, ClusterKey.FILE, state, () -> clusterId().or(known::clusterId));
    store.preparePolling(context.clock()::bootNanos);
    return store;
  }

  /** The identity of the lockspace that this host has joined, or was a member of last. */
  private Optional<UUID> clusterId() {
    context.storeId().ifPresent(id -> clusterId = Optional.of(id));
    return clusterId;
  }

  /**
   * Each action gets a thread at once, because any other action may hang on its guest's storage. A
   * few threads stay for the routine comparisons, because starting a thread is costly.
   */
  private static Executor actionThreads() {
    return new ThreadPoolExecutor(
        4,
        Integer.MAX_VALUE,
        5,
        TimeUnit.SECONDS,
        new SynchronousQueue<>(),
        Thread.ofPlatform().daemon().name("leasehold-guest").factory());
  }

  private void check(FailoverOutlook outlook, GuestScheduler scheduler) throws IOException {
    try {
      if (!retired) {
        Verdicts before = outlook.verdicts();
        outlook.update(scheduler.lastSnapshot());
        if (!outlook.verdicts().equals(before)) {
          offerWanted.raise();
        }
      }
    } catch (ClusterKeyException e) {
      // The thread that writes the offers reports a fault of the key.
    }
  }

  @FunctionalInterface
  private interface Step {
    void take() throws IOException;
  }

  /**
   * Runs a step on a thread of its own once in each period, and also whenever {@code hurry} is
   * raised.
   */
  private void repeatOrWake(String name, Duration period, Step step, Tasks.Signal hurry) {
    Threads.start(
        "leasehold-" + name,
        () -> {
          while (!isClosed()) {
            long seen = hurry.version();
            try {
              step.take();
              faults.remove(name);
            } catch (ClusterKeyException e) {
              fault(name, Reason.of(e));
            } catch (IOException | RuntimeException e) {
              fault(name, config.diskLeaseDir() + ": " + Reason.of(e));
            }

            if (hurry.await(seen, context.untilNextTick(period))) {
              context.tasks().sleep(MIN_PAUSE);
            }
          }
        });
  }

  private void fault(String thread, String why) {
    Problem problem = ProblemKind.FAILOVER_FAILS.problem().because(why);
    if (!faults.containsValue(problem)) {
      context.log().warn(ProblemText.sentence(problem));
    }
    faults.put(thread, problem);
  }

  // ---- for the other services ----

  /** Returns the connection to libvirt, which must be started before this service. */
  public GuestWatchService guestWatch() {
    return libvirt;
  }

  /**
   * Returns the listener for starts of guests and for their new disks. Call {@link #start} first.
   */
  public DiskLeases.StartListener startListener() {
    return controllers
        .<DiskLeases.StartListener>map(it -> new ControlledStarts(it.scheduler(), it.guests()))
        .orElse(DiskLeases.StartListener.NONE);
  }

  /** Sets who knows the guests that libvirt has left paused, so that their records say so. */
  public void leftPausedBy(Supplier<Set<Guest>> guests) {
    leftPaused = guests;
  }

  /** Whether failover takes care of a guest of this host. Does not touch the storage. */
  private boolean failsOver(UUID guest, String name) {
    return controllers.filter(it -> it.scheduler().failsOver(guest, name)).isPresent();
  }

  @Override
  public void readGuestsSoon() {
    controllers.ifPresent(it -> it.scheduler().wantRead());
    readWanted.raise();
  }

  @Override
  public Optional<Long> guestsReadAt() {
    return withRecords().map(ClusterSnapshot::readAt);
  }

  private Optional<ClusterSnapshot> withRecords() {
    return controllers.flatMap(it -> it.scheduler().decidedBy()).filter(it -> !it.keys().isEmpty());
  }

  @Override
  public List<GuestHistory> histories() {
    Instant now = context.clock().wallTime();
    return withRecords().stream()
        .flatMap(cluster ->
            controllers.orElseThrow().scheduler().status().stream()
                .map(guest -> GuestHistory.of(guest.record(), cluster.facts()::policyOf, now)))
        .toList();
  }

  @Override
  public List<HostLoad> hostLoads() {
    Set<String> unfenced =
        controllers.stream()
            .flatMap(it -> it.scheduler().status().stream())
            .filter(guest -> guest.decision().state() == GuestState.WAITING_FOR_FENCING)
            .map(guest -> guest.record().run().machine())
            .collect(Collectors.toSet());
    return withRecords()
        .map(cluster -> HostLoad.of(cluster.facts(), cluster.forecast().choices(), unfenced))
        .orElse(List.of());
  }

  /** Sets the callback that fences unresponsive hosts. */
  public void fenceBy(Fencing fence) {
    site.fenceBy(fence);
  }

  /** Whether a lockspace is that of a store whose guests are meant to survive an outage. */
  static boolean hasLeaseholdFormat(LeaseManager manager, Name lockspace) {
    return StoreAddress.isStore(lockspace.toString())
        && manager.outages().view(lockspace).filter(OutageView::hasLeaseholdFormat).isPresent();
  }

  @Override
  public void atRisk(Name lockspace, Duration remaining) {
    if (hasLeaseholdFormat(context.manager(), lockspace)) {
      controllers.ifPresent(it -> it.scheduler().leasesAreAtRisk());
    }
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String message) {
    if (reason == LossReason.EXPIRED && hasLeaseholdFormat(context.manager(), lockspace)) {
      controllers.ifPresent(it -> it.scheduler().outageStopsGuests());
    }
  }

  @Override
  public Optional<String> restartObstacle() {
    return controllers
        .flatMap(it -> it.scheduler().guestInFailover())
        .map(guest -> "the failover of guest " + guest + " is not over")
        .or(() ->
            controllers
                .filter(it -> it.scheduler().hasJobs())
                .map(_ -> "a guest is being moved, started or stopped"));
  }

  @Override
  public void report(Report.Builder report) {
    overview.ifPresent(it -> it.report(report));
    migrations.problems().forEach(report::addProblem);
    faults.values().stream().distinct().forEach(report::addProblem);
  }

  @Override
  public boolean mayPersist(Problem problem, Report report) {
    return migrations.mayPersist(problem)
        || overview.filter(it -> it.mayPersist(problem, report)).isPresent();
  }

  /**
   * Stops starting guests, because the daemon is to exit. In a shutdown of the host, this keeps the
   * host in the lockspace until the records say which guests that shutdown has stopped. Without
   * that, the other hosts would not start them if this host stayed away.
   */
  @Override
  public void retire() {
    retired = true;
    controllers.ifPresent(it -> {
      it.scheduler().retire();
      long end = context.clock().bootNanos() + LAST_RECORDS.toNanos();
      while (it.scheduler().hasUnrecordedEnds()
          && it.guests().isHostShuttingDown()
          && context.clock().bootNanos() < end) {
        context.tasks().sleep(POLL_INTERVAL);
      }
    });
  }

  @Override
  public void close() {
    super.close();
    controllers.ifPresent(it -> it.scheduler().retire());
  }
}
