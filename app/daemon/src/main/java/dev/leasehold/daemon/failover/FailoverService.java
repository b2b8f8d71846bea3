// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.StoreList;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.DaemonsClaim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.ProblemText;
import dev.leasehold.console.report.Report;
import dev.leasehold.daemon.DaemonContext;
import dev.leasehold.daemon.Service;
import dev.leasehold.daemon.command.ConfiguredCommand;
import dev.leasehold.daemon.events.EventName;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.guests.GuestDisks;
import dev.leasehold.guests.check.LockSocket;
import dev.leasehold.guests.failover.FailoverObstacle;
import dev.leasehold.guests.failover.GuestArchive;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.guests.failover.HostInventory;
import dev.leasehold.guests.failover.Policy;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.Restarter.Cluster;
import dev.leasehold.guests.failover.Room;
import dev.leasehold.guests.failover.StoreLives;
import dev.leasehold.guests.failover.ThisMachine;
import dev.leasehold.guests.failover.Verdicts;
import dev.leasehold.guests.leases.DiskLeases;
import dev.leasehold.guests.libvirt.Availability;
import dev.leasehold.guests.libvirt.GuestWatch;
import dev.leasehold.guests.libvirt.Libvirt;
import dev.leasehold.guests.libvirt.LibvirtException;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Restarts lost guests, and watches over the autostart of libvirt. This service has no socket, but
 * lives as long as the other services do. It uses platform threads, because the JDK's file calls
 * block the carrier of a virtual thread, and all requests share those carriers. Thread-safe.
 */
public final class FailoverService implements Service {
  static final Name LOCKSPACE = Name.of(LeaseholdConfig.LOCKSPACE);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

  /**
   * How long a shutdown of the host waits for the last guest records to be written. systemd allows
   * 45 s in all.
   */
  private static final Duration LAST_RECORDS = Duration.ofSeconds(20);

  private static final Duration KEY_CHECK = Duration.ofSeconds(3);
  private static final Duration SURVEY = Duration.ofSeconds(2);
  private static final Duration OFFER = Duration.ofMinutes(1);

  /** A libvirt that is stopped for less than this time is probably being restarted. */
  private static final Duration LIBVIRT_RESTART = Duration.ofSeconds(10);

  private final DaemonContext context;
  private final Libvirt libvirt;
  private final GuestWatch watch;
  private final LeaseManager manager;
  private final LeaseholdConfig config;
  private final HostSystem host;
  private final GuestStore store;
  private final Records hostRecords;
  private final StoreLives lives;

  /** The fault that keeps a thread from its work, by the name of the thread. */
  private final Map<String, Problem> faults = new ConcurrentHashMap<>();

  private volatile Optional<AtWork> work = Optional.empty();
  private volatile Fencing fence = (_, _, _) -> {};
  private volatile Optional<UUID> clusterId = Optional.empty();
  private volatile boolean retired;
  private volatile boolean closed;

  /** Creates the service for a configuration that has {@code restart_guests}. */
  public FailoverService(DaemonContext context, LeaseholdConfig config, GuestWatchService libvirt) {
    this.context = context;
    this.libvirt = libvirt.libvirt();
    this.watch = libvirt.watch();
    this.manager = context.manager();
    this.config = config;
    Path state = context.environment().stateDirectory();
    this.host = new LinuxHost(context.ports().storage(), context.clock(), state);
    LeaseStore primary = LeaseStore.at(host, config.primary());
    this.lives =
        new StoreLives(
            manager,
            context.clock(),
            config.primary(),
            () -> StoreList.read(primary).used(),
            config.ioTimeout());
    Records records = primary.guestRecords(() -> new DaemonsClaim(manager, host));
    // The remembered cluster id lets a guest that is started before the join be compared with its
    // record, too.
    KnownStore known = new KnownStore(host, primary);
    this.store =
        new GuestStore(records, ClusterKey.FILE, state, () -> clusterId().or(known::clusterId));
    this.hostRecords = primary.records();
    store.preparePolling(context.clock()::bootNanos);
  }

  /** The identity of the lockspace that this host has joined, or was a member of last. */
  private Optional<UUID> clusterId() {
    manager
        .lockspaces()
        .find(LOCKSPACE)
        .flatMap(LockspaceView::identity)
        .ifPresent(identity -> clusterId = Optional.of(identity.id()));
    return clusterId;
  }

  @Override
  public String name() {
    return "restarts";
  }

  /**
   * Starts the service. A failure is reported but not thrown, because guests need their leases more
   * than they need failover.
   */
  @Override
  public void start() {
    try {
      Path state = context.environment().stateDirectory();
      ThisMachine machine = ThisMachine.of(state, config, host.networkCards());
      Path own = Files.createDirectories(state.resolve("guests"));
      Files.setPosixFilePermissions(own, PosixFilePermissions.fromString("rwx------"));
      AtWork begun = new AtWork(machine, own);
      work = Optional.of(begun);
      begun.start();
    } catch (IOException e) {
      fault(
          "start",
          "%s: %s; fix that and restart the daemon".formatted(e.getMessage(), Reason.of(e)));
    }
  }

  /** The listener for starts of guests and for their new disks. Call {@link #start} first. */
  public DiskLeases.Witness witness() {
    return work.<DiskLeases.Witness>map(it -> it.keeper).orElse(DiskLeases.Witness.NONE);
  }

  /** Whether failover takes care of a guest of this host. Does not touch the storage. */
  public boolean failsOver(UUID guest, String name) {
    return work.filter(it -> it.keeper.failsOver(guest, name)).isPresent();
  }

  /** The callback for unresponsive hosts whose guests wait for a restart. */
  @FunctionalInterface
  public interface Fencing {
    /**
     * Says that the leases of an unresponsive host in a store are needed.
     *
     * @param until when those leases expire, in nanoseconds of the boot-time clock
     */
    void wanted(Name lockspace, Member host, long until);
  }

  /** Sets the callback that fences unresponsive hosts. */
  public void fenceBy(Fencing fence) {
    this.fence = fence;
  }

  @Override
  public void report(Report.Builder report) {
    work.ifPresent(it -> it.report(report));
    faults.values().stream().distinct().forEach(report::addProblem);
  }

  private static Problem problemOf(Restarter.DownGuest guest) {
    Problem problem =
        ProblemKind.GUEST_DOWN
            .problem()
            .with(Field.GUEST, guest.name())
            .with(Field.HOST, guest.host())
            .because(guest.cause());
    return guest.end().isUnintended()
        ? problem.with(Field.END, guest.end().name().toLowerCase(Locale.ROOT))
        : problem;
  }

  /**
   * Stops starting guests, because the daemon is to exit. The records of running guests are still
   * kept up to date.
   */
  @Override
  public void retire() {
    retired = true;
    work.ifPresent(AtWork::awaitRecordsOfShutdown);
  }

  @Override
  public void close() {
    closed = true;
  }

  private void fault(String thread, String why) {
    Problem problem = ProblemKind.FAILOVER_FAILS.problem().because(why);
    if (!problem.equals(faults.put(thread, problem))) {
      context.log().warn(ProblemText.sentence(problem));
    }
  }

  @FunctionalInterface
  private interface Step {
    /** Does the work once, and returns whether it is to be repeated. */
    boolean take() throws IOException;
  }

  private void repeat(String name, Step step) {
    repeat(name, step, context.tasks().newSignal());
  }

  /**
   * Runs a step on a thread of its own twice a second, and also whenever {@code hurry} is raised.
   */
  private void repeat(String name, Step step, Tasks.Signal hurry) {
    Threads.start(
        "leasehold-" + name,
        () -> {
          boolean again = true;
          while (again && !closed) {
            long seen = hurry.version();
            try {
              again = step.take();
              faults.remove(name);
            } catch (ClusterKeyException e) {
              fault(name, Reason.of(e));
            } catch (IOException | RuntimeException e) {
              fault(name, config.diskLeaseDir() + ": " + Reason.of(e));
            }
            // Each thread of this service waits until the next multiple of POLL_INTERVAL, so
            // that one wake-up of the daemon serves all of them.
            long late = Math.floorMod(context.clock().bootNanos(), POLL_INTERVAL.toNanos());
            boolean _ = hurry.await(seen, POLL_INTERVAL.minusNanos(late));
          }
        });
  }

  /** The parts of the service that need the identity of this machine. */
  private final class AtWork implements Restarter.Site, Autostarts.Site {
    private final ThisMachine machine;
    private final LocalGuests local;
    private final HaChoice ha;
    private final GuestKeeper keeper;
    private final GuestStarter starter;
    private final Autostarts autostarts;
    private final BegunRestarts restarts;
    private final Restarter restarter;
    private final FailoverOutlook outlook;
    private final ClusterOverview overview;

    /**
     * Raised when a failover attempt has ended or was left to another host, so that the next
     * attempt begins at once.
     */
    private final Tasks.Signal attemptEnded = context.tasks().newSignal();

    /** When each machine made its last offer before this daemon was started. */
    private final Map<String, Instant> lastOffer = new ConcurrentHashMap<>();

    /** The runs of guests for which libvirt was already asked to enable autostart. */
    private final Set<GuestRecord.Run> marking = new HashSet<>();

    /**
     * What was left out of the definition of each restarted guest, kept until the event of the
     * restart has reported it.
     */
    private final Map<UUID, List<String>> leftOut = new ConcurrentHashMap<>();

    /** What was wrong with the guest records at the last survey. */
    private volatile List<Problem> refusals = List.of();

    /** The ids of this host's cluster keys, when the key file was read last. */
    private List<String> keys = List.of();

    /** Why this host can start no guest at all, if that is so. */
    private volatile Optional<FailoverObstacle> obstacle = Optional.empty();

    /** Why libvirt's configuration gives guests no leases, when it was read last. */
    private Optional<FailoverObstacle> withoutLeases = Optional.empty();

    private Optional<Long> configurationReadAt = Optional.empty();
    private Optional<ClusterKeyException> keyFault = Optional.empty();
    private Optional<Long> surveyedAt = Optional.empty();
    private Optional<Long> editsReadAt = Optional.empty();
    private Optional<Long> keysReadAt = Optional.empty();
    private Verdicts offeredVerdicts = Verdicts.NONE;
    private Optional<FailoverObstacle> offeredObstacle = Optional.empty();
    private volatile List<String> offeredKeys = List.of();
    private volatile Optional<Long> offered = Optional.empty();

    AtWork(ThisMachine machine, Path own) throws IOException {
      this.machine = machine;
      this.local = new LocalGuests(context, own.resolve("ended"), watch);
      this.ha = new HaChoice(config, store, context.environment().stateDirectory());
      this.autostarts =
          new Autostarts(
              this,
              context.environment().runDirectory().resolve("leasehold.autostart"),
              GuestFiles.AUTOSTART,
              ConfigFiles.RUNNING_GUESTS);
      this.restarts =
          new BegunRestarts(
              context.environment().runDirectory().resolve("leasehold.restarts"),
              context.clock()::bootNanos,
              context.log()::warn);
      this.keeper =
          new GuestKeeper(context, config, store, machine, local, lives, ha, autostarts, restarts);
      this.starter = new GuestStarter(context, config, libvirt, () -> closed);
      this.outlook =
          new FailoverOutlook(context, config, store, hostRecords, lives, machine.id(), libvirt);
      this.restarter = new Restarter(this, machine.id(), config.restarts()::rank);
      this.overview = new ClusterOverview(context, config, lives, ha, restarter);
    }

    void start() {
      judgeFitness();
      repeat("guests", this::followHost);
      repeat("records", this::keepRecords, keeper.recordsDue());
      repeat("restarts", this::restart, attemptEnded);
      repeat("autostart", autostarts::catchUp);
      repeat("check", this::check);
    }

    void report(Report.Builder report) {
      restarter.downGuests().forEach(guest -> report.addProblem(problemOf(guest)));
      overview.report(report);
      keeper.problems().forEach(report::addProblem);
      refusals.forEach(report::addProblem);
      outlook.problems().forEach(report::addProblem);
    }

    /**
     * Keeps this host in the lockspace until the records say which guests its shutdown has stopped.
     * Without that note, the other hosts would not start them if this host stayed away.
     */
    void awaitRecordsOfShutdown() {
      long end = nanos() + LAST_RECORDS.toNanos();
      while (keeper.hasUnrecordedEnds() && local.isHostShuttingDown() && nanos() < end) {
        context.tasks().sleep(POLL_INTERVAL);
      }
    }

    /** Does the work that must go on while the storage hangs. */
    private boolean followHost() {
      keeper.endLeftOvers();
      keeper.noteEnds();
      judgeFitness();
      return true;
    }

    /** Finds out whether this host can start guests, and reports a change. */
    private void judgeFitness() {
      if (isDue(configurationReadAt, KEY_CHECK)) {
        configurationReadAt = Optional.of(nanos());
        withoutLeases =
            LockSocket.unasked(config).map(it -> new FailoverObstacle(it.words(), it.remedy()));
      }
      Optional<FailoverObstacle> now = withoutLeases.or(this::libvirtsObstacle);
      if (now.equals(obstacle) || local.isHostShuttingDown()) {
        return;
      }
      obstacle = now;
      context
          .events()
          .add(
              now.isPresent() ? EventName.HOST_UNFIT : EventName.HOST_FIT,
              LOCKSPACE,
              Map.of("host", machine.name()),
              now.map(it -> ProblemText.sentence(ClusterOverview.unfit(machine.name(), it)))
                  .orElse("host " + machine.name() + " can start guests again"));
    }

    private Optional<FailoverObstacle> libvirtsObstacle() {
      boolean isLasting =
          obstacle.isPresent() || watch.availabilityAge().compareTo(LIBVIRT_RESTART) >= 0;
      return switch (watch.availability()) {
        case DORMANT, CONNECTED -> Optional.empty();
        case CONNECTING -> obstacle;
        case STOPPED -> Optional.of(FailoverObstacle.LIBVIRT_STOPPED).filter(_ -> isLasting);
        case UNRESPONSIVE ->
            Optional.of(FailoverObstacle.LIBVIRT_UNRESPONSIVE)
                .filter(_ -> !autostarts.mayBeUnderWay());
      };
    }

    /** Whether a start would be answered now. libvirt's socket starts a daemon that is dormant. */
    private boolean canCallLibvirt() {
      return Set.of(Availability.CONNECTED, Availability.DORMANT).contains(watch.availability());
    }

    private boolean check() throws IOException {
      try {
        outlook.update();
      } catch (ClusterKeyException e) {
        // The thread that keeps the records reports a fault of the key.
      }
      return !retired;
    }

    private boolean keepRecords() throws IOException {
      Optional<Member> me = lives.primary().member();
      if (me.isPresent()) {
        if (isDue(keysReadAt, KEY_CHECK)) {
          readKeys();
        }
        keeper.follow(keys); // without a key, this still withdraws records that become stale
        markForAutostart();
        if (keyFault.isPresent()) {
          throw keyFault.get();
        }
        if (isDue(editsReadAt, SURVEY)) {
          editsReadAt = Optional.of(nanos());
          keeper.recordEdits();
        }
        if ((!keys.equals(offeredKeys) || isDue(offered, OFFER)) && !retired) {
          offer(me.get());
          survey();
        } else if (!(outlook.verdicts().equals(offeredVerdicts) && obstacle.equals(offeredObstacle))
            && !retired) {
          offer(me.get());
        }
      }
      return true;
    }

    /** Has libvirt enable autostart for the guests that had it enabled on their last host. */
    private void markForAutostart() {
      List<GuestRecord> unmarked = keeper.unmarked();
      marking.retainAll(unmarked.stream().map(GuestRecord::run).toList());
      for (GuestRecord guest : unmarked) {
        if (!retired && canCallLibvirt() && marking.add(guest.run())) {
          Threads.start("leasehold-autostart-mark", () -> mark(guest));
        }
      }
    }

    private void mark(GuestRecord guest) {
      try {
        libvirt.setAutostart(guest.uuid(), true);
      } catch (LibvirtException e) {
        String name = guest.guest().name();
        context
            .log()
            .warn(
                ("guest %s keeps its HA, but libvirt has not enabled its autostart on this host:"
                        + " %s; run: virsh autostart %s")
                    .formatted(name, e.words(), ShellWord.of(name)));
      }
    }

    private boolean isDue(Optional<Long> last, Duration interval) {
      return last.filter(at -> nanos() - at < interval.toNanos()).isEmpty();
    }

    private void readKeys() {
      keysReadAt = Optional.of(nanos());
      try {
        keys = store.keyIds();
        keyFault = Optional.empty();
      } catch (ClusterKeyException e) {
        keys = List.of();
        keyFault = Optional.of(e);
      }
    }

    /** Publishes the offer of this host: its free memory, and which guests it could start. */
    private void offer(Member me) throws IOException {
      if (offered.isEmpty()) {
        store.offers().forEach(offer -> lastOffer.putIfAbsent(offer.machine(), offer.at()));
      }
      Verdicts verdicts = outlook.verdicts();
      Optional<FailoverObstacle> unfit = obstacle;
      store.offer(
          new GuestStore.Offer(
              machine.id(),
              machine.name(),
              me,
              now(),
              new Room(room(), new HostInventory().freeHugePages()),
              config.fenceCommand().isPresent(),
              verdicts,
              keys,
              unfit));
      offeredVerdicts = verdicts;
      offeredObstacle = unfit;
    }

    /** Checks the files of all guests and hosts. */
    private void survey() throws IOException {
      GuestStore.Survey survey = store.survey();
      refusals = problemsIn(survey);
      keeper.recordEnds(survey.records());
      offeredKeys = keys;
      offered = Optional.of(nanos());
    }

    private List<Problem> problemsIn(GuestStore.Survey survey) throws IOException {
      List<Problem> problems = new ArrayList<>();
      if (!survey.foreignKeys().isEmpty()) {
        problems.add(
            ProblemKind.FAILOVER_FAILS.problem().because(store.mismatch(survey.foreignKeys())));
      }
      for (String message : survey.keptPolicies()) {
        problems.add(ProblemKind.RECORD_FAILS.problem().because(message));
      }
      for (GuestStore.RefusedFile file : survey.refused()) {
        problems.add(
            ProblemKind.GUEST_RECORD_DAMAGED
                .problem()
                .with(Field.FILE, file.path())
                .because(file.cause()));
      }
      return problems;
    }

    private boolean restart() throws IOException {
      Optional<Cluster> hosts = lives.cluster();
      if (hosts.isPresent() && !retired) {
        for (GuestRecord guest : restarter.poll(hosts.get())) {
          Threads.start(
              "leasehold-restart",
              () -> {
                restarter.attempt(guest);
                attemptEnded.raise();
              });
        }
        if (isDue(surveyedAt, SURVEY)) {
          surveyedAt = Optional.of(nanos());
          survey(hosts.get());
        }
      }
      return true;
    }

    private void survey(Cluster hosts) throws IOException {
      try {
        ha.refresh();
        overview.update(store, hosts);
      } catch (ClusterKeyException e) {
        // The thread that keeps the records reports a fault of the key, and does so only once.
      }
    }

    // ---- at boot ----

    @Override
    public boolean hasLibvirtAnswered() {
      return watch.wasConnected();
    }

    @Override
    public int rank(String name) {
      return config.restarts().rank(name);
    }

    @Override
    public Restarter.AtBoot judge(String name) throws IOException {
      Optional<UUID> guest = GuestFiles.uuidOf(name);
      try {
        return guest.isPresent() ? atBoot(name, guest.get()) : Restarter.AtBoot.STARTS;
      } catch (StoreLives.StoreAwayException e) {
        return Restarter.AtBoot.LATER; // The store is being joined, or the status says why not.
      }
    }

    @Override
    public boolean start(String name) {
      Optional<UUID> guest = GuestFiles.uuidOf(name).filter(_ -> GuestFiles.of(name).isEmpty());
      if (retired || !canCallLibvirt() || obstacle.isPresent()) {
        return guest.isEmpty();
      }
      try {
        if (guest.isPresent()) {
          starter.start(guest.get(), name);
        }
      } catch (IOException e) {
        if (closed) {
          return false; // The next daemon continues with this guest.
        }
        notAutostarted(name, guest.orElseThrow(), Reason.of(e));
      }
      return true;
    }

    private Restarter.AtBoot atBoot(String name, UUID guest) throws IOException {
      if (GuestDisks.ofGuest(name).orElse(List.of()).isEmpty()) {
        return Restarter.AtBoot.STARTS; // the guest needs no lease
      }
      Optional<Cluster> hosts = lives.cluster();
      if (hosts.isEmpty()) {
        return Restarter.AtBoot.LATER;
      }
      if (!store.hasFile(guest)) {
        return Restarter.AtBoot.STARTS;
      }
      Optional<GuestRecord> record;
      try {
        if (store.hasForeignKey(guest)) {
          return Restarter.AtBoot.LATER; // "status" reports that the keys differ
        }
        record = store.record(guest);
      } catch (ClusterKeyException e) {
        return Restarter.AtBoot.LATER; // "status" reports that the key is missing
      }
      Restarter.AtBoot verdict =
          record.isPresent() ? restarter.atBoot(record.get(), hosts.get()) : Restarter.AtBoot.MOVED;
      if (verdict == Restarter.AtBoot.MOVED) {
        String unread =
            "its record, which names its last host, cannot be read; see \"leasehold status\"";
        notAutostarted(name, guest, record.map(this::whereItIs).orElse(unread));
      }
      return verdict;
    }

    private String whereItIs(GuestRecord record) {
      GuestRecord.Run run = record.run();
      if (record.isForgotten()) {
        return "its record was removed with --forget; start it by hand";
      }
      return run.machine().equals(machine.id())
          ? "another host has had one of its disks since; see \"leasehold why\""
          : "it has been on host %s since %s".formatted(run.host(), shown(run.since()));
    }

    private void notAutostarted(String name, UUID guest, String why) {
      Map<String, Object> facts = new TreeMap<>(Map.of("guest", name, "uuid", guest.toString()));
      String words = "guest " + name + " has autostart enabled, but was not started here: " + why;
      context.events().add(EventName.AUTOSTART_SKIPPED, LOCKSPACE, facts, words);
    }

    // ---- the restarter's port ----

    @Override
    public long nanos() {
      return context.clock().bootNanos();
    }

    @Override
    public Instant now() {
      return context.clock().wallTime();
    }

    @Override
    public int fireTimeout() {
      return context.options().watchdogFireTimeout();
    }

    @Override
    public Duration rebootWait() {
      return config.maintenance().rebootWait();
    }

    @Override
    public String hostInWords() {
      return "host " + machine.name();
    }

    @Override
    public String shown(Instant at) {
      return ClockTime.of(at, now());
    }

    @Override
    public List<GuestRecord> records() throws IOException {
      return store.records();
    }

    @Override
    public Optional<GuestRecord> record(UUID guest) throws IOException {
      return store.record(guest);
    }

    @Override
    public boolean replace(GuestRecord before, GuestRecord after) throws IOException {
      return keeper.replace(before, after);
    }

    @Override
    public Optional<Restarter.Leader> leader(GuestRecord.RecordedLease lease) throws IOException {
      return lives.leader(lease);
    }

    @Override
    public Optional<Restarter.LeaseState> wholeLease(GuestRecord.RecordedLease lease)
        throws IOException {
      return lives.wholeLease(lease);
    }

    @Override
    public Policy policy(String guestOrMachine) throws IOException {
      return store.policy(guestOrMachine);
    }

    @Override
    public Map<String, Policy> policies() throws IOException {
      return store.policies();
    }

    @Override
    public List<GuestStore.Offer> offers() throws IOException {
      return store.offers();
    }

    @Override
    public boolean endedOnPurpose(GuestRecord guest) throws IOException {
      if (keeper.endedOnPurpose(guest)) {
        return true;
      }
      // An administrator who has undefined the guest here, or changed its disks, has taken charge
      // of it.
      String name = guest.guest().name();
      List<String> now = GuestFiles.definedDisks(name);
      return store
          .kept(guest.uuid())
          .map(GuestStore.Kept::archive)
          .orElse(GuestArchive.EMPTY)
          .xml(GuestArchive.DEFINED)
          .flatMap(GuestFiles::parse)
          .map(GuestFiles::disksIn)
          .filter(then -> !now.equals(then) && !now.equals(guest.guest().disks()))
          .isPresent();
    }

    @Override
    public boolean awaitsCauseOfEnd(GuestRecord guest) {
      return keeper.awaitsCauseOfEnd(guest);
    }

    @Override
    public Optional<FailoverObstacle> obstacle() {
      return obstacle;
    }

    @Override
    public long room() {
      return ThisMachine.free(local.poll(), now()) - config.restarts().reserve();
    }

    @Override
    public void wanted(String lockspace, Member unresponsive) {
      manager.outages().want(Name.of(lockspace), unresponsive);
      fence.wanted(
          Name.of(lockspace),
          unresponsive,
          lives.in(lockspace).flatMap(it -> it.freeAt(unresponsive)).orElseGet(this::nanos));
    }

    @Override
    public Optional<Restarter.Start> claim(GuestRecord guest) throws IOException {
      if (!canCallLibvirt() || local.isHostShuttingDown()) {
        return Optional.empty();
      }
      boolean isAfterReboot =
          keeper.member().filter(me -> guest.isAfterRebootOf(machine.id(), me)).isPresent();
      RebootStart how = isAfterReboot ? RebootStart.of(guest) : RebootStart.CREATE;
      // The command is never run. Its process only holds the claim, and ends with this daemon.
      ConfiguredCommand process = new ConfiguredCommand("leasehold-claim", "true", Map.of());
      boolean claimed = false;
      try {
        // The lease is named like that of a disk, so that a cleanup removes it.
        String lease = LeaseName.ofPath("restart of " + guest.uuid());
        claimed = process.claims(manager, config, lease, "restart of " + guest.guest().name());
        return claimed ? Optional.of(new Claimed(process, how)) : Optional.empty();
      } catch (LeaseException e) {
        throw new IOException(e.getMessage(), e);
      } finally {
        if (!claimed) {
          process.close();
        }
      }
    }

    /**
     * This host's claim to restart a guest. The claim is a lease, which is released when its
     * process exits.
     */
    private final class Claimed implements Restarter.Start {
      private final ConfiguredCommand process;
      private final RebootStart how;

      Claimed(ConfiguredCommand process, RebootStart how) {
        this.process = process;
        this.how = how;
      }

      @Override
      public Optional<String> run(GuestRecord guest) throws IOException {
        GuestStore.Kept kept =
            store
                .kept(guest.uuid())
                .filter(it -> it.record().equals(guest))
                .orElseThrow(() -> new IOException("its record was changed meanwhile"));
        try {
          boolean isHome = guest.isAtHome(machine.id(), guest.starter().orElseThrow());
          leftOut.put(
              guest.uuid(),
              starter.restart(kept, how, isHome, lostAt(guest), () -> restarts.add(guest)));
          restarts.remove(guest.uuid());
          return Optional.empty();
        } catch (LibvirtException e) {
          if (e.isRefusal()) {
            restarts.refused(guest.uuid());
          }
          if (e.isRefusal() || (!closed && starter.abandon(guest, local::abandons))) {
            keeper.putBack(kept);
          }
          return Optional.of(e.words());
        } catch (IOException e) {
          return Optional.of(String.valueOf(e.getMessage()));
        } finally {
          restarts.giveUp(guest.uuid()); // libvirt continues a start that nobody waits for.
        }
      }

      @Override
      public void close() {
        process.close();
      }
    }

    /** When the host of a lost guest was last known to be alive. */
    private Optional<Instant> lostAt(GuestRecord guest) {
      return lives
          .lastHeartbeat(guest)
          .or(() -> Optional.ofNullable(lastOffer.get(guest.run().machine())));
    }

    @Override
    public void restarted(GuestRecord guest) {
      GuestRecord.End end = guest.run().end();
      Optional<Instant> since = end.isUnintended() ? Optional.empty() : lostAt(guest);
      String loss =
          end == GuestRecord.End.CRASHED
              ? "its QEMU had crashed on"
              : end.isMaintenance() ? "it was stopped for the maintenance of" : "it was lost with";
      Optional<Long> down = since.map(at -> Math.max(0, Duration.between(at, now()).toSeconds()));
      String words =
          "guest %s was restarted on host %s; %s host %s"
              .formatted(guest.guest().name(), machine.name(), loss, guest.run().host());
      if (down.isPresent()) {
        words +=
            lives.lastHeartbeat(guest).isPresent()
                ? ", and down for about %d s, since %s"
                    .formatted(down.get(), shown(since.orElseThrow()))
                : ", and down for at most %d s"
                    .formatted(down.get()); // counted from the host's last offer
      }
      List<String> clauses = new ArrayList<>(List.of(words));
      clauses.addAll(Objects.requireNonNullElse(leftOut.remove(guest.uuid()), List.of()));
      if (end == GuestRecord.End.CRASHED) {
        // "virsh destroy" may not help, because during a restart it looks like a start that fails.
        clauses.add(
            "if it keeps crashing, end the restarts with: leasehold ha %s off"
                .formatted(ShellWord.of(guest.guest().name())));
      }
      tell(EventName.GUEST_RESTARTED, guest, down, String.join("; ", clauses));
    }

    @Override
    public void notRestarted(GuestRecord guest, String why) {
      String words = ProblemText.sentence(problemOf(Restarter.DownGuest.of(guest, why)));
      tell(EventName.GUEST_DOWN, guest, Optional.empty(), words);
    }

    @Override
    public void settled(GuestRecord guest) {
      String name = guest.guest().name();
      String words =
          newHostOf(guest)
              .map(host -> "guest %s was started on host %s".formatted(name, host))
              .orElse("the failover of guest " + name + " was cancelled");
      tell(EventName.GUEST_SETTLED, guest, Optional.empty(), words);
    }

    /** Returns the host on which a lost guest has been started since; empty if none is known. */
    private Optional<String> newHostOf(GuestRecord lost) {
      try {
        return store
            .record(lost.uuid())
            .filter(now -> !now.isForgotten() && !now.run().noted().equals(lost.run().noted()))
            .map(now -> now.run().host());
      } catch (IOException e) {
        return Optional.empty();
      }
    }

    private void tell(EventName name, GuestRecord guest, Optional<Long> down, String words) {
      Map<String, Object> facts = new TreeMap<>();
      facts.put("guest", guest.guest().name());
      facts.put("uuid", guest.uuid().toString());
      facts.put("lost_with", guest.run().host());
      down.ifPresent(seconds -> facts.put("down_seconds", seconds));
      context.events().add(name, LOCKSPACE, facts, words);
    }
  }
}
