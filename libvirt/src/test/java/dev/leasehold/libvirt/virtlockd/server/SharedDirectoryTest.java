// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.StoreSwitch;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.Wanted;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Two hosts, and a lease directory that is not mounted, or loses its files, under a guest. */
@Execution(ExecutionMode.CONCURRENT) // mostly waits
@Order(1) // it takes long
@Slow
class SharedDirectoryTest {
  private static final String DISK = "/srv/web.qcow2";

  @TempDir private Path directory;
  private Path storage;
  private TestHost one;
  private TestHost two;

  @BeforeEach
  void twoHostsAndAGuest() throws IOException {
    storage = Files.createDirectory(directory.resolve("storage"));
    one = host("kvm1", 1);
    two = host("kvm2", 2);
    one.start();
    two.start();
    assertThat(start(one, "web")).isEqualTo("granted");
    awaitNotes();
  }

  @AfterEach
  void end() {
    one.close();
    two.close();
    assertThat(one.failures).isEmpty();
    assertThat(two.failures).isEmpty();
  }

  /** Its lease directory is a link to the storage: what a mount is elsewhere. */
  private TestHost host(String name, int id) throws IOException {
    Path own = Files.createDirectories(directory.resolve(name));
    if (!Files.exists(own.resolve("leases"))) {
      Files.createSymbolicLink(own.resolve("leases"), storage);
    }
    return new TestHost(own, own.resolve("leases"), name, new TestHost.Setting(id, true, false));
  }

  private static String start(TestHost host, String guest) throws IOException {
    try (LibvirtClient client = host.connect().register(guest, host.guest().pid())) {
      return client.acquire(DISK).map(RpcError::message).orElse("granted");
    }
  }

  /** Each host has noted which lockspace it has joined. */
  private void awaitNotes() {
    for (String name : List.of("kvm1", "kvm2")) {
      eventually(() -> notes(name).anyMatch(text -> text.contains("cluster of kvm1 and kvm2")));
    }
  }

  private Stream<String> notes(String host) {
    Path notes = directory.resolve(host).resolve("state/lease-directories");
    return files(notes).stream().map(SharedDirectoryTest::text);
  }

  private static String text(Path file) {
    try {
      return Files.readString(file);
    } catch (IOException e) {
      return "";
    }
  }

  /** Like {@code ls}, this leaves out the hidden directory of the records. */
  private static List<Path> files(Path directory) {
    try (Stream<Path> files = Files.list(directory)) {
      return files.filter(file -> !file.endsWith(".leasehold")).toList();
    } catch (IOException e) {
      return List.of();
    }
  }

  private static void removeAllIn(Path directory) throws IOException {
    for (Path file : files(directory)) {
      Files.delete(file);
    }
  }

  private static void eventually(BooleanSupplier condition) {
    long end = System.nanoTime() + Duration.ofMinutes(5).toNanos();
    while (!condition.getAsBoolean()) {
      assertThat(System.nanoTime()).isLessThan(end);
      try {
        Thread.sleep(20);
      } catch (InterruptedException e) {
        throw new IllegalStateException(e);
      }
    }
  }

  private static boolean missing(TestHost host) {
    return host.manager.lockspaces().all().stream().anyMatch(LockspaceView::missing);
  }

  /** At boot the server was away: an empty directory is where the leases should be. */
  @Test
  void aHostWhoseDirectoryIsNotMountedStartsNothing() throws IOException {
    two.close();
    Path mount = directory.resolve("kvm2/leases");
    Files.delete(mount);
    Files.createDirectory(mount);
    two = host("kvm2", 2);
    two.start();
    assertThat(start(two, "web"))
        .contains("is not the one that this host has used (cluster of kvm1 and kvm2 since ")
        .contains("there is none now")
        .contains("mount the right storage");
    assertThat(files(mount)).as("nothing was made").isEmpty();
    Files.delete(mount);
    Files.createSymbolicLink(mount, storage);
    eventually(() -> two.cluster.obstacle().isEmpty());
    assertThat(start(two, "web")).contains(InUse.byGuest("web")).contains("on host kvm1");
  }

  /** {@code rm -f} under a running guest. */
  @Test
  void whereAllFilesAreRemovedNoHostGivesOutTheDisk() throws IOException {
    removeAllIn(storage);
    assertThat(start(two, "web")).contains("is not there any more");
    assertThat(files(storage)).as("no lease was made").isEmpty();
    eventually(() -> missing(one));
    assertThat(one.manager.state().resources().leases()).as("its guest runs on").hasSize(1);
    // Nobody has leases on the other host: it looks for the directory anew, and says what is wrong.
    eventually(() -> two.cluster.obstacle().isPresent());
    String message = two.cluster.obstacle().map(it -> it.get(Field.CAUSE)).orElseThrow();
    assertThat(message).contains("there is none now").contains("leasehold setup --recover");
    assertThat(start(two, "web")).contains("there is none now");
    assertThat(files(storage)).as("nothing was made").isEmpty();
    // All guests have ended, and somebody says on each host that the old one is gone.
    one.endGuests();
    Optional<Path> note =
        files(directory.resolve("kvm2/state/lease-directories")).stream().findAny();
    Files.delete(note.orElseThrow());
    eventually(() -> !missing(one));
    removeAllIn(directory.resolve("kvm1/state/lease-directories"));
    eventually(() -> one.cluster.obstacle().isEmpty() && two.cluster.obstacle().isEmpty());
    assertThat(start(two, "web")).isEqualTo("granted");
    assertThat(start(one, "web")).contains(InUse.byGuest("web"));
  }

  /** A copy of the lease directory, on another server perhaps. */
  private Path copy() throws IOException {
    Path copy = Files.createDirectories(directory.resolve("copy"));
    removeAllIn(copy);
    for (Path file : files(storage)) {
      Files.copy(file, copy.resolve(file.getFileName()));
    }
    return copy;
  }

  private TestHost restarted(TestHost host, String name, int id, Path leases) throws IOException {
    host.close();
    TestHost next =
        new TestHost(directory.resolve(name), leases, name, new TestHost.Setting(id, true, false));
    next.start();
    return next;
  }

  /** {@code disk_lease_dir} is changed on one host, then on the other one. */
  @Test
  void noHostChangesOverWhileAnotherOneIsLeft() throws IOException {
    Path next = Files.createDirectory(directory.resolve("next"));
    two = restarted(two, "kvm2", 2, next);
    assertThat(start(two, "web"))
        .contains("host kvm1 has its leases in " + directory.resolve("kvm2/leases"))
        .contains("changes over when the others have left");
    one = restarted(one, "kvm1", 1, next);
    assertThat(start(one, "web")).isEqualTo("granted");
    eventually(() -> two.cluster.obstacle().isEmpty() && two.cluster.joinedBy().isEmpty());
    assertThat(start(two, "web")).contains(InUse.byGuest("web")).contains("on host kvm1");
  }

  /** It was off meanwhile, and has the old configuration: each could start the other's guests. */
  @Test
  void whoComesBackToADirectoryThatTheOthersHaveLeftIsTold() throws IOException {
    two.close();
    Path next = Files.createDirectory(directory.resolve("next"));
    one = restarted(one, "kvm1", 1, next);
    assertThat(start(one, "web")).isEqualTo("granted");
    eventually(() -> Files.exists(storage.resolve(".leasehold/successor")));
    two = host("kvm2", 2);
    two.start();
    assertThat(start(two, "web")).contains("have them in " + next + " now");
    one = restarted(one, "kvm1", 1, directory.resolve("kvm1/leases"));
    assertThat(start(one, "web")).isEqualTo("granted");
    eventually(() -> two.cluster.obstacle().isEmpty() && two.cluster.joinedBy().isEmpty());
    assertThat(start(two, "web")).contains(InUse.byGuest("web")).contains("on host kvm1");
  }

  /** libvirt asks again for all that it has, and ends a guest that is refused. */
  @Test
  void aGuestThatHasItsLeasesInTheOldDirectoryCanBeRebooted() throws Exception {
    int pid = one.manager.leases().snapshot().holders().getFirst().process().pid();
    Guest web = new Guest(LibvirtClient.uuid("web"), "web", pid);
    one.stopLeases();
    Path next = Files.createDirectory(directory.resolve("next"));
    one.cluster.close();
    LeaseholdConfig config = TestHost.config(next, new TestHost.Setting(1, true, false));
    try (Cluster cluster = one.cluster(config);
        DiskLeases changed = one.leases(cluster, config)) {
      cluster.start();
      changed.start();
      changed.acquire(web, new Wanted.Disk(DISK, false));
      Wanted more = new Wanted.Disk("/srv/more.qcow2", false);
      assertThatThrownBy(() -> changed.acquire(web, more))
          .isInstanceOf(LeaseFailure.class)
          .hasMessageContaining("this host changes over when all guests that have leases there");
    }
  }

  /** As by a restart of the daemon: that nobody was seen until then allows nothing. */
  @Test
  void noHostChangesOverWhenTheScanIsBrokenOff() throws IOException {
    Path next = Files.createDirectory(directory.resolve("next"));
    KnownStore known = KnownStore.at(two.system, new StoreAddress(next.toString()));
    StoreSwitch change = new StoreSwitch(two.system, known, new Timing(3, 60), _ -> false);
    assertThatThrownBy(change::requireFormerVacated)
        .isInstanceOf(LeaseFailure.class)
        .hasMessageContaining("it is not known whether another host has its leases");
  }

  /** The original is not mounted any more on the host that is changed. */
  @Test
  void aCopyOfWhatOthersMayStillUseIsRefused() throws IOException {
    Files.delete(directory.resolve("kvm2/leases"));
    two = restarted(two, "kvm2", 2, copy());
    assertThat(start(two, "web")).contains("is a copy of the one in", "made while kvm1 used that");
    two.close();
    one.close(); // now all hosts have left it
    Path copy = copy();
    two = restarted(two, "kvm2", 2, copy);
    assertThat(start(two, "web")).isEqualTo("granted");
    one = restarted(one, "kvm1", 1, copy);
    assertThat(start(one, "web")).contains(InUse.byGuest("web")).contains("on host kvm2");
  }
}
