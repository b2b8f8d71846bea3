// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.engine.LockspaceOnDisk;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.libvirt.cleanup.Cleaner;
import dev.leasehold.libvirt.cleanup.CleanupOptions;
import dev.leasehold.libvirt.cleanup.KnownDisks;
import dev.leasehold.libvirt.conf.ConfException;
import dev.leasehold.libvirt.conf.ConfFile;
import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.disklease.LeaseFailure;
import dev.leasehold.libvirt.disklease.PlaceChange;
import dev.leasehold.libvirt.disklease.PlaceList;
import dev.leasehold.libvirt.disklease.Signpost;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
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
class PlacesTest {
  private static final Duration PATIENCE = Duration.ofMinutes(3);

  private final List<TestDoor> hosts = new ArrayList<>();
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
    far = Files.createTempDirectory(Path.of("/dev/shm"), "places");
    first = Files.createDirectory(near.resolve("leases"));
    second = Files.createDirectory(far.resolve("leases")).toString();
    // By a link, so that it can lead elsewhere for another host.
    disk =
        Files.createSymbolicLink(near.resolve("a.raw"), Files.createFile(far.resolve("a.raw")))
            .toString();
    try {
      storage.openReadOnly(disk, PATIENCE).close();
    } catch (StorageException e) {
      assumeTrue(false, "needs direct I/O in /dev/shm, which Linux has since 6.6");
    }
  }

  @AfterEach
  void end() throws IOException {
    hosts.forEach(TestDoor::close);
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

  private TestDoor host(String name, String lines) throws Exception {
    hosts.add(new TestDoor(Files.createDirectories(near.resolve(name)), name, config(lines)));
    hosts.getLast().leases.start();
    return hosts.getLast();
  }

  /** As on host a. */
  private PlaceChange change() throws ConfException {
    return changeThatWaits(pause -> LockSupport.parkNanos(pause.toNanos()));
  }

  private PlaceChange changeThatWaits(Consumer<Duration> wait) throws ConfException {
    return new PlaceChange(
        config(usual()), storage, near.resolve("a/state"), new LinuxClock(), wait);
  }

  private static void until(BooleanSupplier condition) {
    long end = System.nanoTime() + PATIENCE.toNanos();
    while (!condition.getAsBoolean()) {
      assertThat(System.nanoTime()).isLessThan(end);
      LockSupport.parkNanos(50_000_000);
    }
  }

  private static void awaitPlaces(TestDoor host, int places) {
    until(
        () ->
            host.manager.lockspaces().all().stream()
                    .filter(view -> view.state() == LockspaceState.JOINED)
                    .count()
                == places);
  }

  /** Host a, in both places. */
  private TestDoor withBoth() throws Exception {
    TestDoor a = host("a", usual());
    until(() -> Files.exists(first.resolve(LeaseholdConfig.LOCKSPACE)));
    assertThat(change().add(second)).isTrue();
    awaitPlaces(a, 2);
    return a;
  }

  private static LibvirtClient guest(TestDoor host, String name) throws IOException {
    return host.connect().register(name, host.guest().pid());
  }

  private String refusal(TestDoor host, String name) throws IOException {
    try (LibvirtClient guest = guest(host, name)) {
      return guest.acquire(disk).orElseThrow().message();
    }
  }

  private Path lease(Object place) {
    return Path.of(place.toString(), LeaseName.ofPath(disk));
  }

  private Signpost inFirst() throws LeaseFailure {
    return Signpost.read(storage, Place.first(first.toString()), LeaseName.ofPath(disk), PATIENCE);
  }

  private void moveDiskBesideTheFirst() throws IOException {
    Files.delete(Path.of(disk));
    Files.createFile(Path.of(disk));
  }

  @Test
  void aLeaseMovesWhenItIsFreeAndAllHostsFindIt() throws Exception {
    TestDoor a = host("a", usual());
    TestDoor b = host("b", usual());
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(change().add(second)).isTrue();
      assertThat(change().add(second)).isFalse();
      awaitPlaces(a, 2);
      awaitPlaces(b, 2);
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
      assertThat(lease(second)).doesNotExist();
      Path backup = Files.copy(lease(first), near.resolve("backup"));

      assertThat(web.release(disk)).isEmpty();
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(Signpost.To.class);
      assertThat(lease(second)).exists();

      // A host with other mounts, or other links, would wish it in the first place.
      moveDiskBesideTheFirst();
      assertThat(refusal(b, "twin")).contains("is in use by guest web");

      // Neither a cleanup nor rm makes room for a second lease.
      CleanupOptions all = new CleanupOptions(first.toString(), Duration.ZERO, false, false);
      assertThat(
              new Cleaner(
                      all, storage, KnownDisks.ofThisHost(), PATIENCE, java.time.Clock.systemUTC())
                  .survey())
          .isZero();
      Files.delete(lease(first));
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
      assertThat(inFirst()).isInstanceOf(Signpost.To.class);

      Files.move(backup, lease(first), StandardCopyOption.REPLACE_EXISTING);
      assertThat(refusal(b, "twin")).contains("has two leases");
      Files.delete(lease(first));

      TestDoor restarts = host("c", usual() + "restart_guests = 'all'");
      assertThat(refusal(restarts, "twin")).contains("restart_guests does not work with several");
    }
  }

  @Test
  void aHostThatNamesAnotherPlaceIsRefusedWithBothLists() throws Exception {
    TestDoor _ = withBoth();
    TestDoor b = host("b", "disk_lease_dir = ['%s', '/mnt/typo/']".formatted(first));
    assertThat(refusal(b, "web"))
        .contains(
            "the places of this host are [%s, /mnt/typo], those of the cluster are [%s, %s]"
                .formatted(first, first, second));
    assertThat(lease(first)).doesNotExist();
    assertThatThrownBy(() -> config("disk_lease_dir = ['/a', '/b']\nrestart_guests = 'all'"))
        .hasMessageContaining("restart_guests = \"all\" does not work with several places");
    assertThatThrownBy(() -> config("disk_lease_dir = ['/a', '/a/']"))
        .hasMessageContaining("names a place twice");
    assertThatThrownBy(() -> config("disk_lease_dir = ['/a', 'b']"))
        .hasMessageContaining("expected an absolute path");
  }

  /** Its guests in the second place run on, and the new first place knows nothing of them. */
  @Test
  void aFirstPlaceThatIsMadeAnewIsNotUsedBeforeItHasTheSignposts() throws Exception {
    TestDoor a = withBoth();
    TestDoor b = host("b", usual());
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      awaitPlaces(b, 2);
      Files.move(first, near.resolve("lost"));
      awaitPlaces(a, 1);
      awaitPlaces(b, 1);
      assertThat(refusal(b, "twin")).contains("is in use by guest web");

      Files.createDirectory(first);
      delete(near.resolve("a/state/lease-directories"));
      delete(near.resolve("b/state/lease-directories"));
      until(
          () ->
              b.leases.obstacle().filter(it -> it.words().contains("places of this")).isPresent());
      moveDiskBesideTheFirst();
      assertThat(refusal(b, "twin")).contains("leasehold places add " + second);

      assertThat(change().add(second)).isTrue();
      assertThat(inFirst()).isInstanceOf(Signpost.To.class);
      awaitPlaces(b, 2);
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
    }
  }

  @Test
  void aPlaceIsRemovedOnlyWhenNoGuestHasALeaseThere() throws Exception {
    TestDoor a = withBoth();
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThatThrownBy(() -> change().remove(second, true)).hasMessageContaining("is not gone");
      assertThatThrownBy(() -> change().remove(second, false))
          .hasMessageContaining("guests on a have leases in " + second);
      assertThat(inFirst()).isInstanceOf(Signpost.To.class);
      assertThat(web.release(disk)).isEmpty();
      assertThat(web.acquire(disk)).as("it is open again").isEmpty();

      assertThat(web.release(disk)).isEmpty();
      PlaceChange brokenOff =
          changeThatWaits(
              _ -> {
                throw new IllegalStateException("broken off");
              });
      assertThatThrownBy(() -> brokenOff.remove(second, false)).hasMessage("broken off");
      assertThat(refusal(a, "twin")).contains("is being removed");
      assertThat(change().add(second)).isFalse();
      awaitPlaces(a, 2);
      assertThat(web.acquire(disk)).isEmpty();

      assertThat(web.release(disk)).isEmpty();
      Path image = Files.writeString(Path.of(second, "0".repeat(32)), "an image");
      change().remove(second, false);
      assertThat(Path.of(second).toFile().listFiles()).containsExactly(image.toFile());
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(Signpost.Here.class);
    }
  }

  private String third() throws IOException {
    return Files.createDirectories(far.resolve("new")).toString();
  }

  private static List<String> heldIn(TestDoor host) {
    return host.manager.leases().snapshot().leases().stream()
        .map(lease -> Path.of(lease.where().disks().getFirst().path()).getParent().toString())
        .distinct()
        .toList();
  }

  @Test
  void aPlaceIsMovedWhileItsGuestsRun() throws Exception {
    String third = third();
    String common = Files.createFile(far.resolve("common.raw")).toString();
    TestDoor a = withBoth();
    TestDoor b = host("b", usual());
    try (LibvirtClient web = guest(a, "web");
        LibvirtClient db = guest(b, "db")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(web.acquireShared(common)).isEmpty();
      awaitPlaces(b, 2);
      assertThat(db.acquireShared(common)).isEmpty();
      List<String> answers = new ArrayList<>();
      List<String> alone = new ArrayList<>();
      changeThatWaits(
              pause -> {
                try {
                  answers.add(refusal(b, "twin"));
                  alone.add(db.acquire(common).orElseThrow().message());
                } catch (IOException e) {
                  throw new UncheckedIOException(e);
                }
                LockSupport.parkNanos(pause.toNanos());
              })
          .move(second, third);

      assertThat(answers).anyMatch(words -> words.contains("is being moved to " + third));
      assertThat(alone)
          .as("web may have left the old lease")
          .anyMatch(words -> words.contains("is being moved"));
      assertThat(heldIn(a)).containsExactly(third);
      assertThat(heldIn(b)).containsExactly(third);
      assertThat(Path.of(second)).isEmptyDirectory();
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
      change().move(second, third);
      until(() -> a.leases.troubles().isEmpty() && b.leases.troubles().isEmpty());
      assertThat(db.acquire(common).orElseThrow().message()).doesNotContain("moved");
      assertThat(web.release(disk)).isEmpty();
      assertThat(db.acquire(disk)).isEmpty();
    }
  }

  /** A move that is broken off when the guest of that host has a lease in the new place. */
  private void breakOffWhenItHasMoved(TestDoor a, String third) {
    assertThatThrownBy(
            () ->
                changeThatWaits(
                        pause -> {
                          if (heldIn(a).contains(third)) {
                            throw new IllegalStateException("broken off");
                          }
                          LockSupport.parkNanos(pause.toNanos() / 10);
                        })
                    .move(second, third))
        .hasMessage("broken off");
  }

  @Test
  void aMoveThatTheFirstPlaceHasLostIsRecalled() throws Exception {
    String third = third();
    TestDoor a = withBoth();
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      breakOffWhenItHasMoved(a, third);
      Files.move(first.resolve("__LEASEHOLD_PLACES__"), near.resolve("lost"));
      Files.delete(lease(first));

      PlaceChange onAHostThatWasOff =
          new PlaceChange(config(usual()), storage, near.resolve("off"), new LinuxClock(), _ -> {});
      assertThatThrownBy(() -> onAHostThatWasOff.add(second)).hasMessageContaining("was moved");
      assertThatThrownBy(() -> change().add(second)).hasMessageContaining("is being moved");
      change().move(second, third);
      assertThat(refusal(host("b", usual()), "twin")).contains("is in use by guest web");
    }
  }

  /** The old place has its leases still, and they prove their signposts. */
  @Test
  void aMoveThatIsGivenUpTurnsItsSignpostsBack() throws Exception {
    String third = third();
    TestDoor a = withBoth();
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      Signpost before = inFirst();
      breakOffWhenItHasMoved(a, third);
      assertThat(web.release(disk)).isEmpty();
      // As the last step of the move would have.
      Files.copy(lease(third), lease(first), StandardCopyOption.REPLACE_EXISTING);
      assertThat(inFirst()).isInstanceOf(Signpost.To.class).isNotEqualTo(before);

      change().remove(third, false);
      assertThat(inFirst()).isEqualTo(before);
    }
  }

  /** It could still give a lease of the old place to a guest. */
  @Test
  void noLeaseMovesBeforeEveryHostKnowsOfTheMove() throws Exception {
    String third = third();
    TestDoor a = withBoth();
    TestDoor b = host("b", usual());
    awaitPlaces(b, 2);
    try (LibvirtClient web = guest(a, "web");
        LibvirtClient db = guest(b, "db")) {
      String base = Files.createFile(far.resolve("base.raw")).toString();
      assertThat(web.acquire(base)).isEmpty();
      assertThat(web.release(base)).isEmpty();
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(db.acquire(Files.createFile(far.resolve("db.raw")).toString())).isEmpty();
      Path memory = near.resolve("b/state/places/list");
      Files.delete(memory);
      Files.createDirectories(memory.resolve("in the way"));

      assertThatThrownBy(() -> change().move(second, third))
          .hasMessageStartingWith("b did not join " + third);
      assertThat(heldIn(a)).containsExactly(second);
      assertThatThrownBy(() -> change().add(second)).hasMessageContaining("is being moved");
      assertThatThrownBy(() -> change().add(third)).hasMessageContaining("is being moved");
      // libvirt tells what is below a disk only after it is plugged in.
      String top = Files.createFile(near.resolve("top.raw")).toString();
      assertThat(web.acquire(top)).isEmpty();
      a.notes("web", GuestState.RUNNING, disk, top + " " + base);
      until(() -> a.log.stream().anyMatch(line -> line.contains(top) && line.contains("moved")));

      change().remove(third, false);
      assertThat(change().add(second)).isFalse();
      until(() -> a.leases.troubles().isEmpty());
      until(
          () ->
              a.manager.leases().snapshot().leases().stream()
                      .filter(it -> !it.holders().isEmpty())
                      .count()
                  == 3);
      assertThat(web.release(disk)).isEmpty();
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(heldIn(a)).containsExactlyInAnyOrder(first.toString(), second);
    }
  }

  /** A file stands for the logical volume, and its file system for the volume group. */
  @Test
  void aFurtherPlaceMayBeADevice() throws Exception {
    second = Files.write(far.resolve("volume"), new byte[5 << 20]).toString();
    TestDoor a = withBoth();
    TestDoor b = host("b", usual());
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(Signpost.To.class);
      assertThat(storage.list(second, PATIENCE)).hasSize(2);
      assertThat(refusal(b, "twin")).contains("is in use by guest web");
      assertThat(change().add(second)).isFalse();

      assertThat(web.release(disk)).isEmpty();
      change().remove(second, false);
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(Signpost.Here.class);
      assertThatThrownBy(() -> change().add(second)).hasMessageContaining("that was removed");

      Files.write(Path.of(second), new byte[5 << 20]);
      assertThat(change().add(second)).isTrue();
    }
  }

  @Test
  void aPlaceThatIsNotMountedIsNeitherMadeAnewNorPassedOver() throws Exception {
    TestDoor a = withBoth();
    try (LibvirtClient web = guest(a, "web")) {
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(web.release(disk)).isEmpty();
      Files.move(Path.of(second), far.resolve("lost"));
      Files.createDirectory(Path.of(second));
      awaitPlaces(a, 1);
      assertThat(refusal(a, "twin")).contains("the cluster's lockspace is not found in " + second);
      assertThatThrownBy(() -> change().add(second)).hasMessageContaining("is a place already");
      assertThatThrownBy(() -> change().remove(second, false)).hasMessageContaining("--gone");
      assertThat(Path.of(second)).isEmptyDirectory();

      change().remove(second, true);
      assertThat(web.acquire(disk)).isEmpty();
      assertThat(inFirst()).isInstanceOf(Signpost.Here.class);
    }
  }

  /** The list as it is when no daemon could object. */
  @Test
  void aPlaceThatWasWronglySaidToBeGoneIsClosedAndItsGuestsAreKilled() throws Exception {
    TestDoor a = withBoth();
    Process process = a.guest();
    try (LibvirtClient web = a.connect().register("web", process.pid())) {
      assertThat(web.acquire(disk)).isEmpty();
      Place place = PlaceList.read(first.toString()).used().getFirst();
      Path entry = first.resolve("__LEASEHOLD_PLACES__").resolve(place.lockspace());
      Files.writeString(entry, Files.readString(entry).replace("\nused\n", "\nremoved\n"));
      until(() -> !process.isAlive());
      until(() -> !isOpen(a, place));
    }
  }

  private static boolean isOpen(TestDoor host, Place place) {
    try {
      LockspaceOnDisk found =
          host.manager.lockspaces().readLockspace(place.lockspacePath(), 0, 0, Optional.empty());
      return found.identity().orElseThrow().id().equals(place.identity());
    } catch (LeaseException e) {
      throw new AssertionError(e);
    }
  }
}
