// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.engine.outage.WitnessNotes;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StoreMembershipTest {
  @TempDir private Path directory;

  private final CountDownLatch attempts = new CountDownLatch(2);
  private final List<String> log = new CopyOnWriteArrayList<>();

  /** An engine that has joined nothing. */
  private LeaseManager idle() {
    return proxy(
        LeaseManager.class,
        Map.of(
            "lockspaces", this::noLockspaces,
            "outages", () -> proxy(Outages.class, Map.of("use", () -> null)),
            "addListener", () -> null,
            "removeListener", () -> null));
  }

  private Lockspaces noLockspaces() {
    return proxy(
        Lockspaces.class,
        Map.of("all", () -> List.of(), "find", Optional::empty, "waitBy", () -> null));
  }

  private Consumer<LockspaceView> fault() {
    attempts.countDown();
    throw new IllegalStateException("a fault");
  }

  private static <T> T proxy(Class<T> type, Map<String, Supplier<?>> answers) {
    return type.cast(
        Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (_, method, _) -> answers.get(method.getName()).get()));
  }

  private static LeaseholdConfig config(String text) throws Exception {
    return ConfigFiles.of(
            ConfFile.parse("l.conf", text.getBytes(StandardCharsets.UTF_8)),
            ConfFile.empty("q.conf"))
        .config();
  }

  /** Whoever may write to the lease directory can put any file of the file system there. */
  @Test
  void aHardLinkInPlaceOfTheLockspaceGivesNoFileAway() throws Exception {
    Path secret = Files.writeString(directory.resolve("secret"), "root's own\n".repeat(1000));
    Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
    Path leases = Files.createDirectory(directory.resolve("leases"));
    Files.createLink(leases.resolve(LeaseholdConfig.LOCKSPACE), secret);
    LeaseholdConfig config = config("disk_lease_dir = \"" + leases + "\"\ngroup = \"+65534\"\n");
    Map<String, Object> before = Files.readAttributes(secret, "unix:uid,gid,mode");
    assertThatThrownBy(() -> LeaseStore.at(host(), config.store()).adoptLockspace(config))
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("cannot be given to another user or group");
    assertThat(Files.readAttributes(secret, "unix:uid,gid,mode")).isEqualTo(before);
  }

  private static LockspaceView joining(int ioTimeout) {
    return joining("/leases", ioTimeout);
  }

  private static LockspaceView joining(String path, int ioTimeout) {
    LockspaceSpec spec = LockspaceSpec.of(LeaseholdConfig.LOCKSPACE, 3, path);
    return joining(spec, ioTimeout, OptionalLong.empty());
  }

  private static LockspaceView joining(LockspaceSpec spec, int ioTimeout, OptionalLong validUntil) {
    return new LockspaceView(
        spec,
        LockspaceState.ADDING,
        0,
        ioTimeout,
        Optional.empty(),
        false,
        false,
        false,
        false,
        false,
        Optional.empty(),
        0,
        0,
        Optional.empty(),
        0,
        0,
        Duration.ZERO,
        false,
        Optional.empty(),
        validUntil,
        false);
  }

  /** The clock of a virtual machine, whatever machine runs the test. */
  private record VirtualMachineClock(Clock real) implements Clock {
    @Override
    public long monotonicSeconds() {
      return real.monotonicSeconds();
    }

    @Override
    public long bootNanos() {
      return real.bootNanos();
    }

    @Override
    public boolean mayStandStill() {
      return true;
    }

    @Override
    public Instant wallTime() {
      return real.wallTime();
    }
  }

  private HostSystem host() {
    Clock clock = new VirtualMachineClock(new LinuxClock());
    return new LinuxHost(new LinuxStorage(), clock, directory.resolve("state"));
  }

  private StoreMembership membership(LeaseManager manager, LeaseholdConfig config) {
    VirtualTasks tasks =
        new VirtualTasks(new LinuxClock(), (task, failure) -> log.add(task + " ended: " + failure));
    ClusterServices services =
        new ClusterServices(
            manager, host(), tasks, config, PromiseNetwork.NONE, (_, line) -> log.add(line));
    LeaseStore store = LeaseStore.at(host(), config.store());
    HostFacts facts = new HostFacts("test", false, 0);
    return new StoreMembership(
        services, store, new HostRegistry(services, store, () -> facts, OptionalInt::empty));
  }

  /** When this host will have joined at the latest, in seconds from now. */
  private long joinedIn(LockspaceView joining, HostView... hosts) throws Exception {
    Lockspaces lockspaces =
        proxy(
            Lockspaces.class,
            Map.of(
                "all",
                () -> List.of(joining),
                "find",
                Optional::empty,
                "hostsIfKnown",
                List::of,
                "hostStatus",
                () -> List.of(hosts)));
    StoreMembership member =
        membership(
            proxy(
                LeaseManager.class,
                Map.of(
                    "lockspaces",
                    () -> lockspaces,
                    "removeListener",
                    () -> null,
                    "config",
                    () -> EngineConfig.of(Name.of("kvm1")))),
            config("io_timeout = 10\n"));
    try (member) {
      return Duration.between(Instant.now(), member.joinedBy().orElseThrow()).toSeconds();
    }
  }

  /** A virtual machine with a fixed host id waits for its former self as for a stranger. */
  @Test
  void theTimeOfTheJoinIncludesTheOutageTermsOfTheFormerOwner() throws Exception {
    long hostId = joining(10).spec().hostId();
    Respite longTime = new Respite(Duration.ofSeconds(900), Duration.ZERO, false, false);
    HostView former =
        new HostView(
            hostId,
            hostId,
            1,
            Name.of("kvm1"),
            9,
            10,
            1,
            1,
            1,
            0,
            HostState.LIVE,
            false,
            false,
            60,
            longTime);
    assertThat(joinedIn(joining(10), former)).isBetween(1070L, 1090L);
  }

  /** Whoever had the host id before had a longer io timeout, by which a join waits. */
  @Test
  void theTimeOfTheJoinIsThatOfTheHostIdThatIsTaken() throws Exception {
    assertThat(joinedIn(joining(10))).isBetween(170L, 190L);
    assertThat(joinedIn(joining(255))).isGreaterThan(8 * 255 + 60 + 2 * 255);
  }

  @Test
  void aFaultOfOursDoesNotEndTheAttempts() throws Exception {
    LeaseholdConfig config = config("disk_lease_dir = \"" + directory.resolve("none") + "\"\n");
    try (StoreMembership member = membership(idle(), config)) {
      member.start(this::fault);
      assertThat(attempts.await(2, TimeUnit.MINUTES)).as("%s", log).isTrue();
    }
    assertThat(log).anyMatch(line -> line.contains("internal error") && line.contains("a fault"));
  }

  /** The engine takes up such a join as a lost lockspace, and drops that a moment later. */
  @Test
  void aJoinThatTheFormerDaemonHasBegunIsNoFailure() throws Exception {
    LeaseholdConfig config = config("disk_lease_dir = \"" + directory.resolve("none") + "\"\n");
    LockspaceView interrupted = joining(config.lockspacePath(), 10);
    Supplier<LockspaceView> awaited =
        () -> {
          attempts.countDown();
          return interrupted;
        };
    Lockspaces lockspaces =
        proxy(
            Lockspaces.class,
            Map.of(
                "all", () -> List.of(interrupted),
                "awaitLockspace", awaited,
                "find", Optional::empty,
                "hostStatus", () -> List.of(),
                "waitBy", () -> null));
    LeaseManager manager =
        proxy(
            LeaseManager.class,
            Map.of(
                "lockspaces",
                () -> lockspaces,
                "outages",
                () -> proxy(Outages.class, Map.of("use", () -> null, "view", Optional::empty)),
                "state",
                StoreMembershipTest::withoutLeases,
                "addListener",
                () -> null,
                "removeListener",
                () -> null));
    try (StoreMembership member = membership(manager, config)) {
      member.start(this::fault);
      assertThat(attempts.await(2, TimeUnit.MINUTES)).as("%s", log).isTrue();
      assertThat(member.obstacle()).isEmpty();
    }
    assertThat(log).isEmpty();
  }

  private static EngineSnapshot withoutLeases() {
    return inBoot("boot");
  }

  private static EngineSnapshot inBoot(String bootId) {
    return new EngineSnapshot(
        Name.of("kvm1"), bootId, false, 0, List.of(), new ResourceSnapshot(List.of(), List.of()));
  }

  /** Also through the sanlock socket: that it was about to join must not stay on record. */
  @Test
  void whoeverHasJoinedIsKnownAsAMemberOfThisBoot() throws Exception {
    LeaseholdConfig config = config("disk_lease_dir = \"" + directory.resolve("none") + "\"\n");
    Lockspaces none = noLockspaces();
    List<LeaseListener> listeners = new CopyOnWriteArrayList<>();
    Object manager =
        Proxy.newProxyInstance(
            LeaseManager.class.getClassLoader(),
            new Class<?>[] {LeaseManager.class},
            (_, method, arguments) ->
                switch (method.getName()) {
                  case "addListener" -> listeners.add((LeaseListener) arguments[0]);
                  case "config" -> EngineConfig.of(Name.of("kvm1"));
                  case "state" -> withoutLeases();
                  case "outages" -> proxy(Outages.class, Map.of("use", () -> null));
                  default -> none;
                });
    KnownStore known = KnownStore.at(host(), config.store());
    try (StoreMembership member = membership((LeaseManager) manager, config)) {
      member.start(this::fault);
      LockspaceView joined = joining(config.lockspacePath(), 10);
      listeners.getFirst().joining(joined.spec(), new Member(3, 0));
      assertThat(known.hostId()).hasValue(3);
      assertThat(known.self("boot")).isEmpty();
      listeners.getFirst().joined(joined);
      assertThat(known.self("boot")).isPresent();
    }
  }

  /** The predecessor with which a daemon in the given boot asks its engine to join. */
  private Optional<Predecessor> predecessorIn(String bootId, LeaseholdConfig config)
      throws Exception {
    CompletableFuture<JoinOptions> asked = new CompletableFuture<>();
    Object lockspaces =
        Proxy.newProxyInstance(
            Lockspaces.class.getClassLoader(),
            new Class<?>[] {Lockspaces.class},
            (_, method, arguments) -> {
              if (!method.getName().equals("addLockspace")) {
                return method.invoke(noLockspaces(), arguments);
              }
              asked.complete((JoinOptions) arguments[arguments.length - 1]);
              throw ErrorCode.HOSTID_BUSY.fault("not now");
            });
    StoreMembership member = membership(engineIn(bootId, lockspaces), config);
    try (member) {
      member.start(() -> _ -> {});
      return asked.get(2, TimeUnit.MINUTES).predecessor();
    }
  }

  private static LeaseManager engineIn(String bootId, Object lockspaces) {
    return proxy(
        LeaseManager.class,
        Map.of(
            "lockspaces", () -> lockspaces,
            "state", () -> inBoot(bootId),
            "outages", () -> proxy(Outages.class, Map.of("use", () -> null)),
            "addListener", () -> null,
            "removeListener", () -> null));
  }

  /**
   * A predecessor is waited for by its short time, whatever long time it states. The first copy of
   * a virtual machine may be alive, and keep its guests for much longer.
   */
  @Test
  void aVirtualMachineHasNoPredecessorInAnotherBoot() throws Exception {
    LeaseholdConfig config = config("disk_lease_dir = \"" + directory + "\"\n");
    KnownStore known = KnownStore.at(host(), config.store());
    assertThat(known.rememberMember(3, 7, Name.ofOwner("kvm1"), "first")).isEmpty();
    assertThat(predecessorIn("first", config))
        .contains(Predecessor.unproven(Name.ofOwner("kvm1"), 7));
    assertThat(predecessorIn("second", config)).isEmpty();
  }

  /** The first copy of a virtual machine may have promised more than these notes know. */
  @Test
  void aVirtualMachineHasNoWitnessNotesFromAnotherBoot() throws Exception {
    LeaseholdConfig config = config("disk_lease_dir = \"" + directory + "\"\n");
    StoreOutagePort first = membership(engineIn("first", noLockspaces()), config).outages();
    StoreOutagePort second = membership(engineIn("second", noLockspaces()), config).outages();
    WitnessNotes notes =
        new WitnessNotes(
            new Member(3, 7),
            Optional.empty(),
            Set.of(),
            true,
            List.of(new Member(1, 4), new Member(2, 9)));
    first.saveNotes(notes);
    assertThat(first.loadNotes()).contains(notes);
    assertThat(second.loadNotes()).isEmpty();
  }

  /** A daemon keeps the 15 s of a fast failover until it is restarted without guests. */
  @Test
  void aHostWithoutARecordHasTheFireTimeoutOfTheFiles() throws Exception {
    EngineConfig engine =
        EngineConfig.of(Name.of("kvm1"))
            .withWatchdog(15, 0)
            .with(EngineConfig.Setting.UNPUBLISHED_FIRE_TIMEOUT, 90);
    LeaseManager manager =
        proxy(LeaseManager.class, Map.of("lockspaces", this::noLockspaces, "config", () -> engine));

    assertThat(membership(manager, config("")).registry().fireTimeoutOf(2)).isEqualTo(90);
  }

  /** After a reboot a host must watch for the usual time before it can use that death. */
  @Test
  void aRebootedHostKeepsPublishingADeathThatItHadFound() throws Exception {
    LeaseholdConfig config = config("disk_lease_dir = \"" + directory + "\"\n");
    Files.createFile(Path.of(config.lockspacePath()));
    Records records = LeaseStore.at(host(), config.store()).records();
    List<ExpiredRenewal> dead = List.of(new ExpiredRenewal(1, 1, 900));
    HostFacts facts = new HostFacts("test", false, 0);
    new HostRecord(
            new Member(3, 7),
            Optional.empty(),
            "kvm3",
            facts,
            60,
            ClusterSettings.NONE,
            dead,
            false)
        .write(records);
    List<HostView> hosts = List.of(seen(1, HostState.UNKNOWN), seen(3, HostState.LIVE));
    Lockspaces lockspaces =
        proxy(Lockspaces.class, Map.of("hostsIfKnown", () -> hosts, "hostStatus", () -> hosts));
    EngineConfig engine = EngineConfig.of(Name.of("kvm3"));
    LeaseManager manager =
        proxy(LeaseManager.class, Map.of("lockspaces", () -> lockspaces, "config", () -> engine));

    membership(manager, config).registry().refresh(Optional.of(joining(10)));

    HostRecord published = HostRecord.read(records, 3).orElseThrow();
    assertThat(published.member()).isEqualTo(new Member(3, 0));
    assertThat(published.dead()).isEqualTo(dead);
  }

  @Test
  void anUnreadableRecordAffectsOnlyItsOwnHost() throws Exception {
    LeaseholdConfig config = config("disk_lease_dir = \"" + directory + "\"\n");
    List<HostView> hosts =
        List.of(seen(1, HostState.LIVE), seen(2, HostState.LIVE), seen(3, HostState.LIVE));
    Lockspaces lockspaces =
        proxy(Lockspaces.class, Map.of("hostsIfKnown", () -> hosts, "hostStatus", () -> hosts));
    LeaseManager manager = proxy(LeaseManager.class, Map.of("lockspaces", () -> lockspaces));
    Object records =
        Proxy.newProxyInstance(
            Records.class.getClassLoader(),
            new Class<?>[] {Records.class},
            (_, _, arguments) -> {
              if (arguments[0].equals(HostRecord.nameOf(2))) {
                throw new IOException("Input/output error");
              }
              return Optional.empty();
            });
    HostSystem real = host();
    HostSystem failing =
        (HostSystem)
            Proxy.newProxyInstance(
                HostSystem.class.getClassLoader(),
                new Class<?>[] {HostSystem.class},
                (_, method, arguments) ->
                    method.getName().equals("records") ? records : method.invoke(real, arguments));
    Tasks tasks = proxy(Tasks.class, Map.of());
    HostRegistry registry =
        new HostRegistry(
            new ClusterServices(manager, real, tasks, config, PromiseNetwork.NONE, (_, _) -> {}),
            LeaseStore.at(failing, config.store()),
            () -> new HostFacts("test", false, 0),
            OptionalInt::empty);

    registry.refresh(Optional.empty());

    assertThat(List.of(1L, 2L, 3L))
        .filteredOn(id -> registry.isReadSince(id, 0))
        .containsExactly(1L, 3L);
    assertThat(registry.fault().orElseThrow()).contains("host id 2");
  }

  private static HostView seen(long hostId, HostState state) {
    Name name = Name.ofOwner("kvm" + hostId);
    return new HostView(
        hostId, hostId, 1, name, 900, 10, 0, 0, 0, 0, state, false, false, 60, Respite.NONE);
  }
}
