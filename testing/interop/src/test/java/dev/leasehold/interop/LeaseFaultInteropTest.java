// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/**
 * Lease files on storage that hangs, fails or is full, while the lockspace is on storage that
 * works. A C host works on the same files; its way to them has no faults (and would wait for the
 * kernel's lock of the file otherwise, which a hung write to a FUSE file system holds).
 */
@NeedsRoot
@Slow
class LeaseFaultInteropTest {
  private static final String SPACE = "LS0";
  private static final int AIO_TIMEOUT = -202;
  private static final int DBLOCK_WRITE = -211;

  /** Long enough that storage without a fault meets it on a busy machine, too. */
  private static final int IO_TIMEOUT = 3;

  /** A call waits for a few transfers at most. */
  private static final Duration BOUND = Duration.ofSeconds(30);

  private static Lab lab;
  private static FaultFs storage;
  private static OurHost ours;
  private static SocketHost theirs;

  @BeforeAll
  static void join() throws Exception {
    Programs.needFuse();
    Programs.needSanlock();
    lab = Lab.open();
    storage = lab.faultFs();
    Path lockspace = lab.lockspace(SPACE, IO_TIMEOUT);
    ours = lab.ourHost("our-host");
    theirs = lab.cHost("c-host");
    Both.run(
        () -> ours.join(SPACE, 1, lockspace, IO_TIMEOUT),
        () -> theirs.join(SPACE, 2, lockspace, IO_TIMEOUT));
  }

  @AfterEach
  void heal() throws IOException {
    storage.heal();
  }

  @AfterAll
  static void close() throws IOException {
    if (lab != null) {
      lab.close();
    }
  }

  private static LeaseFile resource(String name) throws IOException {
    return new LeaseFile(SPACE, name, Lab.resource(storage.mount().resolve(name), SPACE, name));
  }

  private static LeaderRecord onDisk(LeaseFile lease) {
    return AreaFile.read(storage.backing().resolve(lease.name())).leader();
  }

  private static int acquire(LeaseFile lease) throws Exception {
    long begin = System.nanoTime();
    int code = Refused.codeOf(() -> ours.acquire(lease, false));
    assertThat(Duration.ofNanos(System.nanoTime() - begin)).isLessThan(BOUND);
    return code;
  }

  /** Other storage is not held up: on a busy machine perhaps not at the first attempt. */
  private static void workElsewhere() throws Exception {
    lab.await("work elsewhere takes less than an io timeout", () -> roundElsewhere() < 1);
  }

  /** How many seconds a lease elsewhere took. */
  private static double roundElsewhere() throws Exception {
    String name = "elsewhere" + System.nanoTime();
    LeaseFile lease = new LeaseFile(SPACE, name, lab.resource(SPACE, name));
    OurHost another = ours.with(lab.process().toHandle());
    long begin = System.nanoTime();
    int code = Refused.codeOf(() -> another.acquire(lease, false));
    if (!Refused.isTooSlow(code)) {
      assertThat(code).isZero();
      another.release(lease);
    }
    return (System.nanoTime() - begin) / 1e9;
  }

  /** The way of the C host to it. */
  private static LeaseFile atTheirs(LeaseFile lease) {
    Path below = storage.mount().relativize(lease.path());
    return new LeaseFile(lease.space(), lease.name(), storage.backing().resolve(below));
  }

  /** Both kinds of host can have it, one after the other, and both see the other's hold. */
  private static void assertUsable(LeaseFile lease) throws Exception {
    lab.await("we can have it again", () -> acquire(lease) == 0);
    assertThat(Refused.codeOf(() -> theirs.acquire(atTheirs(lease), false))).isEqualTo(-243);
    ours.release(lease);
    theirs.acquire(atTheirs(lease), false);
    assertThat(acquire(lease)).isEqualTo(-243);
    theirs.release(atTheirs(lease));
  }

  @Test
  void hungReads() throws Exception {
    LeaseFile lease = resource("hungreads");
    storage.command("read hang");
    assertThat(acquire(lease)).isEqualTo(AIO_TIMEOUT);
    workElsewhere();
    storage.heal();
    assertThat(onDisk(lease).lver()).isZero();
    assertUsable(lease);
  }

  @Test
  void aHungFirstWriteIsNotFollowedByAnother() throws Exception {
    LeaseFile lease = resource("hungfirst");
    storage.command("write hang");
    assertThat(acquire(lease)).isEqualTo(DBLOCK_WRITE);
    // While it may still land nobody here may start again.
    assertThat(acquire(lease)).isEqualTo(-11);
    workElsewhere();
    assertThat(onDisk(lease).lver()).isZero();
    storage.heal();
    assertUsable(lease);
  }

  @Test
  void aHungSecondWriteIsTakenBack() throws Exception {
    LeaseFile lease = resource("hungsecond");
    storage.command("write hang 1 1");
    assertThat(acquire(lease)).isEqualTo(DBLOCK_WRITE);
    workElsewhere();
    theirs.acquire(atTheirs(lease), false); // our value is not on the disk yet
    storage.heal();
    LeaderRecord leader = onDisk(lease);
    lab.await("our retract has landed", () -> ownSector(lease).isReleased());
    assertThat(onDisk(lease)).isEqualTo(leader);
    theirs.release(atTheirs(lease));
    assertUsable(lease);
  }

  private static Dblock ownSector(LeaseFile lease) {
    return AreaFile.read(storage.backing().resolve(lease.name())).host(1).dblock();
  }

  @Test
  void aLeaderThatLandsLateIsTakenBack() throws Exception {
    LeaseFile lease = resource("hungleader");
    storage.command("write hang 2 1"); // both phases pass, the leader hangs, then all is well
    assertThat(acquire(lease)).isEqualTo(AIO_TIMEOUT);
    assertThat(onDisk(lease).lver()).isZero();
    // Another host may commit our value meanwhile (algorithms.md 3.3, 3.6): it must not get the
    // lease together with a leader that names us and lands later.
    int code = Refused.codeOf(() -> theirs.acquire(atTheirs(lease), false));
    assertThat(code).isIn(-243, -244, -245);
    storage.heal();
    lab.await(
        "it is free", () -> Refused.codeOf(() -> theirs.acquire(atTheirs(lease), false)) == 0);
    LeaderRecord leader = onDisk(lease);
    assertThat(leader.ownerId()).isEqualTo(2);
    workElsewhere();
    assertThat(onDisk(lease)).isEqualTo(leader);
    theirs.release(atTheirs(lease));
    assertUsable(lease);
  }

  @Test
  void aHungReleaseIsCompletedLater() throws Exception {
    LeaseFile lease = resource("hungrelease");
    ours.acquire(lease, false);
    storage.command("write hang");
    assertThat(Refused.codeOf(() -> ours.release(lease))).isEqualTo(AIO_TIMEOUT);
    assertThat(acquire(lease)).isEqualTo(-11);
    assertThat(Refused.codeOf(() -> theirs.acquire(atTheirs(lease), false))).isNotZero();
    storage.heal();
    lab.await("it is free on disk", () -> onDisk(lease).isFree());
    assertUsable(lease);
  }

  @Test
  void failingReadsAndWrites() throws Exception {
    LeaseFile lease = resource("eio");
    storage.command("read eio");
    assertThat(acquire(lease)).isEqualTo(-5);
    storage.command("read ok");
    storage.command("write eio");
    assertThat(acquire(lease)).isEqualTo(DBLOCK_WRITE);
    assertThat(onDisk(lease).lver()).isZero();
    storage.heal();
    assertUsable(lease);
  }

  @Test
  void aFailedReleaseIsTriedAgain() throws Exception {
    LeaseFile lease = resource("eiorelease");
    ours.acquire(lease, false);
    storage.command("write eio");
    assertThat(Refused.codeOf(() -> ours.release(lease))).isNotZero();
    storage.heal();
    lab.await("it is free on disk", () -> onDisk(lease).isFree());
    assertUsable(lease);
  }

  @Test
  void hungOpen() throws Exception {
    LeaseFile lease = resource("hungopen");
    storage.command("open hang");
    assertThat(acquire(lease)).isEqualTo(AIO_TIMEOUT);
    workElsewhere();
    storage.heal();
    assertUsable(lease);
  }

  private static AcquireResult create(LeaseFile lease) {
    long begin = System.nanoTime();
    AcquireResult result =
        ours.acquire(
            OurHost.request(lease, false).creating(CreatePolicy.DEFAULT), AcquireOptions.DEFAULT);
    assertThat(Duration.ofNanos(System.nanoTime() - begin)).isLessThan(BOUND);
    return result;
  }

  private static Path newDirectory(String name) throws IOException {
    return Files.createDirectory(storage.mount().resolve(name));
  }

  private static List<String> content(Path dir) {
    try (Stream<Path> files = Files.list(dir)) {
      return files.map(file -> file.getFileName().toString()).toList();
    } catch (IOException e) {
      throw new java.io.UncheckedIOException(e);
    }
  }

  @Test
  void aFullDiskLeavesNothingBehind() throws Exception {
    Path dir = newDirectory("full");
    LeaseFile lease = new LeaseFile(SPACE, "full", dir.resolve("full"));
    storage.command("write enospc");
    Refusal refusal = ((AcquireResult.Refused) create(lease)).refusal();
    assertThat(refusal.code().number()).isEqualTo(-28);
    assertThat(refusal.message()).contains(lease.path().toString());
    assertThat(content(dir)).isEmpty();
    storage.heal();
    OurHost.granted(create(lease));
    ours.release(lease);
    assertUsable(lease);
    assertThat(content(dir)).containsExactly("full");
  }

  @Test
  void aCreationThatHangsEndsCompleteOrNotAtAll() throws Exception {
    Path dir = newDirectory("late");
    LeaseFile lease = new LeaseFile(SPACE, "late", dir.resolve("late"));
    storage.command("write hang");
    Refusal refusal = ((AcquireResult.Refused) create(lease)).refusal();
    assertThat(refusal.code().number()).isEqualTo(AIO_TIMEOUT);
    assertThat(Files.exists(storage.backing().resolve("late/late"))).isFalse();
    workElsewhere();
    storage.heal();
    lab.await(
        "nothing half-made is left",
        () -> content(storage.backing().resolve("late")).stream().allMatch("late"::equals));
    lab.await("we can have it", () -> create(lease) instanceof AcquireResult.Granted);
    ours.release(lease);
    assertUsable(lease);
    assertThat(content(dir)).containsExactly("late");
  }
}
