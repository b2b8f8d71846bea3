// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.files.LossFile;
import dev.leasehold.daemon.journal.DaemonRecovery;
import dev.leasehold.daemon.journal.TestRecovery;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.status.StatusProvider;
import dev.leasehold.daemon.watchdog.WatchdogSettings;
import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ha.placement.HostLoad;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.GuestSource;
import dev.leasehold.testkit.Waiting;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;

/** A host in this JVM, with all that a daemon gives its HTTP service. Its guests are processes. */
final class TestHost implements AutoCloseable {
  static final String SPACE = "__LIBVIRT__DISKS__";
  private static final int FIRE_TIMEOUT = 4;

  private final Path leases;
  private final int hostId;
  private final List<String> faults = new CopyOnWriteArrayList<>();
  private final List<Process> guests = new ArrayList<>();
  private final FreezableStorage storage;
  private final LeaseManager manager;
  private final DaemonContext context;
  private final List<Report.Guest> recorded = new CopyOnWriteArrayList<>();
  private volatile Optional<Problem> obstacle = Optional.empty();

  /**
   * @param leases the lease directory
   * @param guarded whether something resets it
   * @param losses the losses that an earlier daemon of this boot has recorded
   */
  TestHost(Path leases, int hostId, EngineConfig config, boolean guarded, LossReport... losses)
      throws Exception {
    this.leases = leases;
    this.hostId = hostId;
    LinuxPorts ports = new LinuxPorts((task, failure) -> faults.add(task + failure));
    storage = new FreezableStorage(ports.storage());
    Path run = Files.createTempDirectory(leases, "run-");
    LossFile.write(JournalFile.recordsIn(run), List.of(losses));
    EventLog events = new EventLog(ports.clock(), (level, line) -> {});
    WatchdogChoice choice = guarded ? WatchdogChoice.WDMD : WatchdogChoice.NONE;
    DaemonRecovery recovery =
        TestRecovery.start(
            run.resolve(JournalFile.HOLDERS),
            ports,
            new WatchdogSettings(choice, "/none", FIRE_TIMEOUT, FIRE_TIMEOUT),
            events,
            (_, watchdog, journal) ->
                Engine.start(
                    new EnginePorts(
                        ports.clock(),
                        ports.tasks(),
                        storage.port(),
                        ports.processes(),
                        watchdog,
                        new Random()),
                    config.withWatchdog(FIRE_TIMEOUT, 1),
                    journal));
    manager = recovery.manager();
    events.follow(manager);
    context =
        new DaemonContext(
            DaemonOptions.DEFAULT,
            Environment.of(Map.of("LEASEHOLD_STATE_DIR", run.toAbsolutePath().toString())),
            null,
            Set.of(),
            new LinuxPorts(
                storage.port(), ports.counts(), ports.clock(), ports.tasks(), ports.processes()),
            null,
            recovery,
            null,
            events,
            this::report,
            () -> {});
  }

  private Report report() {
    Report.Builder report = new Report.Builder(manager.config().shownHostName());
    manager.leases().snapshot().holdersOf(LeaseSnapshot::granted).stream()
        .map(holder -> holder.label().name())
        .forEach(report::addActiveGuest);
    obstacle.ifPresent(report::obstacle);
    recorded.forEach(report::addGuest);
    return report.build();
  }

  /** Makes this host report a guest of another host, and returns the source of its record. */
  GuestSource readsRecordOf(String name) {
    UUID uuid = UUID.randomUUID();
    addGuest(name, uuid, GuestState.UNKNOWN, "kvm2", Report.Guest.Ha.ON);
    return answering(
        GuestSource.class,
        Map.of(
            "hostLoads",
            List.of(new HostLoad("kvm2", false, false, false, true, 9, 1, Optional.empty())),
            "guestsReadAt",
            Optional.of(context.clock().bootNanos() - Duration.ofSeconds(1000).toNanos())));
  }

  /** Makes this host report a guest that runs on a host. */
  void reportsRunning(String guest, String host, Report.Guest.Ha ha) {
    addGuest(guest, UUID.randomUUID(), GuestState.RUNNING, host, ha);
  }

  /** Makes this host report a guest of a host, and that the guest's state is not known. */
  void reportsUnknown(String guest, String host) {
    addGuest(guest, UUID.randomUUID(), GuestState.UNKNOWN, host, Report.Guest.Ha.ON);
  }

  private void addGuest(String name, UUID uuid, GuestState state, String host, Report.Guest.Ha ha) {
    recorded.add(
        new Report.Guest(name, Optional.of(uuid), state, host, true, ha, Optional.empty(), ""));
  }

  /** Makes this host report that it cannot join. */
  void cannotJoin(String why) {
    obstacle = Optional.of(Problem.joinFailed(why, /* hangs= */ false));
  }

  /** The names of the leases whose files this host has opened. A test may clear this list. */
  List<String> openedLeases() {
    return storage.openedLeases;
  }

  /** Ends the only guest, and waits until its leases are released. */
  void endGuest() {
    guests.getFirst().destroyForcibly();
    Waiting.until(
        "the release", Duration.ofMinutes(5), () -> manager.leases().snapshot().leases().isEmpty());
  }

  /** Makes it take this long to open the file of a lease. */
  void slowDown(Duration time) {
    storage.slowDown(time);
  }

  /** Answers every call with the value of its name, else with nothing. */
  private static <T> T answering(Class<T> type, Map<String, Object> values) {
    return type.cast(
        Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (proxy, method, arguments) ->
                values.containsKey(method.getName()) || !method.isDefault()
                    ? values.get(method.getName())
                    : InvocationHandler.invokeDefault(proxy, method, arguments)));
  }

  /** Its HTTP service, not yet started, in a cluster without host records. */
  HttpService service(ListenAddress address) {
    return new HttpService(address, statusProvider());
  }

  /** Returns a new maker of its status, on a host without HA. */
  StatusProvider statusProvider() {
    return statusProvider(Optional.empty());
  }

  StatusProvider statusProvider(Optional<GuestSource> guests) {
    return new StatusProvider(new DaemonView(context, leases.resolve(SPACE), "1.2.3"), guests);
  }

  LeaseManager manager() {
    return manager;
  }

  /** Joins, once the lockspace has been left if it was joined before. */
  Void join() throws Exception {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(300);
    while (!manager.lockspaces().all().isEmpty()) {
      assertThat(System.nanoTime() - deadline).isNegative();
      Thread.sleep(20);
    }
    String area = leases.resolve(SPACE).toString();
    manager
        .lockspaces()
        .createLockspace(new LockspaceFormat(Name.of(SPACE), area, 0, Geometry.SECTOR_512, 3));
    manager.lockspaces().addLockspace(LockspaceSpec.of(SPACE, hostId, area), JoinOptions.DEFAULT);
    return null;
  }

  void freeze(boolean now) {
    storage.freeze(now);
  }

  /** Starts a guest with the leases of these disks; {@code :shared} stands behind shared ones. */
  HolderId guest(String name, String... disks) throws Exception {
    Process process = new ProcessBuilder("sleep", "300").start();
    guests.add(process);
    HolderId holder =
        manager
            .leases()
            .register(
                (int) process.pid(), Lifetime.PROCESS, HolderLabel.guest(name, Optional.empty()));
    List<LeaseRequest> wanted = new ArrayList<>();
    for (String disk : disks) {
      String path = disk.replace(":shared", "");
      String lease = LeaseName.ofPath(path);
      wanted.add(
          LeaseRequest.of(
                  ResourceLocation.of(
                      ResourceId.of(SPACE, lease),
                      DiskLocation.of(leases.resolve(lease).toString())),
                  disk.equals(path) ? HoldMode.EXCLUSIVE : HoldMode.SHARED)
              .creating(CreatePolicy.DEFAULT)
              .forDisk(path));
    }
    AcquireResult result =
        manager.leases().acquire(holder, new AcquireRequest(wanted, AcquireOptions.DEFAULT));
    assertThat(result).isInstanceOf(AcquireResult.Granted.class);
    return holder;
  }

  @Override
  public void close() {
    storage.freeze(false);
    for (Process guest : guests) {
      guest.destroyForcibly().onExit().join();
    }
    manager.close();
    assertThat(faults).isEmpty();
  }
}
