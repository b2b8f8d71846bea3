// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.daemon.http.RemoteLeaseScanner.HolderState;
import dev.leasehold.daemon.http.RemoteLeaseScanner.RemoteLease;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** What is seen of the leases of another host that lives, and of one that has vanished. */
@Order(1) // This class mostly waits, so it begins first and runs beside the others.
@Execution(ExecutionMode.CONCURRENT)
class RemoteLeaseScannerTest {
  private static final Duration PATIENCE = Duration.ofMinutes(5);
  private static final String DISK = "/srv/web1.qcow2";
  private static final String SHARED = "/srv/a.iso"; // its lease is looked at before the others
  private static final String OURS = "/srv/ours.qcow2";

  @TempDir Path dir;
  private final List<String> faults = new CopyOnWriteArrayList<>();
  private final List<LeaseManager> managers = new ArrayList<>();

  @AfterEach
  void end() {
    managers.forEach(LeaseManager::close);
    assertThat(faults).isEmpty();
  }

  private LeaseManager join(Path directory, long hostId) throws LeaseException {
    LinuxPorts ports = new LinuxPorts((task, failure) -> faults.add(task + failure));
    LeaseManager manager =
        ports.engine(
            // On a busy machine a transfer takes seconds now and then.
            EngineConfig.of(Name.of("kvm" + hostId)).withIoTimeout(3).withWatchdog(4, 1),
            new NoWatchdog());
    managers.add(manager);
    String area = directory.resolve("LS").toString();
    manager
        .lockspaces()
        .createLockspace(new LockspaceFormat(Name.of("LS"), area, 0, Geometry.SECTOR_512, 0));
    manager.lockspaces().addLockspace(LockspaceSpec.of("LS", hostId, area), JoinOptions.DEFAULT);
    return manager;
  }

  private void acquire(LeaseSession session, String disk, HoldMode mode) throws LeaseException {
    String name = LeaseName.ofPath(disk);
    session.acquire(
        LeaseRequest.of(
                ResourceLocation.of(
                    ResourceId.of("LS", name), DiskLocation.of(dir.resolve(name).toString())),
                mode)
            .creating(CreatePolicy.DEFAULT)
            .forDisk(disk));
  }

  private static String words(RemoteLeaseScanner.RemoteLease held) {
    return "%s %s of host %d %s, %s, %s"
        .formatted(
            held.holding().mode(),
            held.holding().disk().orElse(""),
            held.holding().hostId(),
            held.holding().hostName().orElse(""),
            held.holding().who().orElse(""),
            held.state());
  }

  private static List<String> seen(RemoteLeaseScanner scanner) {
    return scanner.held().stream().map(RemoteLeaseScannerTest::words).sorted().toList();
  }

  private static void until(BooleanSupplier condition) throws InterruptedException {
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    while (!condition.getAsBoolean()) {
      assertThat(System.nanoTime() - deadline).isNegative();
      Thread.sleep(50);
    }
  }

  @Test
  void aDirectoryThatIsFilledDoesNotFillTheMemory() throws Exception {
    for (int i = 0; i < RemoteLeaseScanner.MOST_NAMES + 10; i++) {
      Files.createFile(dir.resolve("%032x".formatted(i)));
    }
    assertThat(RemoteLeaseScanner.leases(dir)).hasSize(RemoteLeaseScanner.MOST_NAMES);
  }

  @Test
  void leasesWithThousandsOfSharersDoNotFillTheMemory() {
    LinuxPorts ports = new LinuxPorts((task, failure) -> faults.add(task + failure));
    managers.add(ports.engine(EngineConfig.of(Name.of("kvm1")), new NoWatchdog()));
    RemoteLeaseScanner scanner = new RemoteLeaseScanner(managers.getFirst(), dir, List::of);
    scanner.close(); // so that no scan replaces what this test has put in
    LeaseHolder sharer =
        new LeaseHolder(
            2,
            1,
            Optional.empty(),
            Optional.of(true),
            false,
            HoldMode.SHARED,
            OptionalInt.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            false);
    for (String name : List.of("a", "b", "c", "a", "d")) {
      ResourceId lease = ResourceId.of("LS", name);
      scanner.keep(
          lease, Collections.nCopies(2000, new RemoteLease(lease, sharer, HolderState.ALIVE)));
    }
    assertThat(scanner.held().stream().map(held -> held.lease().resource().toString()).distinct())
        .containsExactly("a", "b");
  }

  /** Every client of the sanlock socket can have a lockspace joined, at a path that he chooses. */
  @Test
  void onlyTheConfiguredDirectoryIsLookedAt() throws Exception {
    LeaseManager manager = join(dir, 1);
    LockspaceView joined = manager.lockspaces().all().getFirst();
    try (RemoteLeaseScanner scanner = new RemoteLeaseScanner(manager, dir.resolve("LS"), List::of);
        RemoteLeaseScanner others =
            new RemoteLeaseScanner(manager, Path.of("/leases/LS"), List::of)) {
      assertThat(scanner.directory(joined)).contains(dir);
      assertThat(others.directory(joined)).isEmpty();
    }
  }

  @Test
  void aHostThatLivesAndOneThatHasVanished() throws Exception {
    LeaseManager second = join(dir, 2);
    LeaseSession theirs = second.session(HolderLabel.guest("web1", Optional.empty()));
    acquire(theirs, DISK, HoldMode.EXCLUSIVE);
    acquire(theirs, SHARED, HoldMode.SHARED);
    LeaseManager first = join(dir, 1);
    acquire(first.session(HolderLabel.command("x")), OURS, HoldMode.EXCLUSIVE);
    Path copy = Files.createDirectory(dir.resolve("copy"));
    try (Stream<Path> files = Files.list(dir)) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        Files.copy(file, copy.resolve(file.getFileName()));
      }
    }
    LeaseManager third = join(copy, 3); // nobody else renews there any more

    try (RemoteLeaseScanner scanner = new RemoteLeaseScanner(first, dir.resolve("LS"), List::of)) {
      assertThat(scanner.isScanning()).isFalse();
      String exclusive = "EXCLUSIVE " + DISK + " of host 2 kvm2, guest web1, ALIVE";
      String shared = "SHARED " + SHARED + " of host 2 kvm2, guest web1, ALIVE";
      until(() -> seen(scanner).equals(List.of(exclusive, shared)));
      assertThat(scanner.isScanning()).isTrue();
      theirs.releaseAll();
      until(() -> seen(scanner).isEmpty());
      assertThat(scanner.leftOut()).isZero();
      until(() -> !scanner.isScanning()); // nobody has asked for a while
    }

    // A sharer that is gone has no lease, only its mark is left.
    RemoteLeaseScanner scanner = new RemoteLeaseScanner(third, copy.resolve("LS"), List::of);
    try (scanner) {
      until(
          () -> seen(scanner).contains("EXCLUSIVE " + DISK + " of host 2 kvm2, guest web1, DEAD"));
      assertThat(seen(scanner)).noneMatch(line -> line.startsWith("SHARED"));
    }
    until(() -> !scanner.isScanning());
  }
}
