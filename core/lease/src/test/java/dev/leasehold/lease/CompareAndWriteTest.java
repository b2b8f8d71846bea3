// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.leasehold.lease.fake.FakeHosts;
import dev.leasehold.lease.fake.Golden;
import dev.leasehold.lease.fake.Host;
import dev.leasehold.lease.fake.Lockspace;
import dev.leasehold.lease.fake.MemDisk;
import dev.leasehold.lease.fake.Op;
import dev.leasehold.lease.fake.SoloWorld;
import dev.leasehold.lease.fake.TransferOutcome;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostBitmap;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Areas that are written by COMPARE AND WRITE (docs/spec/sanlock-5.md 4). */
class CompareAndWriteTest {
  private static final String RECORDED = "sanlock-5/caw_res_";

  /** The clock of the recorded host. */
  private final SoloWorld world = new SoloWorld(0xdcc);

  private final FakeHosts hosts = new FakeHosts(world);

  private static String sectors(MemDisk disk, int first, int count) {
    byte[] bytes = new byte[count * 512];
    MemorySegment.copy(disk.bytes(), first * 512L, MemorySegment.ofArray(bytes), 0, bytes.length);
    return HexFormat.of().formatHex(bytes);
  }

  private static void assertSame(MemDisk disk, String recorded) {
    assertThat(sectors(disk, 0, 8)).isEqualTo(sectors(Golden.disk(RECORDED + recorded), 0, 8));
  }

  private Host host(long hostId, MemDisk disk) {
    hosts.alive(hostId, 1);
    return new Host(world, hosts, hostId, 1, disk);
  }

  private static PaxosHold acquire(PaxosLease lease, Host host, HoldMode mode)
      throws AcquireException {
    return lease.acquire(AcquireTerms.of(mode), host.pause(), OwnerWait.Listener.SILENT);
  }

  private static LeaderRecord leader(MemDisk disk) {
    return LeaderRecord.decode(disk.bytes(), 0);
  }

  private static AcquireException refused(Host host, HoldMode mode) {
    return catchThrowableOfType(AcquireException.class, () -> acquire(host.lease(), host, mode));
  }

  @Test
  void anExclusiveLeaseHasTheBytesOfSanlock5() throws Exception {
    MemDisk disk = Golden.disk(RECORDED + "init.hex");
    Host one = host(1, disk);
    PaxosLease lease = one.lease();
    acquire(lease, one, HoldMode.EXCLUSIVE);
    assertSame(disk, "ex_host1.hex");
    assertThat(lease.release(ReleaseTerms.PLAIN).attempt())
        .isInstanceOf(PendingRelease.Attempt.Done.class);
    assertSame(disk, "ex_released.hex");
  }

  @Test
  void sharingAndConvertingHaveTheBytesOfSanlock5() throws Exception {
    MemDisk disk = Golden.disk(RECORDED + "init.hex");
    Name name = Name.of("RES2");
    leader(disk).toBuilder().resourceName(name).build().encode(disk.bytes(), 0);
    Host one = host(1, disk);
    Host two = host(2, disk);
    PaxosLease ours = one.lease(name, Geometry.SECTOR_512);
    PaxosLease theirs = two.lease(name, Geometry.SECTOR_512);
    acquire(ours, one, HoldMode.SHARED);
    world.sleep(Duration.ofSeconds(1));
    acquire(theirs, two, HoldMode.SHARED);
    assertSame(disk, "sh_hosts12.hex");

    AcquireException refused =
        catchThrowableOfType(
            AcquireException.class,
            () -> ours.convertToExclusive(false, one.pause(), OwnerWait.Listener.SILENT));
    assertThat(refused.code()).isEqualTo(ErrorCode.EAGAIN);
    assertThat(ours.hold().orElseThrow().mode()).isEqualTo(HoldMode.SHARED);
    assertThat(leader(disk).isFree()).isTrue();

    theirs.release(ReleaseTerms.PLAIN).attempt();
    ours.convertToExclusive(false, one.pause(), OwnerWait.Listener.SILENT);
    assertSame(disk, "converted_ex.hex");
    ours.convertToShared(Optional.empty(), one.pause());
    assertThat(acquire(theirs, two, HoldMode.SHARED).mode()).isEqualTo(HoldMode.SHARED);
  }

  @Test
  void whoIsSecondSeesTheFirst() {
    MemDisk disk = Golden.disk(RECORDED + "init.hex");
    Host one = host(1, disk);
    Host two = host(2, disk);
    one.store()
        .before(op -> {
          if (op.write() && leader(disk).isFree()) {
            takeOn(two);
          }
        });
    AcquireException refused = refused(one, HoldMode.EXCLUSIVE);
    assertThat(refused.code()).isEqualTo(ErrorCode.ACQUIRE_IDLIVE);
    assertThat(leader(disk).ownerId()).isEqualTo(2);
  }

  private static void takeOn(Host host) {
    try {
      acquire(host.lease(), host, HoldMode.EXCLUSIVE);
    } catch (AcquireException e) {
      throw new AssertionError(e);
    }
  }

  /** It sees the lease free, and somebody has shared it when it writes. */
  @Test
  void aSharerIsNotOverlooked() {
    MemDisk disk = Golden.disk(RECORDED + "init.hex");
    Host one = host(1, disk);
    Host two = host(2, disk);
    boolean[] done = {false};
    one.store()
        .before(op -> {
          if (op.write() && !done[0]) {
            done[0] = true;
            try {
              acquire(two.lease(), two, HoldMode.SHARED);
            } catch (AcquireException e) {
              throw new AssertionError(e);
            }
          }
        });
    AcquireException refused = refused(one, HoldMode.EXCLUSIVE);
    assertThat(refused.code()).isEqualTo(ErrorCode.EAGAIN);
    assertThat(leader(disk).isFree()).isTrue();
  }

  @Test
  void aWriteThatLandsTooLateIsTakenBack() {
    MemDisk disk = Golden.disk(RECORDED + "init.hex");
    Host one = host(1, disk);
    one.store()
        .fates(op ->
            op.write() ? new TransferOutcome.Slow(Duration.ofSeconds(25)) : TransferOutcome.DONE);
    AcquireException refused = refused(one, HoldMode.EXCLUSIVE);
    assertThat(refused.code()).isEqualTo(ErrorCode.AIO_TIMEOUT);
    world.sleep(Duration.ofSeconds(30));
    assertThat(leader(disk).isFree()).isFalse();
    one.store().fates(op -> TransferOutcome.DONE);
    assertThat(refused.retract().orElseThrow().attempt())
        .isInstanceOf(PendingRelease.Attempt.Done.class);
    assertThat(leader(disk).isFree()).isTrue();
  }

  /** Our sector looks empty as long as the write is on its way. */
  @Test
  void aMarkOfASharerThatLandsTooLateIsTakenBack() {
    MemDisk disk = Golden.disk(RECORDED + "init.hex");
    Host one = host(1, disk);
    Host two = host(2, disk);
    one.store()
        .fates(op ->
            op.write() && op.offset() > 0
                ? new TransferOutcome.Slow(Duration.ofSeconds(15))
                : TransferOutcome.DONE);
    AcquireException refused = refused(one, HoldMode.SHARED);
    assertThat(refused.code()).isEqualTo(ErrorCode.AIO_TIMEOUT);
    world.sleep(Duration.ofSeconds(30));
    one.store().fates(op -> TransferOutcome.DONE);
    refused.retract().ifPresent(PendingRelease::attempt);
    assertThatCode(() -> acquire(two.lease(), two, HoldMode.EXCLUSIVE)).doesNotThrowAnyException();
  }

  @Test
  void aDeviceThatCannotDoItIsNamed() {
    Host one = host(1, Golden.disk(RECORDED + "init.hex"));
    one.store().fates(op -> op.write() ? TransferOutcome.fails(95) : TransferOutcome.DONE);
    AcquireException refused = refused(one, HoldMode.EXCLUSIVE);
    assertThat(refused.code()).isEqualTo(ErrorCode.CAW_IOCTL);
    assertThat(refused).hasMessageContaining("/mem").hasMessageContaining("COMPARE AND WRITE");
    assertThat(refused.retract()).as("nothing was written").isEmpty();
  }

  // --- the lockspace ---------------------------------------------------------------------------

  private Lockspace lockspace() {
    Lockspace space = new Lockspace(world);
    space.record(r -> r.version(0x00050000).flags(0x18));
    return space;
  }

  @Test
  void aFreeHostIdIsJoinedAtOnce() throws Exception {
    Lockspace space = lockspace();
    Lockspace.Joiner joiner = space.joiner("host-a");
    long start = world.now();
    joiner.lease.acquire(ReacquirePolicy.WAIT, joiner.pause, AreaObserver.NONE);
    assertThat(world.now()).isEqualTo(start);
    assertThat(joiner.store.trace().stream().filter(Op::write)).hasSize(1);
    assertThat(joiner.lease.renew(HostEvent.NONE, HostBitmap.EMPTY, AreaObserver.NONE))
        .isInstanceOf(RenewalResult.Renewed.class);
    assertThat(joiner.lease.release()).isTrue();
    assertThat(space.record().isFree()).isTrue();
  }

  /** Sanlock 5.1.1 takes it, and then the leases of the living host. */
  @Test
  void theHostIdOfALivingHostIsNotTaken() {
    Lockspace space = lockspace();
    space.taken("host-b", 4, 999, 10);
    world.later(Duration.ofSeconds(19), () -> space.record(r -> r.timestamp(1019)));
    Lockspace.Joiner joiner = space.joiner("host-a");
    LeaseException refused =
        catchThrowableOfType(
            LeaseException.class,
            () -> joiner.lease.acquire(ReacquirePolicy.WAIT, joiner.pause, AreaObserver.NONE));
    assertThat(refused.code()).isEqualTo(ErrorCode.HOSTID_BUSY);
    assertThat(joiner.store.trace()).noneMatch(Op::write);
  }

  @Test
  void ofTwoThatJoinOnlyOneHasTheHostId() {
    Lockspace space = lockspace();
    Lockspace.Joiner joiner = space.joiner("host-a");
    joiner.store.before(op -> {
      if (op.write()) {
        space.taken("host-b", 1, 2000, 10);
      }
    });
    LeaseException refused =
        catchThrowableOfType(
            LeaseException.class,
            () -> joiner.lease.acquire(ReacquirePolicy.WAIT, joiner.pause, AreaObserver.NONE));
    assertThat(refused.code()).isEqualTo(ErrorCode.HOSTID_BUSY);
    assertThat(space.record().resourceName()).isEqualTo(Name.ofOwner("host-b"));
  }
}
