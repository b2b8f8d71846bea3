// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.check.LockSocket;
import dev.leasehold.libvirt.check.ReplicationCheck;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.LibvirtProcesses;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.DiskLeases.LeaseProblem;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.Log;
import dev.leasehold.libvirt.leases.ResumeOverride;
import dev.leasehold.libvirt.leases.RevertWatch;
import dev.leasehold.libvirt.virtlockd.server.VirtlockdServer;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.socket.InheritedDescriptors;
import dev.leasehold.linux.socket.RebindingListener;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.ondisk.DeltaHostName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.UUID;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The virtlockd socket of a daemon, and the leases of guests' disks behind it
 * (docs/spec/libvirt-lockd.md 1). If systemd listens at that socket, the service uses systemd's
 * descriptor.
 */
public final class LibvirtService extends Service {
  /** The socket to which libvirt's system daemon connects. */
  public static final String SYSTEM_SOCKET = "/run/libvirt/virtlockd-sock";

  /** The name under which systemd hands this service's socket over. */
  public static final String SYSTEMD_NAME = "virtlockd.socket";

  private static final int BACKLOG = 1024;
  private static final int OWNER_ONLY = 0600;
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);

  /** How often to scan for guests that have never asked for their leases. */
  private static final Duration UNKNOWN_GUESTS = Duration.ofSeconds(1);

  /** How often to look for leases that are retained for a revert. */
  private static final Duration REVERTS = Duration.ofSeconds(1);

  /** One connection stays open for every running guest. */
  private static final int MAX_CONNECTIONS = 16_384;

  private final LeaseholdConfig config;
  private final ClusterService clusterService;
  private final Cluster cluster;
  private final DiskLeases leases;
  private final Libvirt libvirt;
  private final RevertWatch reverts;
  private volatile Optional<VirtlockdServer> server = Optional.empty();
  private volatile Optional<Path> made = Optional.empty();
  private volatile Optional<RebindingListener> socket = Optional.empty();
  private volatile List<Problem> storage = List.of();
  private volatile List<Problem> unsafeLayers = List.of();

  /** A guest with a disk that other hosts reach, while they cannot see its lease. */
  private volatile Optional<String> exposedGuest = Optional.empty();

  /** Serves the socket of this configuration. */
  public LibvirtService(
      DaemonContext context,
      LeaseholdConfig config,
      ClusterService clusterService,
      DiskLeases.StartListener startListener,
      Libvirt libvirt) {
    super(context, "libvirt");
    this.libvirt = libvirt;
    this.config = config;
    this.clusterService = clusterService;
    this.cluster = clusterService.cluster();

    this.leases =
        new DiskLeases(
            context.manager(),
            cluster,
            context.world(),
            config,
            startListener,
            clusterService.log());
    this.reverts =
        new RevertWatch(context.manager(), context.world(), this::isBusyWith, clusterService.log());
  }

  /** Turns failed joins and unprotected guests into events, and writes the rest to the log. */
  record LeaseLog(DaemonContext context) implements Log {
    @Override
    public void log(System.Logger.Level level, String line) {
      context.log().log(level, line);
    }

    @Override
    public void cannotJoin(Name lockspace, String why) {
      context.events().cannotJoin(lockspace, why);
    }

    @Override
    public void splitBrain(Guest guest, String cause) {
      LeaseProblem found = new LeaseProblem(LeaseProblem.Kind.SPLIT_BRAIN, guest, cause, true);
      context.problems().begin(problemOf(found));
    }

    @Override
    public void acquiredLate(Guest guest, String message) {
      context.events().guestProtected(guest.name(), message);
    }

    @Override
    public void settingChanged(Key key, String message) {
      context.events().ofCluster(EventName.SETTING_CHANGED, Map.of("setting", key.text()), message);
    }

    @Override
    public void settingsRefused(String message) {
      context.events().ofCluster(EventName.SETTINGS_REFUSED, Map.of(), message);
    }

    @Override
    public void diskShared(Guest guest, String message) {
      context.events().ofCluster(EventName.DISK_SHARED, Map.of("guest", guest.name()), message);
    }

    @Override
    public void leaseRestored(ResourceLocation lease, String message) {
      Map<String, Object> facts = Map.of("file", lease.disks().getFirst().path());
      context.events().add(EventName.LEASE_RESTORED, lease.id().lockspace(), facts, message);
    }
  }

  /**
   * Starts to serve. The lockspace is joined in the background, and a guest that is started
   * meanwhile waits for the join.
   */
  @Override
  public void start() throws IOException {
    int uid = Account.current().uid();
    // Open the socket before any join, because another daemon may be in charge of it.
    RebindingListener listener = listener(uid);
    socket = Optional.of(listener);
    clusterService.join();
    leases.resumeBy(this::resume);
    leases.endCopiesBy(this::endCopy);
    leases.overrideBy(
        new ResumeOverride(context.environment().stateDirectory(), context.ports().processes()));
    leases.start();
    VirtlockdServer started =
        new VirtlockdServer(listener, leases, uid, MAX_CONNECTIONS, context.log()::log);
    server = Optional.of(started);
    started.start();
    repeat("leasehold-reverts", REVERTS, reverts::poll);
    repeat("leasehold-directory", POLL_INTERVAL, this::pollStore);
    repeat("leasehold-layers", POLL_INTERVAL, this::pollLayers);
    if (context.environment().ownsState()) {
      repeat("leasehold-unknown-guests", UNKNOWN_GUESTS, this::pollGuestsWithoutLeases);
    }
  }

  /**
   * Acquires leases for running guests that have never asked for them, but only once libvirt uses
   * lockd. Before the setup the lease directory may not be the right one. Pauses each guest that
   * runs with the disk of another guest.
   */
  private void pollGuestsWithoutLeases() {
    if (leases.hasUnknownGuests() && LockSocket.usesLockd()) {
      leases.adoptUnknownGuests();
    }
    leases.secondWriters().forEach(this::pause);
  }

  /** Returns the guests that libvirt has left paused, although no person has paused them. */
  public Set<Guest> leftPaused() {
    return leases.leftPaused();
  }

  private void resume(Guest guest) throws LeaseFailure {
    try {
      libvirt.resume(guest.uuid());
    } catch (LibvirtException e) {
      throw LeaseFailure.unavailable("the daemon keeps trying to resume it: " + e.message());
    }
  }

  private boolean isBusyWith(UUID guest) {
    if (LibvirtProcesses.daemons().isEmpty()) {
      return false; // A job ends with libvirt's daemon, and a call would start a new one.
    }
    try {
      var _ = libvirt.state(guest);
      return false;
    } catch (LibvirtException e) {
      return !e.isRefusal();
    }
  }

  private void endCopy(Guest guest, IntPredicate signal) throws LeaseFailure {
    try {
      libvirt.endCopy(guest, signal);
    } catch (LibvirtException e) {
      throw LeaseFailure.unavailable(e.message());
    }
  }

  private void pause(Guest guest) {
    try {
      libvirt.suspend(guest.uuid());
      context.log().warn(guest + " was paused, because another guest writes to one of its disks");
    } catch (LibvirtException e) {
      context
          .log()
          .debug(guest + " cannot be paused, so its split brain continues: " + e.message());
    }
  }

  /**
   * Polls the lease store's storage for problems. While that storage hangs, this method blocks, and
   * the last findings stay in the report.
   */
  private void pollStore() {
    storage = cluster.store().storageFindings();
    exposedGuest = exposedGuest();
  }

  /** Polls the block devices below the store and all disks, any of which may hang. */
  private void pollLayers() {
    unsafeLayers =
        Stream.concat(
                cluster.store().layerFindings().stream(),
                ReplicationCheck.ofRunningGuests().stream())
            .toList();
  }

  /** Names a guest that has an exclusive disk on shared storage, if leases are on local storage. */
  private Optional<String> exposedGuest() {
    Mounts mounts = Mounts.own();
    if (Sharing.ofFile(config.diskLeaseDir(), mounts) != Sharing.LOCAL) {
      return Optional.empty();
    }

    Predicate<String> isShared = disk -> Sharing.ofDisk(disk, mounts) == Sharing.SHARED;
    // Backing files have shared leases, and are only read.
    return context
        .resources()
        .holdersOf(
            it -> it.mode() == HoldMode.EXCLUSIVE && it.diskPath().filter(isShared).isPresent())
        .stream()
        .map(holder -> holder.label().name())
        .min(String::compareTo);
  }

  /**
   * Whether no other host was ever seen in the lease directory. False if this host has not joined,
   * because the report of the failed join is more important.
   */
  private boolean isAlone() {
    String own = config.hostName().orElseGet(HostName::current);
    try {
      return context.manager().lockspaces().hostStatus(DaemonContext.STORE).stream()
          .allMatch(host -> DeltaHostName.in(host.ownerName()).standsFor(own));
    } catch (LeaseException e) {
      return false;
    }
  }

  @Override
  public void report(Report.Builder report) {
    config.hostName().ifPresent(report::hostName);
    report.addStore(config.store());
    cluster.hosts().forEach(host -> report.addHost(hostOf(host)));
    clusterService.outages().report(report);
    cluster.obstacle().ifPresent(report::obstacle);
    cluster.joinedBy().ifPresent(report::joinedBy);
    socket
        .flatMap(RebindingListener::fault)
        .map(ProblemKind.LIBVIRT_SOCKET_LOST.problem()::because)
        .ifPresent(report::addProblem);
    leases.problems().forEach(leaseProblem -> report.addProblem(problemOf(leaseProblem)));
    cluster
        .recordFaults()
        .forEach(cause -> report.addProblem(ProblemKind.RECORD_FAILS.problem().because(cause)));
    reportUnprotectedHosts(report);
    context.store().ifPresent(joined -> reportNotApplied(joined, report));
    unsafeLayers.forEach(report::addProblem);
    for (Problem found : storage) {
      if (found.topic() != Topic.SHARED || !isLocalStoreIntended()) {
        report.addProblem(problemOf(found).with(Field.STORE, config.diskLeaseDir()));
      }
    }
  }

  /**
   * Reports the other hosts that start guests without leases, or without those of network disks. A
   * record outlives its host, so it counts only while the host that has written it renews its
   * lease.
   */
  private void reportUnprotectedHosts(Report.Builder report) {
    Optional<LockspaceView> joined = context.store();
    List<HostView> others =
        context.manager().lockspaces().hostsIfKnown(DaemonContext.STORE).stream()
            .filter(host -> host.state() == HostState.LIVE || host.state() == HostState.UNKNOWN)
            .filter(host -> joined.filter(own -> own.spec().hostId() != host.hostId()).isPresent())
            .toList();
    Set<Member> members = others.stream().map(LibvirtService::memberOf).collect(Collectors.toSet());
    List<HostRecord> records =
        cluster.hosts().stream().filter(record -> members.contains(record.member())).toList();
    for (HostRecord host : records) {
      if (host.facts().isUnprotected()) {
        report.addProblem(ProblemKind.HOST_UNPROTECTED.ofHost(host.name()));
      }
    }
    Optional<String> ignoring = hostWithoutNetworkLeases(others, records);
    if (ignoring.isPresent()) {
      for (String guest : leases.guestsThatNeedNetworkLeases()) {
        report.addProblem(
            ProblemKind.HOST_IGNORES_LEASE.ofGuest(guest).with(Field.HOST, ignoring.get()));
      }
    }
  }

  /**
   * Names a host that starts guests on network disks without their leases. Our daemon says so in
   * its record. sanlock's daemon writes no record. Its owner name distinguishes it from a {@code
   * leasehold run}, and from a daemon of ours whose record has not been read yet.
   *
   * @param others the other hosts that may be alive
   * @param records the records of those hosts
   */
  static Optional<String> hostWithoutNetworkLeases(
      List<HostView> others, List<HostRecord> records) {
    Set<Member> recorded = records.stream().map(HostRecord::member).collect(Collectors.toSet());
    Stream<String> withRecord =
        records.stream().filter(it -> !it.facts().leasesNetworkDisks()).map(HostRecord::name);
    Stream<Name> withSanlock =
        others.stream()
            .filter(host -> host.state() == HostState.LIVE)
            .filter(host -> !recorded.contains(memberOf(host)))
            .map(HostView::ownerName)
            .filter(name -> !HostNames.isGenerated(name) && !HostNames.isRun(name.toString()));
    return Stream.concat(withRecord, HostNames.ofCluster(withSanlock).stream()).findFirst();
  }

  private static Member memberOf(HostView host) {
    return new Member(host.hostId(), host.generation());
  }

  /**
   * Reports changed settings that are not in effect, because a joined lockspace keeps the values
   * with which it was joined.
   */
  private void reportNotApplied(LockspaceView joined, Report.Builder report) {
    boolean isResumed = context.recovery().resumed().isPresent();
    int wanted = cluster.settings().ioTimeout().orElse(config.ioTimeout());
    // A client of the sanlock socket may have joined the store with values of its own.
    if (joined.ioTimeout() != wanted && (isResumed || wanted != config.ioTimeout())) {
      report.addProblem(ProblemRegistry.notApplied(Key.IO_TIMEOUT, joined.ioTimeout()));
    }
    if (isResumed && config.hostId().stream().anyMatch(id -> id != joined.spec().hostId())) {
      report.addProblem(ProblemRegistry.notApplied(Key.HOST_ID, joined.spec().hostId()));
    }
  }

  /**
   * Whether the administrator may have intended a store that only this host sees. That is not
   * assumed if the store is the default directory and no other host has ever joined it, nor if
   * guests have disks on shared storage.
   */
  private boolean isLocalStoreIntended() {
    return exposedGuest.isEmpty()
        && (!config.diskLeaseDir().equals(LeaseholdConfig.DEFAULT_DIRECTORY) || !isAlone());
  }

  private static Report.Host hostOf(HostRecord host) {
    return new Report.Host(
        host.member().hostId(),
        new BigInteger(Long.toUnsignedString(host.member().generation())),
        host.name(),
        host.facts().version(),
        host.facts().hasWatchdog(),
        host.fireTimeout(),
        host.facts().room());
  }

  private Problem problemOf(Problem found) {
    if (found.kind() != ProblemKind.STORE_NOT_SHARED) {
      return found;
    }
    return exposedGuest
        .map(guest -> ProblemKind.LEASES_HIDDEN.ofGuest(guest))
        .orElse(ProblemKind.STORE_NOT_SHARED.problem())
        .because(found.cause());
  }

  private static Problem problemOf(LeaseProblem leaseProblem) {
    Problem problem =
        switch (leaseProblem.kind()) {
          case SPLIT_BRAIN ->
              ProblemKind.SPLIT_BRAIN.problem().with(Field.PID, leaseProblem.guest().pid());
          case LACKS_LEASE -> ProblemKind.GUEST_LACKS_LEASE.problem();
          case NOT_RESUMED ->
              ProblemKind.GUEST_HALTED.problem().with(Field.HALT, Halt.NOT_RESUMED.text());
          case LIMITED -> ProblemKind.GUEST_LEASES_LIMITED.problem();
        };
    return problem
        .with(Field.GUEST, leaseProblem.guest().name())
        .because(leaseProblem.cause())
        .withSeverity(leaseProblem.urgent() ? Severity.CRITICAL : Severity.WARNING);
  }

  private RebindingListener listener(int uid) throws IOException {
    Path path = socketPath(uid);
    SocketFile file =
        new SocketFile(path, OWNER_ONLY, OptionalInt.of(uid), OptionalInt.empty(), BACKLOG);
    // Take systemd's socket by its name, or the only one if the sockets have no names.
    InheritedDescriptors inheritedDescriptors = context.kept().inheritedDescriptors();
    Optional<Integer> inherited =
        inheritedDescriptors.take(SYSTEMD_NAME).or(inheritedDescriptors::takeUnnamed);
    if (inherited.isPresent()) {
      return context.inherited(inherited.get(), file);
    }
    makeDirectory(path);
    try {
      RebindingListener listener = context.listener(file);
      made = Optional.of(path);
      return listener;
    } catch (IOException e) {
      throw new IOException(
          "libvirt cannot be served: "
              + e.getMessage()
              + " (if virtlockd is in charge of this host's guests, hand over as \"man"
              + " leasehold-daemon\", MIGRATION, says, or set virtlockd_socket = \"\")",
          e);
    }
  }

  /**
   * The socket's path, which differs for a libvirt that does not run as root
   * (docs/spec/libvirt-lockd.md 1).
   */
  private Path socketPath(int uid) {
    String configured = config.virtlockdSocket().orElse(SYSTEM_SOCKET);
    String runtime = context.environment().variables().getOrDefault("XDG_RUNTIME_DIR", "");
    boolean session = uid != 0 && configured.equals(SYSTEM_SOCKET) && runtime.startsWith("/");
    return session ? Path.of(runtime, "libvirt", "virtlockd-sock") : Path.of(configured);
  }

  /**
   * Creates the socket's directory. Other programs have sockets there too, so the umask must not
   * apply.
   */
  private static void makeDirectory(Path socket) throws IOException {
    Path directory = socket.getParent();
    if (directory != null && !Files.isDirectory(directory)) {
      Files.createDirectories(directory);
      Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
    }
  }

  @Override
  public boolean mayPersist(Problem problem, Report report) {
    return clusterService.outages().mayPersist(problem);
  }

  @Override
  public Optional<String> restartObstacle() {
    return leases
        .busyGuest()
        .map(guest -> "guest " + guest + " is being started, saved or migrated");
  }

  /** Leaves the lease store, if no guest has leases in it. */
  @Override
  public void retire() {
    cluster.retire();
  }

  @Override
  public void close() {
    super.close();
    server.ifPresent(VirtlockdServer::close);
    leases.close();
    made.ifPresent(LibvirtService::removeSocket);
  }

  /** Removes the socket's file, so that libvirt reports it as missing and not as broken. */
  private static void removeSocket(Path path) {
    try {
      Files.deleteIfExists(path);
    } catch (IOException e) {
      // The next daemon replaces the file.
    }
  }
}
