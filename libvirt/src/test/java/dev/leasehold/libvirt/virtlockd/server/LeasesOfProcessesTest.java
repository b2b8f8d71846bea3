// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static dev.leasehold.libvirt.virtlockd.server.GuestState.API_ERROR;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.LEFT_PAUSED;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.POST_COPY;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.RECEIVED;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.RECEIVING;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.RECEIVING_COPY;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.RESTORED;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.REVERT_ENDS_QEMU;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.REVERT_STARTS_QEMU;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.RUNNING;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.SAVING;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.SENDING;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.SENDING_FAILED;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.SENDING_SUSPENDED;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.SNAPSHOT_OF_PAUSED;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.STARTING;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.SUSPENDED;
import static dev.leasehold.libvirt.virtlockd.server.GuestState.SWITCHING_OVER;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.cleanup.Cleaner;
import dev.leasehold.cluster.cleanup.CleanupOptions;
import dev.leasehold.cluster.cleanup.Item;
import dev.leasehold.cluster.cleanup.KnownDisks;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.ResumeOverride;
import dev.leasehold.libvirt.leases.RevertWatch;
import dev.leasehold.libvirt.leases.Wanted;
import dev.leasehold.libvirt.virtlockd.rpc.LockCall;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.linux.ImageProbe;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * A QEMU process has the leases of its disks from before it is executed until it has ended. The
 * tests play libvirt: its calls and its status files come in the order that
 * docs/spec/libvirt-lockd.md 7.4 has, and can be stopped at any point.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class LeasesOfProcessesTest {
  private static final String GRANTED = "granted";
  private static final String EXCLUSIVE = "EXCLUSIVE";
  private static final String SHARED = "SHARED";
  private static final String NONE = "none";
  private static final String MAY_BE_STALE =
      "during a migration, so the guest's memory state may be stale";

  @TempDir private static Path directory;
  private TestHost one;
  private TestHost two;
  private TestHost three;
  private ResumeOverride override;

  /** The names of the guests that the first host has asked libvirt to resume. */
  private final List<String> resumed = new CopyOnWriteArrayList<>();

  /** The processes that the first host has asked libvirt to end, which libvirt has refused. */
  private final List<Guest> toEnd = new CopyOnWriteArrayList<>();

  /** The guests about which the first host's libvirt answers no question. */
  private final Set<UUID> busy = ConcurrentHashMap.newKeySet();

  /** The guests about which that libvirt has been asked, once for each question. */
  private final List<UUID> asked = new CopyOnWriteArrayList<>();

  private RevertWatch reverts;

  @BeforeAll
  void threeHosts() throws IOException {
    Path leases = Files.createDirectory(directory.resolve("leases"));
    one = host(1, leases);
    one.leases.resumeBy(guest -> resumed.add(guest.name()));
    one.leases.endCopiesBy((guest, _) -> {
      toEnd.add(guest);
      throw LeaseFailure.unavailable("it has snapshots");
    });
    override = new ResumeOverride(directory.resolve("state"), one.world.processes());
    one.leases.overrideBy(override);
    reverts =
        new RevertWatch(
            one.manager,
            one.world,
            guest -> asked.add(guest) && busy.contains(guest),
            (_, _) -> {});
    two = host(2, leases);
    three = host(3, leases);
  }

  private static TestHost host(int id, Path leases) throws IOException {
    Path own = Files.createDirectory(directory.resolve("kvm" + id));
    TestHost host = new TestHost(own, leases, "kvm" + id, new TestHost.Setting(id, true, false));
    host.start();
    return host;
  }

  @AfterAll
  void end() {
    for (TestHost host : List.of(one, two, three)) {
      host.close();
      assertThat(host.failures).isEmpty();
    }
  }

  /** One QEMU process of a guest, and what libvirt does for it. */
  private record Qemu(TestHost host, String name, Process process) {
    static Qemu on(TestHost host, String name) throws IOException {
      return new Qemu(host, name, host.qemu(name));
    }

    private String call(LockCall call) throws IOException {
      try (LibvirtClient client = host.connect().register(name, process.pid())) {
        return client.call(call).map(RpcError::message).orElse(GRANTED);
      }
    }

    Qemu is(GuestState state, String... disks) throws IOException {
      host.notes(name, state, disks);
      return this;
    }

    /** Like {@link #is}, for a guest that has these elements instead of ordinary disks. */
    Qemu has(GuestState state, String elements) throws IOException {
      String text =
          "%s<domain id='6'><name>%s</name><uuid>%s</uuid><devices/>%s</domain></domstatus>"
              .formatted(state.xml(), name, LibvirtClient.uuid(name), elements);
      Files.move(
          Files.writeString(host.notes.resolve(name + ".new"), text),
          host.notes.resolve(name + ".xml"),
          StandardCopyOption.ATOMIC_MOVE);
      return this;
    }

    Guest guest() {
      return new Guest(LibvirtClient.uuid(name), name, (int) process.pid());
    }

    Qemu withPidInStatus() throws IOException {
      Path status = host.notes.resolve(name + ".xml");
      String pid = "pid='" + process.pid() + "'";
      Files.writeString(status, Files.readString(status).replace("pid='1'", pid));
      return this;
    }

    /** The answer that the process gets before it becomes QEMU; it ends if that is a refusal. */
    String exec() throws Exception {
      String answer = call(new LockCall.Restrict(0));
      if (!answer.equals(GRANTED)) {
        end();
      }
      return answer;
    }

    Qemu boot(String disk) throws Exception {
      assertThat(is(STARTING, disk).exec()).isEqualTo(GRANTED);
      assertThat(acquire(disk.split(" ", -1)[0])).isEqualTo(GRANTED);
      return is(RUNNING, disk);
    }

    /** Boots a guest whose top image is on the network, so that libvirt asks for no lease. */
    Qemu bootFromNetwork(String disk) throws Exception {
      assertThat(is(STARTING, disk).exec()).isEqualTo(GRANTED);
      assertThat(connect()).isEqualTo(GRANTED);
      return is(RUNNING, disk);
    }

    /** The only call of libvirt when it starts or stops the CPUs of a guest with network disks. */
    String connect() throws IOException {
      try (LibvirtClient client = host.connect()) {
        LockCall call =
            new LockCall.Register(LibvirtClient.uuid(name), name, 1, (int) process.pid(), 0);
        return client.call(call).map(RpcError::message).orElse(GRANTED);
      }
    }

    String acquire(String disk) throws IOException {
      return call(new LockCall.AcquireResource("", disk, 0));
    }

    void release(String disk) throws IOException {
      assertThat(call(new LockCall.ReleaseResource("", disk, 0))).isEqualTo(GRANTED);
    }

    Optional<LeaseSnapshot> lease(String disk) {
      return host.manager.state().resources().leases().stream()
          .filter(lease -> lease.diskPath().equals(Optional.of(disk)) && lease.granted())
          .filter(lease -> lease.holders().stream().anyMatch(it -> it.pid() == process.pid()))
          .findFirst();
    }

    /** The modes of all leases that this process holds. */
    List<HoldMode> modes() {
      return host.manager.state().resources().leases().stream()
          .filter(lease -> lease.holders().stream().anyMatch(it -> it.pid() == process.pid()))
          .map(LeaseSnapshot::mode)
          .toList();
    }

    /** Returns the pid that the lease of one of this process's disks names as its last writer. */
    long lastWriter(String disk) throws LeaseException {
      return host.manager
          .leases()
          .lastWriter(lease(disk).orElseThrow().where())
          .orElseThrow()
          .pid();
    }

    void awaitIsLastWriter(String disk) throws Exception {
      eventually(String.valueOf(process.pid()), () -> String.valueOf(lastWriter(disk)));
    }

    String holds(String disk) {
      return lease(disk).map(lease -> lease.mode().name()).orElse(NONE);
    }

    void awaitHolds(String disk, String mode) throws Exception {
      eventually(mode, () -> holds(disk));
    }

    /** Kills the process, and waits until the engine has seen that. */
    void end() throws Exception {
      process.destroyForcibly().waitFor();
      eventually(
          "false",
          () ->
              String.valueOf(
                  isAmong(host.manager.state().resources().holders())
                      && !isAmong(host.manager.leases().retained())));
    }

    private boolean isAmong(List<HolderSnapshot> holders) {
      return holders.stream().anyMatch(holder -> holder.process().pid() == process.pid());
    }
  }

  private static void eventually(String pattern, Callable<String> asks) throws Exception {
    long end = System.nanoTime() + Duration.ofMinutes(2).toNanos();
    for (String message = asks.call(); !message.matches(pattern); message = asks.call()) {
      assertThat(System.nanoTime()).as("%s is not %s", message, pattern).isLessThan(end);
      Thread.sleep(20);
    }
  }

  private static String start(TestHost host, String name, String disk) throws Exception {
    return Qemu.on(host, name).is(STARTING, disk).exec();
  }

  // ---- starts and pauses ----

  @Test
  void aStartWaitsForAStatusFileThatLibvirtWritesLate() throws Exception {
    Qemu.on(one, "late").boot("/images/late");
    Qemu second = Qemu.on(two, "late");
    two.notesPid("late", second.process());

    FutureTask<String> answer = new FutureTask<>(second::exec);
    Thread.ofVirtual().start(answer);
    assertThatThrownBy(() -> answer.get(200, TimeUnit.MILLISECONDS))
        .isInstanceOf(TimeoutException.class);
    second.is(STARTING, "/images/late");

    assertThat(answer.get()).contains(InUse.byGuest("late"));
  }

  /** libvirt asks for the disks of such a guest only at the resume, when its start is long over. */
  @Test
  void aGuestThatIsStartedPausedIsRecordedBeforeItFirstRuns(@TempDir Path own) throws Exception {
    Path leases = Files.createDirectory(own.resolve("leases"));
    TestHost host = new TestHost(own, "kvm4", TestHost.config(leases, TestHost.Setting.PLAIN));
    try (host) {
      host.start();
      for (GuestState paused : List.of(SUSPENDED, LEFT_PAUSED)) {
        String first = Files.createFile(own.resolve("first-" + paused)).toString();
        String second = Files.createFile(own.resolve("second-" + paused)).toString();
        String name = paused.name();
        Qemu guest =
            paused == SUSPENDED
                ? Qemu.on(host, name)
                : new Qemu(host, name, host.qemuRestoring(name, memoryOf(name, Instant.now())));
        assertThat(guest.is(STARTING, first, second).exec()).isEqualTo(GRANTED);
        guest.is(paused, first, second);
        host.recorded.clear();

        host.cannotRecord.set(true);
        assertThat(guest.acquire(first)).contains("the record cannot be written");
        assertThat(guest.holds(first)).isEqualTo(EXCLUSIVE);
        host.cannotRecord.set(false);
        assertThat(guest.acquire(first)).isEqualTo(GRANTED);
        assertThat(guest.acquire(second)).isEqualTo(GRANTED);
        assertThat(host.recorded).containsExactly(first, second);

        // A later resume does not depend on the record.
        guest.is(RUNNING, first, second).release(first);
        host.cannotRecord.set(true);
        assertThat(guest.is(SUSPENDED, first, second).acquire(first)).isEqualTo(GRANTED);
        guest.end();
      }
    }
    host.awaitEnd();
    assertThat(host.failures).isEmpty();
  }

  @Test
  void libguestfsMayReadTheDiskOfARunningGuest() throws Exception {
    Qemu.on(one, "inspected").boot("/images/inspected");

    Qemu.on(two, "guestfs-1").boot("/tmp/libguestfsAb3dE9/overlay1.qcow2 /images/inspected");
  }

  @Test
  void aStartIsRefusedBeforeQemuIsExecuted() throws Exception {
    assertThat(start(one, "twice", "/srv/twice")).isEqualTo(GRANTED); // and is never resumed
    assertThat(start(two, "twice", "/srv/twice"))
        .startsWith("resource busy: disk /srv/twice is in");
  }

  @Test
  void aRefusedStartKeepsNoneOfItsOtherDisks() throws Exception {
    Qemu.on(one, "owner").boot("/srv/owned");
    Qemu greedy = Qemu.on(two, "greedy").is(STARTING, "/srv/free", "/srv/owned");
    assertThat(greedy.call(new LockCall.Restrict(0))).startsWith("resource busy: disk /srv/owned");
    assertThat(greedy.holds("/srv/free")).isEqualTo(NONE);
  }

  @Test
  void aPausedGuestKeepsItsLeases() throws Exception {
    Qemu paused = Qemu.on(one, "paused").boot("/srv/paused");
    paused.release("/srv/paused");
    paused.is(SUSPENDED, "/srv/paused").release("/srv/paused");
    assertThat(start(two, "paused", "/srv/paused")).startsWith("resource busy");
    assertThat(paused.acquire("/srv/paused")).isEqualTo(GRANTED);
  }

  /** QEMU's image lock ends such an attach, and libvirt gives the disk up. */
  @Test
  void attachingADiskThatTheGuestHasTakesNothingAway() throws Exception {
    Qemu guest = Qemu.on(one, "attach").boot("/srv/attach");
    assertThat(guest.acquire("/srv/attach")).isEqualTo(GRANTED);
    guest.release("/srv/attach");
    guest.release("/srv/attach");
    assertThat(guest.holds("/srv/attach")).isEqualTo(EXCLUSIVE);
  }

  @Test
  void aDiskIsLeasedBeforeItIsPluggedInAndUntilItIsUnplugged() throws Exception {
    Qemu guest = Qemu.on(one, "plug").boot("/srv/plug");
    assertThat(guest.acquire("/srv/failed")).isEqualTo(GRANTED);
    guest.release("/srv/failed");
    assertThat(guest.holds("/srv/failed")).isEqualTo(NONE);
    assertThat(guest.acquire("/srv/extra")).isEqualTo(GRANTED);
    guest.is(RUNNING, "/srv/plug", "/srv/extra").release("/srv/extra");
    assertThat(guest.holds("/srv/extra")).isEqualTo(EXCLUSIVE);
    guest.is(RUNNING, "/srv/plug").awaitHolds("/srv/extra", NONE);
  }

  @Test
  void aRunningGuestThatLacksALeaseGetsItOrRaisesTheAlarm() throws Exception {
    Qemu rival = Qemu.on(two, "rival").boot("/srv/contested");
    Qemu guest = Qemu.on(one, "lacking").boot("/srv/lacking");
    guest.is(RUNNING, "/srv/lacking", "/srv/contested");
    eventually(".*SPLIT_BRAIN lacking: disk /srv/contested .*", this::problems);
    rival.end();
    guest.awaitHolds("/srv/contested", EXCLUSIVE);
    eventually("(?s).*ran without the lease of disk /srv/contested.*", one.log::toString);
    eventually("false", () -> String.valueOf(problems().contains("SPLIT_BRAIN")));
  }

  private String problems() {
    return one.leases.problems().stream()
        .map(it -> it.kind() + " " + it.guest().name() + ": " + it.cause())
        .toList()
        .toString();
  }

  @Test
  void aGuestFromBeforeTheSetUpGetsItsLeasesWithoutAnyCall() throws Exception {
    Qemu.on(one, "joined").boot("/srv/joined");
    Qemu old = Qemu.on(one, "old").is(RUNNING, "/srv/old").withPidInStatus();
    one.leases.adoptUnknownGuests();
    old.awaitHolds("/srv/old", EXCLUSIVE);
  }

  @Test
  void withoutAStatusFileTheLeasesFollowTheCallsAndThatIsSaid() throws Exception {
    Qemu guest = Qemu.on(one, "unknown");
    assertThat(guest.exec()).isEqualTo(GRANTED);
    assertThat(guest.acquire("/srv/unknown")).isEqualTo(GRANTED);
    assertThat(problems()).contains("LIMITED unknown: ");
    guest.release("/srv/unknown");
    assertThat(guest.holds("/srv/unknown")).isEqualTo(NONE);
  }

  // ---- saved memory ----

  /** A command leaves no record of a last writer, only a holder's note. */
  @Test
  void aRestoreIsRefusedIfACommandHasHadTheDiskSinceTheSave() throws Exception {
    String disk = "/srv/repaired";
    Qemu saved = Qemu.on(one, "repaired").boot(disk);
    saved.awaitIsLastWriter(disk);
    ResourceLocation where = saved.lease(disk).orElseThrow().where();
    saved.end();
    Path memory =
        Files.writeString(
            directory.resolve("repaired.save"), "LibvirtQemudSave" + saved.guest().uuid());
    // The kernel's time of a file lags by up to one tick, and this guest has run for less than
    // that.
    Files.setLastModifiedTime(memory, FileTime.from(Instant.now()));
    long savedAt = Instant.now().getEpochSecond();
    Qemu fresh = new Qemu(one, "repaired", one.qemuRestoring("repaired", memory));
    assertThat(fresh.is(STARTING, disk).exec()).isEqualTo(GRANTED);
    fresh.end();

    // The time in a note is in whole seconds.
    Waiting.until(
        "the next second", Duration.ofMinutes(1), () -> Instant.now().getEpochSecond() > savedAt);
    try (LeaseSession command = one.manager.session(HolderLabel.command("fsck"))) {
      var _ = command.acquire(LeaseRequest.of(where, HoldMode.EXCLUSIVE));
      eventually(".*fsck.*", () -> one.manager.leases().notes(where).toString());
    }

    Qemu stale = new Qemu(one, "repaired", one.qemuRestoring("repaired", memory));
    assertThat(stale.is(STARTING, disk).exec())
        .startsWith("resource busy")
        .contains("fsck", memory.toString());
  }

  @Test
  void aRestoreFromAnUnknownFileIsRefusedAlsoIfItWasPaused() throws Exception {
    String disk = "/srv/uncached";
    Qemu guest = Qemu.on(one, "uncached").is(STARTING, disk);
    assertThat(guest.exec()).isEqualTo(GRANTED);

    assertThat(guest.is(RESTORED, disk).acquire(disk)).contains("without --bypass-cache");
    assertThat(guest.is(LEFT_PAUSED, disk).acquire(disk)).contains("without --bypass-cache");
    guest.end();
  }

  /** Writes a file of saved memory with a time, which must not be before now. */
  private static Path memoryOf(String guest, Instant written) throws IOException {
    Path file = directory.resolve(guest + ".save");
    Files.writeString(file, "LibvirtQemudSave" + LibvirtClient.uuid(guest));
    return Files.setLastModifiedTime(file, FileTime.from(written));
  }

  /** Returns the answer to a restore, whose process then ends before it has run. */
  private String restore(String guest, Path memory, String disk) throws Exception {
    Qemu restored = new Qemu(one, guest, one.qemuRestoring(guest, memory));
    String answer = restored.is(STARTING, disk).exec();
    restored.end();
    return answer;
  }

  @Test
  void withoutARecordInTheLeaseTheTimeOfTheImageDecides() throws Exception {
    Path image = Files.createFile(directory.resolve("unrecorded.raw"));
    Path memory = memoryOf("unrecorded", Instant.now());
    Files.setLastModifiedTime(image, FileTime.from(Instant.now().plusSeconds(1)));
    assertThat(restore("unrecorded", memory, image.toString()))
        .contains(image + " was modified at", "--force-boot unrecorded", "touch " + memory);

    Files.setLastModifiedTime(image, FileTime.from(Instant.now().minusSeconds(60)));
    assertThat(restore("unrecorded", memory, image.toString())).isEqualTo(GRANTED);
  }

  @Test
  void withoutARecordOrATimeARestoreIsRefused() throws Exception {
    assertThat(restore("timeless", memoryOf("timeless", Instant.now()), "rbd:vms/timeless"))
        .contains("may be stale", "--disk rbd:vms/timeless -- touch");
  }

  /** Waits until this host has released the leases of a disk. */
  private void awaitReleased(String disk) throws Exception {
    eventually(
        "false",
        () ->
            String.valueOf(
                one.manager.leases().snapshot().leases().stream()
                    .anyMatch(it -> it.diskPath().equals(Optional.of(disk)))));
  }

  /** Dates an image and the lease of its path as a file server does whose clock is ahead. */
  private static void dateAhead(String image, int imageSeconds, int leaseSeconds)
      throws IOException {
    Path lease = directory.resolve("leases").resolve(LeaseName.ofPath(image));
    Instant now = Instant.now();
    Files.setLastModifiedTime(Path.of(image), FileTime.from(now.plusSeconds(imageSeconds)));
    Files.setLastModifiedTime(lease, FileTime.from(now.plusSeconds(leaseSeconds)));
  }

  @Test
  void anImageThatIsNewerThanItsLeaseMakesTheMemoryStale() throws Exception {
    String image = Files.createFile(directory.resolve("recorded.raw")).toString();
    Qemu.on(one, "recorded").boot(image).end();
    awaitReleased(image);
    Path memory = memoryOf("recorded", Instant.now());

    dateAhead(image, 62, 61);
    assertThat(restore("recorded", memory, image)).contains(image + " was modified at");

    dateAhead(image, 60, 61);
    assertThat(restore("recorded", memory, image)).isEqualTo(GRANTED);
  }

  @Test
  void aGuestThatHasUsedTheDiskUnderAnotherPathMakesTheMemoryStale() throws Exception {
    String link = linkTo("aliased.raw");
    Qemu.on(one, "aliased").boot(link).end();
    Path memory = memoryOf("aliased", Instant.now());
    Qemu.on(one, "alias").boot(targetOf(link)).end();

    assertThat(restore("aliased", memory, link)).contains("was in use by guest alias ");
  }

  /** Version 0.7.0 took only the lease of the path, and left no mark of the save in it. */
  @Test
  void aMissingLeaseOfTheIdentityCountsOnlyAfterAMarkedSave() throws Exception {
    for (boolean isMarked : List.of(false, true)) {
      String name = "marked-" + isMarked;
      String link = linkTo(name + ".raw");
      Qemu guest = Qemu.on(one, name).boot(link);
      if (isMarked) {
        guest.is(SAVING, link).release(link);
      }
      guest.end();
      awaitReleased(link);
      Files.delete(directory.resolve("leases").resolve(LeaseName.ofPath(targetOf(link))));
      Path memory = memoryOf(name, Instant.now());
      dateAhead(link, 60, 61);

      assertThat(restore(name, memory, link)).contains(isMarked ? "was modified at" : GRANTED);
    }
  }

  @Test
  void aGuestThatHasSharedTheDiskMayHaveWrittenToIt() throws Exception {
    String disk = "/dev/mapper/lent";
    Qemu.on(one, "lent").boot(disk).end();
    Path memory = memoryOf("lent", Instant.now());
    Qemu sharer = Qemu.on(two, "borrower");
    eventually(GRANTED, () -> sharer.call(new LockCall.AcquireResource("", disk, LockCall.SHARED)));
    ResourceLocation where = sharer.lease(disk).orElseThrow().where();
    eventually(".*borrower.*", () -> two.manager.leases().notes(where).toString());
    sharer.end();

    assertThat(restore("lent", memory, disk)).contains("may be stale");
  }

  @Test
  void aCleanupKeepsTheLeaseOfASavedGuestUntilItHasRunAgain() throws Exception {
    String disk = "/dev/mapper/kept";
    Qemu saved = Qemu.on(one, "kept").boot(disk);
    String lease = saved.lease(disk).orElseThrow().where().id().resource().toString();
    saved.is(SAVING, disk).release(disk);
    saved.end();
    assertThat(cleanUp(lease)).isEqualTo(Item.Outcome.KEPT);

    assertThat(restore("kept", memoryOf("kept", Instant.now()), disk)).isEqualTo(GRANTED);
    assertThat(cleanUp(lease)).as("after a restore that has not run").isEqualTo(Item.Outcome.KEPT);

    Qemu.on(one, "kept").boot(disk).end();
    assertThat(cleanUp(lease)).isEqualTo(Item.Outcome.REMOVED);
  }

  /** Returns what a cleanup would do with a lease, once that lease is released. */
  private Item.Outcome cleanUp(String lease) throws Exception {
    Callable<Item.Outcome> dryRun =
        () -> {
          Cleaner cleaner =
              new Cleaner(
                  one.cluster.store(),
                  new CleanupOptions(Duration.ZERO, false, true),
                  KnownDisks.of(List.of()),
                  Duration.ofMinutes(1),
                  Clock.systemUTC());
          int _ = cleaner.survey(Set::of);
          return cleaner.report().items().stream()
              .filter(it -> it.name().equals(lease))
              .findFirst()
              .orElseThrow()
              .outcome();
        };
    eventually("KEPT|REMOVED", () -> dryRun.call().name());
    return dryRun.call();
  }

  // ---- backing files and snapshots ----

  @Test
  void whatADiskIsBasedOnIsNotWrittenTo() throws Exception {
    Qemu web1 = Qemu.on(one, "web1").boot("/srv/web1.qcow2 /srv/middle.qcow2 /srv/template.raw");
    Qemu web2 = Qemu.on(two, "web2").boot("/srv/web2.qcow2 /srv/template.raw");
    eventually(
        "resource busy: disk /srv/template.raw is in shared use by guest web.*",
        () -> start(two, "template", "/srv/template.raw"));
    web1.end();
    web2.end();
    eventually(GRANTED, () -> start(two, "template", "/srv/template.raw"));
    assertThat(start(one, "web1", "/srv/web1.qcow2 /srv/template.raw"))
        .matches(".*disk /srv/template.raw is in use .*/srv/web1.qcow2 is based on it.*");
  }

  @Test
  void theBackingFilesOfAnImageInQemusArgumentsAreNotWrittenTo() throws Exception {
    String template = directory.resolve("args-template").toString();
    String middle = overlay("args-middle", template);
    String drive =
        "<qemu:commandline><qemu:arg value='-drive'/><qemu:arg value='file=%s,format=qcow2'/>"
                .formatted(overlay("args-top", "args-middle"))
            + "</qemu:commandline>";
    Qemu guest = Qemu.on(one, "args").has(STARTING, drive);

    assertThat(guest.exec()).isEqualTo(GRANTED);
    assertThat(List.of(guest.holds(middle), guest.holds(template))).containsOnly(SHARED);
    assertThat(start(two, "args-template", template)).contains("in shared use by guest args");

    guest.end();
    eventually(GRANTED, () -> start(two, "args-template", template));
    assertThat(Qemu.on(one, "args").has(STARTING, drive).exec()).contains("is based on it");
  }

  /** Writes a qcow2 header that names a backing file, and returns its path. */
  private static String overlay(String name, String backing) throws IOException {
    byte[] text = backing.getBytes(StandardCharsets.UTF_8);
    ByteBuffer header = ByteBuffer.allocate(1024).putInt(0x514649fb).putInt(2);
    header.putLong(512).putInt(text.length).put(512, text);
    return Files.write(directory.resolve(name), header.array()).toString();
  }

  @Test
  void aDefinitionFromBeforeASnapshotIsRefusedForAsLongAsTheOverlayExists() throws Exception {
    Path overlay = Files.createFile(directory.resolve("overlay"));
    Qemu guest = Qemu.on(one, "snap").boot("/srv/snap");
    guest.is(SNAPSHOT_OF_PAUSED, "/srv/snap");
    assertThat(guest.acquire(overlay.toString())).isEqualTo(GRANTED);
    guest.release("/srv/snap");
    guest.release(overlay.toString()); // libvirt does so if the guest is paused
    assertThat(guest.holds(overlay.toString())).isEqualTo(EXCLUSIVE);
    guest.is(RUNNING, overlay + " /srv/snap").awaitHolds("/srv/snap", SHARED);
    assertThat(guest.acquire(overlay.toString())).isEqualTo(GRANTED);
    eventually(".*The guest may be running on it.*", () -> start(two, "snap", "/srv/snap"));
    guest.end();
    eventually(".*: mv -n \\S+ \\S+", () -> start(two, "snap", "/srv/snap"));
    assertThat(start(two, "snap", "/srv/snap"))
        .contains("guest snap on this host is older than its disks", overlay.toString());
    Qemu reverted = Qemu.on(two, "snap").is(REVERT_STARTS_QEMU, "/srv/snap");
    eventually(GRANTED, () -> reverted.call(new LockCall.Restrict(0)));
    reverted.end();
    Files.delete(overlay);
    eventually(GRANTED, () -> start(one, "snap", "/srv/snap"));
  }

  /** A recovery would take an overlay that only has its own record for one from after a backup. */
  @Test
  void afterASnapshotTheImageBelowLearnsOfTheOverlayFirst() throws Exception {
    Qemu guest = Qemu.on(one, "ordered").boot("/srv/below");
    guest.awaitIsLastWriter("/srv/below");
    guest.is(SNAPSHOT_OF_PAUSED, "/srv/below");
    assertThat(guest.acquire("/srv/above")).isEqualTo(GRANTED);
    ResourceLocation below = guest.lease("/srv/below").orElseThrow().where();
    List<String> overlaysBelow = new CopyOnWriteArrayList<>();
    one.unanswered.set(path -> {
      if (path.endsWith(LeaseName.ofPath("/srv/above"))) {
        overlaysBelow.add(overlayIn(below));
      }
      return false;
    });
    try {
      guest.is(RUNNING, "/srv/above /srv/below").awaitHolds("/srv/below", SHARED);
    } finally {
      one.unanswered.set(_ -> false);
    }

    assertThat(overlaysBelow).as("when the overlay's record is written").endsWith("/srv/above");
    guest.end();
  }

  private String overlayIn(ResourceLocation lease) {
    try {
      return two.manager.leases().lastWriter(lease).orElseThrow().overlay();
    } catch (LeaseException e) {
      return e.toString();
    }
  }

  /** Of a pull libvirt says nothing, and of the end of a commit between lower images. */
  @Test
  void blockJobsLeaveNothingBehind() throws Exception {
    Qemu guest = Qemu.on(one, "job").boot("/srv/job2 /srv/job1 /srv/job0");
    assertThat(guest.acquire("/srv/job0")).as("a commit").isEqualTo(GRANTED);
    assertThat(guest.holds("/srv/job0")).isEqualTo(EXCLUSIVE);
    guest.is(RUNNING, "/srv/job2 /srv/job0").awaitHolds("/srv/job0", SHARED);
    guest.awaitHolds("/srv/job1", NONE);
    guest.is(RUNNING, "/srv/job2").awaitHolds("/srv/job0", NONE);
    assertThat(guest.acquire("/srv/copy")).isEqualTo(GRANTED);
    guest.is(RUNNING, "/srv/job2=/srv/copy").release("/srv/job2");
    assertThat(guest.holds("/srv/job2")).isEqualTo(EXCLUSIVE);
    guest.is(RUNNING, "/srv/copy").awaitHolds("/srv/job2", NONE);
    assertThat(guest.holds("/srv/copy")).isEqualTo(EXCLUSIVE);
  }

  /** The same version of the lease shows that it was never given back in between. */
  @Test
  void theNewProcessOfARevertFollowsTheOldOneWithoutAGap() throws Exception {
    Qemu old = Qemu.on(one, "revert").boot("/srv/revert");
    long version = old.lease("/srv/revert").orElseThrow().lver();
    Qemu next = Qemu.on(one, "revert");
    old.is(REVERT_ENDS_QEMU, "/srv/revert").end();
    assertThat(next.is(REVERT_STARTS_QEMU, "/srv/revert").exec()).isEqualTo(GRANTED);
    assertThat(next.lease("/srv/revert").orElseThrow().lver()).isEqualTo(version);
  }

  /** In a record, that lease would pass for an unfinished snapshot, and prevent a failover. */
  @Test
  void theOverlayThatARevertGivesToACdKeepsNoLease() throws Exception {
    Qemu guest = Qemu.on(one, "cd").is(REVERT_STARTS_QEMU, "/srv/with-cd");
    assertThat(guest.exec()).isEqualTo(GRANTED);
    assertThat(guest.acquire("/srv/cd.overlay")).isEqualTo(GRANTED);
    assertThat(guest.holds("/srv/cd.overlay")).isEqualTo(EXCLUSIVE);

    Path status = one.notes.resolve("cd.xml");
    String cd = "<disk device='cdrom'><source file='/srv/cd.overlay'/><readonly/></disk>";
    String withCd = Files.readString(status).replace("</devices>", cd + "</devices>");
    Files.move(
        Files.writeString(one.notes.resolve("cd.new"), withCd),
        status,
        StandardCopyOption.ATOMIC_MOVE);

    eventually("false", () -> String.valueOf(guest.lease("/srv/cd.overlay").isPresent()));
    guest.end();
  }

  @Test
  @Slow
  void theLeasesOfARevertStayWhileLibvirtOrItsQemuImgWorks() throws Exception {
    Qemu old = Qemu.on(one, "halted").boot("/srv/halted");
    UUID guest = old.guest().uuid();
    busy.add(guest);
    old.is(REVERT_ENDS_QEMU, "/srv/halted").end();
    Files.delete(one.notes.resolve("halted.xml"));
    reverts.poll();
    eventually("true", () -> String.valueOf(Collections.frequency(asked, guest) > 6));
    assertThat(start(two, "halted", "/srv/halted")).contains(InUse.byGuest("halted"));

    Process qemuImg = qemuImgOn("/srv/halted");
    try {
      busy.remove(guest);
      one.world.tasks().sleep(Duration.ofSeconds(6));
      assertThat(start(two, "halted", "/srv/halted")).contains(InUse.byGuest("halted"));
    } finally {
      qemuImg.destroyForcibly();
    }
    eventually(GRANTED, () -> start(two, "halted", "/srv/halted"));
  }

  /** Starts a process that looks like the qemu-img of a revert, and runs until it is killed. */
  private static Process qemuImgOn(String image) throws IOException {
    Path program = Files.createTempDirectory(directory, "bin").resolve("qemu-img");
    // A copy cannot be executed while the child of another test has inherited it open for writing.
    Files.createSymbolicLink(program, Path.of("/bin/sh"));
    return new ProcessBuilder(program.toString(), "-c", "read line", "snapshot", image).start();
  }

  @Test
  void theQemuImgOfARevertIsKilledIfItsLeaseIsLost(@TempDir Path own) throws Exception {
    Path leases = Files.createDirectory(own.resolve("leases"));
    TestHost host = new TestHost(own, "kvm4", TestHost.config(leases, TestHost.Setting.PLAIN));
    Process qemuImg = qemuImgOn("/srv/lost");
    try (host) {
      host.start();
      RevertWatch watch = new RevertWatch(host.manager, host.world, _ -> false, (_, _) -> {});
      Qemu.on(host, "lost").boot("/srv/lost").is(REVERT_ENDS_QEMU, "/srv/lost").end();
      watch.poll();
      assertThat(qemuImg.isAlive()).isTrue();

      host.cluster.close();
      host.manager.shutdown(true);
      watch.poll();

      assertThat(host.manager.leases().retained()).isEmpty();
      assertThat(qemuImg.waitFor(1, TimeUnit.MINUTES)).isTrue();
    } finally {
      qemuImg.destroyForcibly();
    }
    host.awaitEnd();
  }

  @Test
  void aRestoreRightAfterARevertIsCheckedLikeAnyOther() throws Exception {
    Path memory = memoryOf("undone", Instant.now());
    eventually(
        "true",
        () ->
            String.valueOf(
                Instant.now()
                    .minusMillis(2)
                    .isAfter(Files.getLastModifiedTime(memory).toInstant())));
    Qemu.on(one, "undone").boot("/srv/undone").is(REVERT_ENDS_QEMU, "/srv/undone").end();

    assertThat(restore("undone", memory, "/srv/undone")).contains("that memory state is stale");
  }

  // ---- one disk under several paths ----

  /** Creates an image, and returns a link to it. */
  private static String linkTo(String image) throws IOException {
    Path file = Files.createFile(directory.toRealPath().resolve(image));
    return Files.createSymbolicLink(file.resolveSibling(image + ".link"), file).toString();
  }

  private static String targetOf(String link) {
    return link.substring(0, link.length() - ".link".length());
  }

  @Test
  void aDiskIsRefusedUnderEachOfItsPaths() throws Exception {
    String link = linkTo("aliased");
    Qemu owner = Qemu.on(one, "aliased").boot(link);
    for (String path : List.of(targetOf(link), "/" + targetOf(link), "/." + link)) {
      assertThat(start(two, "alias", path))
          .contains(InUse.byGuest("aliased"), "it is the same disk as " + link);
    }
    owner.end();
    Qemu.on(two, "alias").boot(targetOf(link));
  }

  @Test
  void twoGuestsThatAlreadyRunOnOneDiskRaiseTheAlarm() throws Exception {
    String link = linkTo("both");
    Qemu rival = Qemu.on(two, "first-of-both").boot(targetOf(link));
    Qemu guest = Qemu.on(one, "both").boot("/srv/both").is(RUNNING, "/srv/both", link);
    eventually(".*SPLIT_BRAIN both: .* same disk as .*", this::problems);
    rival.end();
    eventually("false", () -> String.valueOf(problems().contains("SPLIT_BRAIN both")));
    guest.end();
  }

  @Test
  void theNextDaemonKeepsTheLeaseOfAFileThatItsPathNoLongerLeadsTo() throws Exception {
    String link = linkTo("unlinked");
    Path leases = directory.resolve("leases");
    try (TestHost five = host(5, leases)) {
      Qemu guest = Qemu.on(five, "unlinked").boot(link);
      five.stopLeases();
      Files.delete(Path.of(link));
      try (DiskLeases next =
          five.leases(
              five.cluster, TestHost.config(leases, new TestHost.Setting(5, true, false)))) {
        next.start();
        next.acquire(guest.guest(), new Wanted.Disk(link, false));
        next.release(guest.guest(), new Wanted.DiskKey(link));
        assertThat(start(two, "heir", targetOf(link))).contains(InUse.byGuest("unlinked"));
      }
    }
  }

  /** A host of an earlier version, or the file server itself, knows a disk only by its path. */
  @ParameterizedTest
  @CsvSource({"true, true", "true, false", "false, true"})
  void aGuestMigratesWhicheverHostKnowsTheIdentityOfItsDisk(
      boolean sourceKnows, boolean destinationKnows) throws Exception {
    String name = "known-" + sourceKnows + "-" + destinationKnows;
    String link = linkTo(name);
    setTarget(link, sourceKnows);
    Qemu source = Qemu.on(one, name).boot(link);
    setTarget(link, destinationKnows);
    Qemu destination = destination(name, link);
    switchOver(source, link);
    assertThat(destination.is(RECEIVED, link).acquire(link)).isEqualTo(GRANTED);
    destination.is(RUNNING, link);
    source.end();

    List<HoldMode> modes = Collections.nCopies(destinationKnows ? 2 : 1, HoldMode.EXCLUSIVE);
    eventually(Pattern.quote(modes.toString()), () -> destination.modes().toString());
    if (destinationKnows) {
      assertThat(start(three, "third", targetOf(link))).contains(InUse.byGuest(name));
    }
  }

  private static void setTarget(String link, boolean exists) throws IOException {
    Path target = Path.of(targetOf(link));
    if (exists) {
      Files.writeString(target, "");
    } else {
      Files.deleteIfExists(target);
    }
  }

  // ---- migrations ----

  private Qemu destination(String name, String disk) throws Exception {
    Qemu destination = Qemu.on(two, name).is(RECEIVING, disk);
    assertThat(destination.exec()).isEqualTo(GRANTED);
    return destination;
  }

  private static void switchOver(Qemu source, String disk) throws Exception {
    source.is(SENDING, disk).release(disk);
    source.is(SWITCHING_OVER, disk);
    eventually("false", () -> String.valueOf(source.holds(disk).equals(EXCLUSIVE)));
  }

  @Test
  void theSourceSharesItsLeasesWithTheDestinationAndWithNobodyElse() throws Exception {
    String disk = "/srv/moves";
    Qemu source = Qemu.on(one, "moves").boot(disk);
    Qemu destination = destination("moves", disk);
    assertThat(destination.holds(disk)).isEqualTo(NONE);
    switchOver(source, disk);
    assertThat(source.holds(disk)).isEqualTo(SHARED);
    assertThat(start(three, "moves", disk)).contains("guest moves, which is being migrated");
    assertThat(start(three, "clone", "/srv/clone " + disk)).contains("is being migrated");
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    destination.is(RUNNING, disk);
    source.end();
    destination.awaitHolds(disk, EXCLUSIVE);
  }

  @Test
  void aSourceThatGetsNoAnswerAboutItsDestinationKeepsItsLeasesAndAsksAgain() throws Exception {
    String disk = "/srv/stalls";
    Qemu source = Qemu.on(one, "stalls").boot(disk);
    destination("stalls", disk);
    one.unanswered.set(path -> path.matches(".*/[0-9a-f]{32}"));
    try {
      source.is(SENDING, disk).release(disk);
      assertThat(source.is(SWITCHING_OVER, disk).holds(disk)).isEqualTo(EXCLUSIVE);
    } finally {
      one.unanswered.set(_ -> false);
    }
    source.awaitHolds(disk, SHARED);
  }

  @Test
  @Slow
  void aDestinationThatGetsNoAnswerAsksAgain() throws Exception {
    String disk = "/srv/patient";
    Qemu source = Qemu.on(one, "patient").boot(disk);
    Qemu destination = destination("patient", disk);
    switchOver(source, disk);
    AtomicBoolean hasFailed = failOnce(two, disk);
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    assertThat(hasFailed).isTrue();
  }

  @Test
  @Slow
  void aDestinationThatGotNoAnswerDoesNotRunIfItsSourceHasEndedMeanwhile() throws Exception {
    String disk = "/srv/outlived";
    Qemu source = Qemu.on(one, "outlived").boot(disk);
    Qemu destination = destination("outlived", disk);
    source.end();
    eventually(
        "true",
        () ->
            String.valueOf(
                one.manager.leases().snapshot().leases().stream()
                    .noneMatch(it -> it.diskPath().orElse("").equals(disk))));
    AtomicBoolean _ = failOnce(two, disk);
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).contains("memory state may be stale");
  }

  @Test
  void aDestinationDoesNotRunIfItsSourceHasResumedAndEnded() throws Exception {
    String disk = "/srv/overtaken";
    Qemu source = Qemu.on(one, "overtaken").boot(disk);
    Qemu destination = destination("overtaken", disk);
    switchOver(source, disk);
    source.is(RUNNING, disk).awaitHolds(disk, EXCLUSIVE);
    ResourceLocation lease = two.cluster.store().address().lease(LeaseName.ofPath(disk));
    eventually(
        "true", () -> String.valueOf(two.manager.leases().whoHolds(lease).getFirst().sinceExact()));
    source.end();
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).contains(MAY_BE_STALE);
  }

  /** The lease itself could be acquired, but its last writer may have made the start unsafe. */
  @Test
  void aStartIsRefusedIfTheHistoryOfItsDiskCannotBeRead() throws Exception {
    String disk = "/srv/unread";
    AtomicBoolean _ = failOnce(three, disk);
    assertThat(start(three, "unread", disk)).contains(disk, "gives no answer");
  }

  /** Lets the next opening of a disk's lease time out, and tells whether that has happened. */
  private static AtomicBoolean failOnce(TestHost host, String disk) {
    AtomicBoolean hasFailed = new AtomicBoolean();
    host.unanswered.set(
        path -> path.endsWith(LeaseName.ofPath(disk)) && !hasFailed.getAndSet(true));
    return hasFailed;
  }

  /** QEMU resumes by itself then, and libvirt does not ask for anything. */
  @Test
  void theSourceKeepsItsLeasesIfTheMigrationFails() throws Exception {
    String disk = "/srv/fails";
    Qemu source = Qemu.on(one, "fails").boot(disk);
    Qemu destination = destination("fails", disk);
    switchOver(source, disk);
    destination.end();
    assertThat(start(three, "fails", disk)).startsWith("resource busy");
    source.is(RUNNING, disk).awaitHolds(disk, EXCLUSIVE);
  }

  @Test
  void aSourceThatResumesByItselfTakesItsLeasesBackWhileTheMigrationLasts() throws Exception {
    String disk = "/srv/resumes";
    Qemu source = Qemu.on(one, "resumes").boot(disk);
    Qemu destination = destination("resumes", disk);
    switchOver(source, disk);
    destination.end();
    source.is(SENDING, disk).awaitHolds(disk, EXCLUSIVE);
  }

  @Test
  @Slow
  void aSuspendedGuestIsHandedOverWithoutAnyCall() throws Exception {
    assertThat(arriveSuspended("asleep", "/srv/asleep").acquire("/srv/asleep")).isEqualTo(GRANTED);
  }

  /** Boots a guest on the first host, and returns its process after a move to the second one. */
  private Qemu arriveSuspended(String name, String disk) throws Exception {
    Qemu source = Qemu.on(one, name).boot(disk).is(SUSPENDED, disk);
    Qemu destination = destination(name, disk);
    source.is(SENDING_SUSPENDED, disk).awaitHolds(disk, SHARED);
    source.end();
    Qemu intruder = Qemu.on(three, name);
    assertThat(intruder.is(STARTING, disk).exec()).contains("is being migrated");
    intruder.end();
    destination.is(SUSPENDED, disk).awaitHolds(disk, EXCLUSIVE);
    return destination;
  }

  /** The host in the middle has never had the guest's UEFI variables in its file. */
  @Test
  @Slow
  void aProcessThatArrivesAndLeavesSuspendedIsNotTheLastWriter() throws Exception {
    String disk = "/srv/passes";
    Qemu middle = arriveSuspended("passes", disk);
    Qemu last = Qemu.on(three, "passes").is(RECEIVING, disk);
    assertThat(last.exec()).isEqualTo(GRANTED);
    middle.is(SENDING_SUSPENDED, disk).awaitHolds(disk, SHARED);
    assertThat(middle.lastWriter(disk)).isNotEqualTo(middle.process().pid());

    assertThat(last.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    last.is(RUNNING, disk).awaitHolds(disk, EXCLUSIVE);
    last.awaitIsLastWriter(disk);
    last.end();
    assertThat(middle.is(SUSPENDED, disk).acquire(disk)).contains("is stale");
  }

  @Test
  void aProcessThatIsSuspendedRightAfterItsArrivalIsTheLastWriter() throws Exception {
    String disk = "/srv/brief";
    Qemu source = Qemu.on(one, "brief").boot(disk);
    Qemu destination = destination("brief", disk);
    switchOver(source, disk);
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    source.end();
    destination.is(SUSPENDED, disk).awaitHolds(disk, EXCLUSIVE);
    destination.awaitIsLastWriter(disk);
  }

  @Test
  void afterASwitchToPostCopyTheSourceLivesOnWithoutALeaseAndIsNeverResumed() throws Exception {
    String disk = "/srv/postcopy";
    Qemu source = Qemu.on(one, "postcopy").boot(disk);
    Qemu destination = destination("postcopy", disk);
    switchOver(source, disk);
    source.is(POST_COPY, disk);
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    destination.is(RUNNING, disk).awaitHolds(disk, EXCLUSIVE);
    assertThat(destination.acquire(disk)).isEqualTo(GRANTED);
    assertThat(source.holds(disk)).isEqualTo(NONE);
    destination.end();
    assertThat(source.process().isAlive()).isTrue();
    override.grant(source.guest(), one.world.processes().self());
    assertThat(source.is(SUSPENDED, disk).acquire(disk))
        .as("no override helps against a proof")
        .contains("is stale, and would damage the disk", "leasehold guests postcopy --end-copy");
  }

  /** A host with libvirt's sanlock plugin takes no migration lease, and needs the lease free. */
  @Test
  void forADestinationThatDoesNotAnnounceItselfTheLeasesAreReleased() throws Exception {
    String disk = "/srv/plugin";
    Qemu source = Qemu.on(one, "plugin").boot(disk);
    switchOver(source, disk);
    assertThat(source.holds(disk)).isEqualTo(NONE);
    source.is(RUNNING, disk).awaitHolds(disk, EXCLUSIVE);
  }

  @Test
  void aMigrationThatCopiesAnotherDiskCannotWriteASharedOneBeforeTheSwitchOver() throws Exception {
    String shared = Files.createFile(directory.resolve("not-copied")).toString();
    Qemu source = Qemu.on(one, "mixed").boot(shared);
    Qemu destination = Qemu.on(two, "mixed").is(RECEIVING_COPY, shared, "/srv/mixed-copy");
    assertThat(destination.exec()).isEqualTo(GRANTED);
    assertThat(ImageProbe.isLocked(shared)).isTrue();

    switchOver(source, shared);
    assertThat(destination.is(RECEIVED, shared, "/srv/mixed-copy").acquire(shared))
        .isEqualTo(GRANTED);
    assertThat(ImageProbe.isLocked(shared)).isFalse();
  }

  @Test
  void aDiskThatAMigrationCopiesIsLeasedBeforeQemuIsExecuted() throws Exception {
    Qemu.on(one, "copied").boot("/srv/original");
    assertThat(Qemu.on(two, "copied").is(RECEIVING_COPY, "/srv/original").exec())
        .contains("would write over that disk while it is in use");
    Qemu destination = Qemu.on(two, "copied").is(RECEIVING_COPY, "/srv/duplicate");
    assertThat(destination.exec()).isEqualTo(GRANTED);
    assertThat(destination.holds("/srv/duplicate")).isEqualTo(EXCLUSIVE);
  }

  // ---- stale memory ----

  /** Returns a source whose destination was allowed to run, and has ended without any record. */
  private Qemu sourceInDoubt(String name, String disk) throws Exception {
    Qemu source = Qemu.on(one, name).boot(disk);
    Qemu destination = destination(name, disk);
    switchOver(source, disk);
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    destination.end();
    assertThat(source.is(SENDING_FAILED, disk).acquire(disk))
        .as("libvirt's own resume")
        .contains(MAY_BE_STALE);
    return source.is(LEFT_PAUSED, disk);
  }

  @Test
  void aSourceWhoseDestinationMayHaveRunIsResumedOnlyByALiveOverrideForItsProcess()
      throws Exception {
    String disk = "/srv/forced";
    Qemu source = sourceInDoubt("forced", disk);
    assertThat(source.acquire(disk))
        .containsSubsequence(
            MAY_BE_STALE,
            "kill -9 " + source.process().pid(),
            "leasehold guests forced --force-resume");
    eventually(".*forced.*", () -> one.leases.leftPaused().toString());

    Processes processes = one.world.processes();
    override.grant(new Guest(source.guest().uuid(), "forced", 1), processes.self());
    assertThat(source.acquire(disk)).as("for another process").contains(MAY_BE_STALE);
    Process command = one.guest();
    try (Processes.Handle handle = processes.find((int) command.pid()).orElseThrow()) {
      override.grant(source.guest(), handle.id());
    }
    command.destroyForcibly().waitFor();
    assertThat(source.acquire(disk)).as("of a killed command").contains(MAY_BE_STALE);

    override.grant(source.guest(), processes.self());
    assertThat(source.acquire(disk)).isEqualTo(GRANTED);
    override.withdraw(source.guest());
    // The status file still shows the pause. The daemon must leave this resume to the command.
    eventually(".*NOT_RESUMED forced: .*has accepted its memory.*", this::problems);
    source.is(RUNNING, disk).release(disk);
    assertThat(source.is(SUSPENDED, disk).acquire(disk)).as("a later pause").isEqualTo(GRANTED);
    assertThat(resumed).doesNotContain("forced");
    assertThat(toEnd).as("a doubt is no proof").doesNotContain(source.guest());
  }

  /** Returns a source whose guest runs on the destination, while libvirt still waits for that. */
  private Qemu sourceOfArrivedGuest(String name, String disk) throws Exception {
    Qemu source = Qemu.on(one, name).boot(disk);
    Qemu destination = destination(name, disk);
    switchOver(source, disk);
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    destination.is(RUNNING, disk).awaitHolds(disk, EXCLUSIVE);
    destination.awaitIsLastWriter(disk);
    return source;
  }

  @Test
  void aSourceThatIsProvablyStaleIsEndedAndARefusalOfLibvirtIsReported() throws Exception {
    String disk = "/srv/cut";
    Qemu source = sourceOfArrivedGuest("cut", disk).is(LEFT_PAUSED, disk);
    eventually(
        "(?s).*NOT_RESUMED cut: [^;]*; this copy is stale, because it was continued by guest cut"
            + " [^;]*it has snapshots[^;]*suspend the guest.*",
        this::problems);
    assertThat(toEnd).contains(source.guest());
    source.end();
  }

  @Test
  void theSourceOfAFailedPostCopyMigrationIsNotEndedBecauseTheGuestNeedsItsMemory()
      throws Exception {
    String disk = "/srv/split";
    Qemu source = sourceOfArrivedGuest("split", disk).is(GuestState.POST_COPY_FAILED, disk);
    eventually(".*LACKS_LEASE split: .*", this::problems);
    assertThat(toEnd).doesNotContain(source.guest());
    source.end();
  }

  @Test
  void aSourceWhoseDiskAnotherGuestHasUsedIsLeftToTheAdministrator() throws Exception {
    String disk = "/srv/robbed";
    Qemu source = Qemu.on(one, "robbed").boot(disk);
    switchOver(source, disk);
    Qemu.on(two, "robber").boot(disk).awaitIsLastWriter(disk);
    source.is(LEFT_PAUSED, disk);
    eventually(".*NOT_RESUMED robbed: .*leasehold guests robbed --end-copy.*", this::problems);
    assertThat(toEnd).doesNotContain(source.guest());
    source.end();
  }

  @Test
  void theNextDaemonRefusesMemoryThatMayBeStale() throws Exception {
    String disk = "/srv/restarted";
    Path leases = directory.resolve("leases");
    try (TestHost four = host(4, leases)) {
      Qemu source = Qemu.on(four, "restarted").boot(disk);
      Qemu destination = destination("restarted", disk);
      switchOver(source, disk);
      four.stopLeases();
      assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
      destination.end();
      source.is(LEFT_PAUSED, disk);
      try (DiskLeases next =
          four.leases(
              four.cluster, TestHost.config(leases, new TestHost.Setting(4, true, false)))) {
        next.start();
        source.awaitHolds(disk, EXCLUSIVE);
        assertThatThrownBy(() -> next.acquire(source.guest(), new Wanted.Disk(disk, false)))
            .hasMessageContaining(MAY_BE_STALE);
      }
    }
  }

  /** The refused start uses up a version of the lease, but cannot have run. */
  @Test
  void libvirtResumesASourceWhoseDestinationHasNotTakenItsShare() throws Exception {
    String disk = "/srv/cancelled";
    Qemu source = Qemu.on(one, "cancelled").boot(disk);
    long version = source.lease(disk).orElseThrow().lver();
    Qemu destination = destination("cancelled", disk);
    switchOver(source, disk);
    destination.end();
    eventually("resource busy.*shares it.*", () -> start(three, "cancelled", disk));
    assertThat(source.is(SENDING_FAILED, disk).acquire(disk)).isEqualTo(GRANTED);
    assertThat(source.lease(disk).orElseThrow().lver()).isGreaterThan(version + 1);
  }

  /** The destination takes no lease before its status file says that the guest has arrived. */
  @Test
  void aSuspendedDestinationIsNotResumedIfItsSourceHasResumedAndEnded() throws Exception {
    String disk = "/srv/slept";
    Qemu source = Qemu.on(one, "slept").boot(disk).is(SUSPENDED, disk);
    Qemu destination = destination("slept", disk);
    source.is(SENDING_SUSPENDED, disk).awaitHolds(disk, SHARED);
    assertThat(source.is(SUSPENDED, disk).acquire(disk)).isEqualTo(GRANTED);
    source.is(RUNNING, disk).end();
    destination.is(SUSPENDED, disk).awaitHolds(disk, EXCLUSIVE);
    assertThat(destination.acquire(disk)).contains(MAY_BE_STALE);
  }

  // ---- guests that libvirt leaves paused ----

  /** Damages the leader record in the file of a lease, or repairs it again. */
  private static void flipLeaderBit(LeaseSnapshot lease) throws IOException {
    try (RandomAccessFile file =
        new RandomAccessFile(lease.where().disks().getFirst().path(), "rwd")) {
      int first = file.read();
      file.seek(0);
      file.write(first ^ 1);
    }
  }

  /** Takes a guest to the switch-over for a host with sanlock, and damages its released lease. */
  private static LeaseSnapshot yieldAndDamage(Qemu source, String disk) throws Exception {
    LeaseSnapshot lease = source.lease(disk).orElseThrow();
    source.is(SENDING, disk).release(disk);
    source.release(disk); // The lease is gone, and the status file still says "running".
    source.is(SWITCHING_OVER, disk);
    eventually(
        "true",
        () ->
            String.valueOf(
                source.host().manager.leases().readOwners(lease.where()).leader().isFree()));
    flipLeaderBit(lease);
    return lease;
  }

  private void awaitStaysPaused(Qemu guest, String doubt) throws Exception {
    eventually(".*NOT_RESUMED " + guest.name() + ": [^;]*; " + doubt + ".*", this::problems);
    assertThat(resumed).doesNotContain(guest.name());
  }

  @Test
  void aRefusedSourceIsResumedOnceItHasTheNextVersionOfItsLease() throws Exception {
    String disk = "/srv/stalled";
    Qemu source = Qemu.on(one, "stalled").boot(disk);
    LeaseSnapshot lease = yieldAndDamage(source, disk);
    assertThat(source.is(SENDING_FAILED, disk).acquire(disk)).isNotEqualTo(GRANTED);
    awaitStaysPaused(source.is(LEFT_PAUSED, disk), "[^;]*" + disk);

    flipLeaderBit(lease);
    eventually(".*stalled.*", resumed::toString);
    assertThat(source.holds(disk)).isEqualTo(EXCLUSIVE);
    source.is(RUNNING, disk);
    eventually("false", () -> String.valueOf(problems().contains("NOT_RESUMED stalled")));
  }

  /** The destination ends before it has recorded itself as the last writer. */
  @Test
  void aRefusedSourceStaysPausedIfTheDestinationWasAllowedToRun() throws Exception {
    String disk = "/srv/doubt";
    Qemu source = Qemu.on(one, "doubt").boot(disk);
    LeaseSnapshot lease = source.lease(disk).orElseThrow();
    Qemu destination = destination("doubt", disk);
    switchOver(source, disk);
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    destination.end();
    eventually(
        "true",
        () ->
            String.valueOf(
                one.manager.leases().readOwners(lease.where()).leader().isFree()
                    && two.manager.state().resources().leases().stream()
                        .noneMatch(it -> it.where().id().equals(lease.where().id()))));
    flipLeaderBit(lease);
    assertThat(source.is(SENDING_FAILED, disk).acquire(disk)).isNotEqualTo(GRANTED);
    flipLeaderBit(lease);
    awaitStaysPaused(source.is(API_ERROR, disk), "another process may have had disk " + disk);
    assertThat(problems()).doesNotContain("virsh resume doubt");
  }

  /** Nothing has refused this source, so only the destination's ballot shows the danger. */
  @Test
  void noResumeIsAdvisedIfTheDestinationWasAllowedToRun() throws Exception {
    String disk = "/srv/unanswered";
    Qemu source = Qemu.on(one, "unanswered").boot(disk);
    Qemu destination = destination("unanswered", disk);
    switchOver(source, disk);
    assertThat(destination.is(RECEIVED, disk).acquire(disk)).isEqualTo(GRANTED);
    destination.end();

    source.is(LEFT_PAUSED, disk);
    eventually(".*NOT_RESUMED unanswered: [^;]*; [^;]*kill -9 .*", this::problems);
    assertThat(problems()).doesNotContain("virsh resume unanswered");
  }

  /** A process on the same host leaves no dblock of its own. */
  @Test
  void aRefusedSourceStaysPausedIfItHasMissedAVersionOfItsLease() throws Exception {
    String disk = "/srv/missed";
    Qemu source = Qemu.on(one, "missed").boot(disk);
    switchOver(source, disk);
    source.awaitHolds(disk, NONE);
    Qemu other = Qemu.on(one, "between").is(STARTING, disk);
    eventually(GRANTED, () -> other.call(new LockCall.Restrict(0)));
    assertThat(source.is(SENDING_FAILED, disk).acquire(disk)).startsWith("resource busy");
    other.end();
    awaitStaysPaused(source.is(LEFT_PAUSED, disk), "another process may have had disk " + disk);
  }

  @Test
  void aRefusedResumeOfAPersonIsNotRepeated() throws Exception {
    String disk = "/srv/manual";
    Qemu source = Qemu.on(one, "manual").boot(disk);
    LeaseSnapshot lease = yieldAndDamage(source, disk);
    assertThat(source.is(LEFT_PAUSED, disk).acquire(disk)).isNotEqualTo(GRANTED);
    flipLeaderBit(lease);
    awaitStaysPaused(source, "the daemon does not know why[^;]*virsh resume manual");
  }

  @Test
  void aGuestThatWasRestoredPausedIsNoProblem() throws Exception {
    Qemu guest = Qemu.on(one, "restored").is(STARTING, "/srv/restored");
    assertThat(guest.exec()).isEqualTo(GRANTED);
    // Each further lease shows one more comparison, and the second has begun in the new state.
    guest.is(LEFT_PAUSED, "/srv/restored /srv/below1").awaitHolds("/srv/below1", SHARED);
    guest.is(LEFT_PAUSED, "/srv/restored /srv/below2").awaitHolds("/srv/below2", SHARED);
    assertThat(problems()).doesNotContain("NOT_RESUMED restored");
  }

  // ---- network disks (docs/spec/libvirt-lockd.md 8.1) ----

  @Test
  void aSecondStartOnANetworkDiskIsRefusedBeforeQemuIsExecuted() throws Exception {
    Qemu first = Qemu.on(one, "ceph").bootFromNetwork("rbd:vms/ceph rbd:vms/template");
    assertThat(one.leases.guestsThatNeedNetworkLeases()).contains("ceph");
    assertThat(first.lastWriter("rbd:vms/ceph")).isEqualTo(first.process().pid());
    assertThat(start(two, "ceph", "rbd:vms/ceph"))
        .contains("disk rbd:vms/ceph is in use by guest ceph");
    assertThat(start(two, "other", "rbd:vms/template")).contains("has a disk that is based on it");
    assertThat(first.is(SUSPENDED, "rbd:vms/ceph").connect()).isEqualTo(GRANTED);
    assertThat(start(two, "ceph", "rbd:vms/ceph")).startsWith("resource busy");
  }

  @Test
  void aGuestWhoseDiskCanHaveNoLeaseMigratesButDoesNotStartTwice() throws Exception {
    String disk =
        "<devices><disk type='vhostuser'><source type='unix' path='/run/v.sock'/></disk></devices>";
    Qemu source = Qemu.on(one, "vhost").has(STARTING, disk);
    assertThat(source.exec()).isEqualTo(GRANTED);
    assertThat(source.connect()).isEqualTo(GRANTED);
    source.has(RUNNING, disk);
    assertThat(Qemu.on(three, "vhost").has(STARTING, disk).exec())
        .contains("unidentified-disks is in use by guest vhost");
    assertThat(Qemu.on(three, "vhost-other").has(STARTING, disk).exec()).isEqualTo(GRANTED);

    Qemu destination = Qemu.on(two, "vhost").has(RECEIVING, disk);
    assertThat(destination.exec()).isEqualTo(GRANTED);
    assertThat(source.has(SENDING, disk).connect()).isEqualTo(GRANTED);
    source.has(SWITCHING_OVER, disk);
    assertThat(destination.has(RECEIVED, disk).connect()).isEqualTo(GRANTED);
    destination.has(RUNNING, disk);
    source.end();
    destination.awaitHolds(NetworkDisks.standIn(destination.guest().uuid()), EXCLUSIVE);
    assertThat(Qemu.on(three, "vhost").has(STARTING, disk).exec()).startsWith("resource busy");
  }

  @Test
  void aNetworkDiskIsLeasedWhileItIsPluggedIn() throws Exception {
    Qemu guest = Qemu.on(one, "grows").boot("/srv/grows");
    guest.is(RUNNING, "/srv/grows", "rbd:vms/plugged").awaitHolds("rbd:vms/plugged", EXCLUSIVE);
    guest.is(RUNNING, "/srv/grows").awaitHolds("rbd:vms/plugged", NONE);
  }

  @Test
  void theDestinationOfANetworkDiskRunsOnlyWithItsShare() throws Exception {
    String disk = "rbd:vms/moves";
    Qemu source = Qemu.on(one, "rbd-moves").bootFromNetwork(disk);
    Qemu destination = destination("rbd-moves", disk).is(RECEIVED, disk);
    assertThat(source.is(SENDING, disk).connect()).isEqualTo(GRANTED);
    FutureTask<String> cpusStart = new FutureTask<>(destination::connect);
    Thread.ofVirtual().start(cpusStart);
    assertThatThrownBy(() -> cpusStart.get(300, TimeUnit.MILLISECONDS))
        .isInstanceOf(TimeoutException.class);

    // A migration that is not live connects once more when the CPUs have stopped.
    assertThat(source.is(SWITCHING_OVER, disk).connect()).isEqualTo(GRANTED);
    assertThat(cpusStart.get()).isEqualTo(GRANTED);
    assertThat(destination.holds(disk)).isNotEqualTo(NONE);
    assertThat(start(three, "rbd-moves", disk)).startsWith("resource busy");
    destination.is(RUNNING, disk);
    source.end();
    destination.awaitHolds(disk, EXCLUSIVE);
  }

  @Test
  void theSourceOfANetworkDiskResumesOnlyWithItsLease() throws Exception {
    String disk = "rbd:vms/returns";
    Qemu source = Qemu.on(one, "rbd-returns").bootFromNetwork(disk);
    Qemu destination = destination("rbd-returns", disk).is(RECEIVED, disk);
    source.is(SWITCHING_OVER, disk);
    assertThat(destination.connect()).isEqualTo(GRANTED);
    assertThat(source.is(SUSPENDED, disk).connect()).startsWith("resource busy");

    destination.end();
    assertThat(source.is(SENDING_FAILED, disk).connect()).contains(MAY_BE_STALE);
    source.is(LEFT_PAUSED, disk).awaitHolds(disk, EXCLUSIVE);
    assertThat(source.connect()).contains(MAY_BE_STALE);
    override.grant(source.guest(), one.world.processes().self());
    assertThat(source.connect()).isEqualTo(GRANTED);
  }

  @Test
  void aPausedGuestFromBeforeTheSetUpIsNotResumedOnANetworkDiskThatIsInUse() throws Exception {
    Qemu.on(two, "rbd-new").bootFromNetwork("rbd:vms/old");
    Qemu old = Qemu.on(one, "rbd-old").is(SUSPENDED, "rbd:vms/old").withPidInStatus();
    assertThat(old.connect()).contains("rbd:vms/old", "guest rbd-new");
    old.end();
  }
}
