// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.conf.ConfFile;
import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.linux.process.LinuxProcesses;
import dev.leasehold.ondisk.Name;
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
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LockspaceKeeperTest {
  @TempDir private Path directory;

  private final CountDownLatch attempts = new CountDownLatch(2);
  private final List<String> log = new CopyOnWriteArrayList<>();

  /** One that fails at the first attempt to join as only a fault of ours would. */
  private LeaseManager faulty() {
    return proxy(
        LeaseManager.class,
        Map.of(
            "lockspaces", this::faultyLockspaces,
            "addListener", () -> null,
            "removeListener", () -> null));
  }

  private Lockspaces faultyLockspaces() {
    return proxy(Lockspaces.class, Map.of("all", this::fault, "find", Optional::empty));
  }

  private List<LockspaceView> fault() {
    attempts.countDown();
    if (attempts.getCount() == 1) {
      throw new IllegalStateException("a fault");
    }
    return List.of();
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
    assertThatThrownBy(
            () -> new LockspaceFile(config, config.first(), new LinuxStorage()).isReady())
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("cannot be given to another user or group");
    assertThat(Files.readAttributes(secret, "unix:uid,gid,mode")).isEqualTo(before);
  }

  private static LockspaceView joining(int ioTimeout) {
    return joining("/leases", ioTimeout);
  }

  private static LockspaceView joining(String path, int ioTimeout) {
    return new LockspaceView(
        LockspaceSpec.of(LeaseholdConfig.LOCKSPACE, 3, path),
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
        Optional.empty());
  }

  private DiskLeases.World world(VirtualTasks tasks) {
    return new DiskLeases.World(
        new LinuxStorage(),
        tasks,
        new LinuxProcesses(tasks),
        new LinuxClock(),
        directory.resolve("state"),
        directory.resolve("guests"));
  }

  /** When this host will have joined at the latest, in seconds from now. */
  private long joinedIn(LockspaceView joining) throws Exception {
    Lockspaces lockspaces =
        proxy(Lockspaces.class, Map.of("all", () -> List.of(joining), "find", Optional::empty));
    LockspaceKeeper keeper =
        new LockspaceKeeper(
            proxy(
                LeaseManager.class,
                Map.of("lockspaces", () -> lockspaces, "removeListener", () -> null)),
            world(new VirtualTasks(new LinuxClock(), (_, _) -> {})),
            config("io_timeout = 10\n"),
            config("").first(),
            (_, _) -> {});
    try (keeper) {
      return Duration.between(Instant.now(), keeper.joinedBy().orElseThrow()).toSeconds();
    }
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
    VirtualTasks tasks =
        new VirtualTasks(new LinuxClock(), (task, failure) -> log.add(task + " ended: " + failure));
    try (LockspaceKeeper keeper =
        new LockspaceKeeper(
            faulty(), world(tasks), config, config.first(), (_, line) -> log.add(line))) {
      keeper.start(() -> {});
      assertThat(attempts.await(2, TimeUnit.MINUTES)).as("%s", log).isTrue();
    }
    assertThat(log).anyMatch(line -> line.contains("internal error") && line.contains("a fault"));
  }

  /** Also through another door: that it was about to join must not stay on record. */
  @Test
  void whoeverHasJoinedIsKnownAsAMemberOfThisBoot() throws Exception {
    LeaseholdConfig config = config("disk_lease_dir = \"" + directory.resolve("none") + "\"\n");
    Lockspaces none =
        proxy(Lockspaces.class, Map.of("all", () -> List.of(), "find", Optional::empty));
    EngineSnapshot state =
        new EngineSnapshot(
            Name.of("kvm1"),
            "boot",
            false,
            0,
            List.of(),
            new ResourceSnapshot(List.of(), List.of()));
    List<LeaseListener> listeners = new CopyOnWriteArrayList<>();
    Object manager =
        Proxy.newProxyInstance(
            LeaseManager.class.getClassLoader(),
            new Class<?>[] {LeaseManager.class},
            (_, method, arguments) ->
                switch (method.getName()) {
                  case "addListener" -> listeners.add((LeaseListener) arguments[0]);
                  case "config" -> EngineConfig.of(Name.of("kvm1"));
                  case "state" -> state;
                  default -> none;
                });
    VirtualTasks tasks = new VirtualTasks(new LinuxClock(), (_, _) -> {});
    KnownDirectory known = new KnownDirectory(directory.resolve("state"), config.diskLeaseDir());
    try (LockspaceKeeper keeper =
        new LockspaceKeeper(
            (LeaseManager) manager, world(tasks), config, config.first(), (_, _) -> {})) {
      keeper.start(() -> {});
      LockspaceView joined = joining(config.lockspacePath(), 10);
      listeners.getFirst().joining(joined.spec(), new Member(3, 0));
      assertThat(known.hostId()).hasValue(3);
      assertThat(known.self("boot")).isEmpty();
      listeners.getFirst().joined(joined);
      assertThat(known.self("boot")).isPresent();
    }
  }
}
