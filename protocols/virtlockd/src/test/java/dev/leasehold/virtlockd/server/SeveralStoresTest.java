// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.cluster.ForwardingRecord;
import dev.leasehold.cluster.StoreChange;
import dev.leasehold.cluster.StoreList;
import dev.leasehold.cluster.cleanup.Cleaner;
import dev.leasehold.cluster.cleanup.CleanupOptions;
import dev.leasehold.cluster.cleanup.KnownDisks;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.EngineClaim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.PlaceholderClaim;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceOnDisk;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Hosts with two storages: whatever each of them sees or is told, a disk has one lease. */
@Execution(ExecutionMode.CONCURRENT)
@Order(1) // it takes long
class SeveralStoresTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);

  private final List<TestHost> hosts = new ArrayList<>();
  private final Storage storage = new DeviceStorage(new LinuxStorage());
  private Path near;
  private Path far;
  private Path first;
  private String second;
  private String disk;

  @BeforeEach
  void twoFileSystems() throws IOException {
    near =
        Files.createTempDirectory(Files.createDirectories(Path.of("target")), "p").toAbsolutePath();
    far = Files.createTempDirectory(Path.of("/dev/shm"), "stores");
    first = Files.createDirectory(near.resolve("leases"));
    second = Files.createDirectory(far.resolve("leases")).toString();
    // By a link, so that it can lead elsewhere for another host.
    disk =
        Files.createSymbolicLink(near.resolve("a.raw"), Files.createFile(far.resolve("a.raw")))
            .toString();
    try {
      storage.openReadOnly(disk, TIMEOUT).close();
    } catch (StorageException e) {
      assumeTrue(false, "needs direct I/O in /dev/shm, which Linux has since 6.6");
    }
  }

  @AfterEach
  void end() throws IOException {
    hosts.forEach(TestHost::close);
    hosts.forEach(TestHost::awaitEnd);
    delete(near);
    delete(far);
    hosts.forEach(host -> assertThat(host.failures).isEmpty());
  }

  private static void delete(Path directory) throws IOException {
    try (Stream<Path> paths = Files.walk(directory)) {
      for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
  }

  private static LeaseholdConfig config(String lines) throws ConfException {
    byte[] text = ("io_timeout = 3\n" + lines).getBytes(StandardCharsets.UTF_8);
    return ConfigFiles.of(ConfFile.parse("ours", text), ConfFile.empty("theirs")).config();
  }

  private String usual() {
    return "disk_lease_dir = '" + first + "'\n";
  }

  private TestHost host(String name, String lines) throws Exception {
    hosts.add(new TestHost(Files.createDirectories(near.resolve(name)), name, config(lines)));
    hosts.getLast().start();
    return hosts.getLast();
  }

  /** As on host a. */
  private StoreChange change() throws ConfException {
    return changeThatWaits(pause -> LockSupport.parkNanos(pause.toNanos()));
  }

  private StoreChange changeThatWaits(Consumer<Duration> wait) throws ConfException {
    TestHost a = hosts.getFirst();
    Claim.Source claims =
        () -> {
          a.cluster.awaitPrimary();
          return new PlaceholderClaim(a.manager, a.system);
        };
    return new StoreChange(a.system, config(usual()), claims, wait);
  }

  private static void until(BooleanSupplier condition) {
    long end = System.nanoTime() + TIMEOUT.toNanos();
    while (!condition.getAsBoolean()) {
      assertThat(System.nanoTime()).isLessThan(end);
      LockSupport.parkNanos(50_000_000);
    }
  }

  private static void awaitStores(TestHost host, int stores) {
    until(
        () ->
            host.manager.lockspaces().all().stream()
                    .filter(view -> view.state() == LockspaceState.JOINED)
                    .count()
                == stores);
  }

  /** Host a, in both stores. */
  private TestHost withBoth() throws Exception {
    TestHost a = host("a", usual());
    until(() -> Files.exists(first.resolve(LeaseholdConfig.LOCKSPACE)));
    assertThat(change().add(second)).isTrue();
    awaitStores(a, 2);
    return a;
  }

  private static LibvirtClient guest(TestHost host, String name) throws IOException {
    return host.connect().register(name, host.guest().pid());
  }

  private String refusal(TestHost host, String name) throws IOException {
    try (LibvirtClient guest = guest(host, name)) {
      return guest.acquire(disk).orElseThrow().message();
    }
  }

  private Path lease(Object store) {
    return Path.of(store.toString(), LeaseName.ofPath(disk));
  }

  private ForwardingRecord inFirst() throws LeaseFailure {
    return ForwardingRecord.read(primary(), LeaseName.ofPath(disk), TIMEOUT);
  }

  private LeaseStore primary() {
    return hosts.getFirst().cluster.stores().getFirst();
  }

  private void moveDiskBesideTheFirst() throws IOException {
    Files.delete(Path.of(disk));
    Files.createFile(Path.of(disk));
  }

  @Test
  void aLeaseMovesWhenItIsFreeAndAllHostsFindIt() throws Exception {
    TestHost a = host("a", usual());
    TestHost b = host("b", usual());
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(change().add(second)).isTrue();
      assertThat(change().add(second)).isFalse();
      awaitStores(a, 2);
      awaitStores(b, 2);
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
      assertThat(lease(second)).doesNotExist();
      Path backup = Files.copy(lease(first), near.resolve("backup"));

      assertThat(web.release(disk)).isEmpty();
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(ForwardingRecord.To.class);
      assertThat(lease(second)).exists();

      // A host with other mounts, or other links, would wish it in the primary store.
      moveDiskBesideTheFirst();
      assertThat(refusal(b, "twin")).contains("is in use by guest web");

      // Neither a cleanup nor rm makes room for a second lease.
      assertThat(
              new Cleaner(
                      primary(),
                      CleanupOptions.ALL,
                      KnownDisks.of(List.of()),
                      TIMEOUT,
                      java.time.Clock.systemUTC())
                  .survey(Set::of))
          .isZero();
      Files.delete(lease(first));
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
      assertThat(inFirst()).isInstanceOf(ForwardingRecord.To.class);

      Files.move(backup, lease(first), StandardCopyOption.REPLACE_EXISTING);
      assertThat(refusal(b, "twin")).contains("has two leases");
      Files.delete(lease(first));

      TestHost restarts = host("c", usual() + "restart_guests = 'all'");
      assertThat(refusal(restarts, "twin")).contains("is in use by guest web");
    }
  }

  @Test
  void aHostThatNamesAnotherStoreIsRefusedWithBothLists() throws Exception {
    TestHost _ = withBoth();
    TestHost b = host("b", "disk_lease_dir = ['%s', '/mnt/typo/']".formatted(first));
    assertThat(refusal(b, "web"))
        .contains(
            "the stores of this host are [%s, /mnt/typo], those of the cluster are [%s, %s]"
                .formatted(first, first, second));
    assertThat(lease(first)).doesNotExist();
    assertThatThrownBy(() -> config("disk_lease_dir = ['/a', '/a/']"))
        .hasMessageContaining("names a store twice");
    assertThatThrownBy(() -> config("disk_lease_dir = ['/a', 'b']"))
        .hasMessageContaining("expected an absolute path");
  }

  /** Its guests in the second store run on, and the new primary store knows nothing of them. */
  @Test
  void aPrimaryStoreThatIsMadeAnewIsNotUsedBeforeItHasTheForwardingRecords() throws Exception {
    TestHost a = withBoth();
    TestHost b = host("b", usual());
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      awaitStores(b, 2);
      Files.move(first, near.resolve("lost"));
      awaitStores(a, 1);
      awaitStores(b, 1);
      assertThat(refusal(b, "twin")).contains("is in use by guest web");

      Files.createDirectory(first);
      delete(near.resolve("a/state/lease-directories"));
      delete(near.resolve("b/state/lease-directories"));
      until(
          () ->
              b.cluster
                  .obstacle()
                  .filter(it -> it.message().contains("stores of this"))
                  .isPresent());
      moveDiskBesideTheFirst();
      assertThat(refusal(b, "twin")).contains("leasehold stores add " + second);

      addWithoutDaemon();
      assertThat(inFirst()).isInstanceOf(ForwardingRecord.To.class);
      awaitStores(b, 2);
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
    }
  }

  /** No daemon joins the primary store as it is, so the command does. */
  private void addWithoutDaemon() throws Exception {
    LeaseholdConfig config = config(usual());
    Path own = Files.createDirectories(near.resolve("command"));
    try (TestHost command = new TestHost(own, "command", config)) {
      Name lockspace = Name.of(LeaseholdConfig.LOCKSPACE);
      command
          .manager
          .lockspaces()
          .addLockspace(lockspace, config.lockspacePath(), 0, AutoHostId.ANY, JoinOptions.DEFAULT);
      StoreChange change =
          new StoreChange(
              hosts.getFirst().system, config, () -> new EngineClaim(command.manager), _ -> {});
      assertThat(change.add(second)).isTrue();
    }
  }

  @Test
  void aStoreIsRemovedOnlyWhenNoGuestHasALeaseThere() throws Exception {
    TestHost a = withBoth();
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThatThrownBy(() -> change().remove(second, true)).hasMessageContaining("is not gone");
      assertThatThrownBy(() -> change().remove(second, false))
          .hasMessageContaining("guests on a have leases in " + second);
      assertThat(inFirst()).isInstanceOf(ForwardingRecord.To.class);
      assertThat(web.release(disk)).isEmpty();
      assertThat(web.acquire(disk)).as("it is open again").isEmpty();

      assertThat(web.release(disk)).isEmpty();
      StoreChange brokenOff =
          changeThatWaits(
              _ -> {
                throw new IllegalStateException("broken off");
              });
      assertThatThrownBy(() -> brokenOff.remove(second, false)).hasMessage("broken off");
      until(() -> a.log.stream().anyMatch(line -> line.contains("was interrupted, so it stays")));
      awaitStores(a, 2);
      assertThat(web.acquire(disk)).isEmpty();

      assertThat(web.release(disk)).isEmpty();
      Path image = Files.writeString(Path.of(second, "0".repeat(32)), "an image");
      change().remove(second, false);
      assertThat(Path.of(second).toFile().listFiles()).containsExactly(image.toFile());
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(ForwardingRecord.InPrimary.class);
    }
  }

  /** A file stands for the logical volume, and its file system for the volume group. */
  @Test
  void anAdditionalStoreMayBeADevice() throws Exception {
    second = Files.write(far.resolve("volume.img"), new byte[8 << 20]).toString();
    TestHost a = withBoth();
    TestHost b = host("b", usual());
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(ForwardingRecord.To.class);
      assertThat(storage.list(second, TIMEOUT)).hasSize(2);
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
      assertThat(change().add(second)).isFalse();

      assertThat(web.release(disk)).isEmpty();
      change().remove(second, false);
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(ForwardingRecord.InPrimary.class);
      assertThatThrownBy(() -> change().add(second)).hasMessageContaining("that was removed");

      Files.write(Path.of(second), new byte[8 << 20]);
      assertThat(change().add(second)).isTrue();
    }
  }

  @Test
  void aStoreThatIsNotMountedIsNeitherMadeAnewNorPassedOver() throws Exception {
    TestHost a = withBoth();
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(web.release(disk)).isEmpty();
      Files.move(Path.of(second), far.resolve("lost"));
      Files.createDirectory(Path.of(second));
      awaitStores(a, 1);
      assertThat(refusal(a, "twin")).contains("the cluster's lockspace is not found in " + second);
      assertThatThrownBy(() -> change().add(second)).hasMessageContaining("is a store already");
      assertThatThrownBy(() -> change().remove(second, false)).hasMessageContaining("--gone");
      assertThat(Path.of(second)).isEmptyDirectory();

      change().remove(second, true);
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(ForwardingRecord.InPrimary.class);
    }
  }

  /** The list as it is when no daemon could object. */
  @Test
  void aStoreThatWasWronglySaidToBeGoneIsClosedAndItsGuestsAreKilled() throws Exception {
    TestHost a = withBoth();
    Process process = a.guest();
    try (LibvirtClient web = a.connect().register("web", process.pid())) {
      assertThat(web.acquire(disk)).isEmpty();
      StoreList.Entry entry = StoreList.read(primary()).entries().getFirst();
      StoreAddress store = entry.store();
      new StoreList.Entry(store, entry.primary(), StoreList.Stage.REMOVED)
          .write(primary().records());
      until(() -> !process.isAlive());
      until(() -> !isOpen(a, store));
    }
  }

  private static boolean isOpen(TestHost host, StoreAddress store) {
    try {
      LockspaceOnDisk found =
          host.manager.lockspaces().readLockspace(store.lockspacePath(), 0, 0, Optional.empty());
      return store.isOpen(found.identity());
    } catch (LeaseException e) {
      throw new AssertionError(e);
    }
  }
}
