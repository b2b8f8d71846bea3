// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.leasehold.lease.fake.Bench;
import dev.leasehold.lease.fake.FakePause;
import dev.leasehold.lease.fake.Host;
import dev.leasehold.lease.fake.Lockspace;
import dev.leasehold.lease.fake.Lockspace.Joiner;
import dev.leasehold.lease.fake.SoloWorld;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostBitmap;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ModeBlock;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A program that ended leaves its leases to the next one of the same host. */
class ResumeTest {
  private static final Pause NO_WAIT =
      new Pause() {
        @Override
        public boolean sleep(Duration duration) {
          return false;
        }

        @Override
        public boolean isCancelled() {
          return true;
        }
      };

  // --- the lease of a resource -----------------------------------------------------------------

  /** What a program that is killed does not do any more. */
  private static final class Killed extends RuntimeException {
    private static final long serialVersionUID = 1L;
  }

  /** Work with a lease that may end in the middle. */
  private interface Work {
    void run(PaxosLease lease, Host host) throws LeaseException;
  }

  /**
   * Ends a program before its transfer of that number.
   *
   * @return false if the work was done before
   */
  private static boolean killed(Bench bench, PaxosLease lease, int transfer, Work work) {
    int[] count = new int[1];
    bench
        .host
        .store()
        .before(_ -> {
          if (++count[0] == transfer) {
            throw new Killed();
          }
        });
    try {
      work.run(lease, bench.host);
      return false;
    } catch (Killed e) {
      return true;
    } catch (LeaseException e) {
      throw new AssertionError(e);
    }
  }

  private static Host successor(Bench bench) {
    return new Host(bench.world, bench.hosts, 1, 3, bench.disk);
  }

  private static void othersHave(Bench bench, boolean free) {
    bench.hosts.alive(1, 3);
    Host other = bench.live(2);
    AcquireException refused =
        catchThrowableOfType(
            AcquireException.class,
            () -> bench.acquire(other, AcquireTerms.of(HoldMode.EXCLUSIVE)));
    assertThat(refused == null).isEqualTo(free);
  }

  @ParameterizedTest
  @EnumSource
  void whereverAnAcquisitionEndedTheLeaseIsHeldOrFree(HoldMode mode) throws Exception {
    boolean held = false;
    int transfer = 1;
    for (boolean killed = true; killed; transfer++) {
      Bench bench = new Bench();
      killed =
          killed(
              bench,
              bench.host.lease(),
              transfer,
              (lease, host) -> bench.acquire(lease, host, AcquireTerms.of(mode)));
      PaxosLease next = successor(bench).lease();
      Optional<PaxosHold> found = next.resume(mode, NO_WAIT);
      if (found.isEmpty()) {
        assertThat(held).as("what was won is not lost again").isFalse();
        next.takeBack().ifPresent(left -> assertThat(left.attempt()).isEqualTo(DONE));
        othersHave(bench, true);
      } else {
        held = true;
        assertThat(next.hold()).isEqualTo(found);
        othersHave(bench, false);
        assertThat(next.release(ReleaseTerms.PLAIN).attempt()).isEqualTo(DONE);
        othersHave(bench, true);
      }
    }
    assertThat(held).isTrue();
    assertThat(transfer).isGreaterThan(6);
  }

  private static final PendingRelease.Attempt DONE = new PendingRelease.Attempt.Done();

  @ParameterizedTest
  @EnumSource
  void whereverAReleaseEndedItIsFinished(HoldMode mode) throws Exception {
    int transfer = 1;
    for (boolean killed = true; killed; transfer++) {
      Bench bench = new Bench();
      PaxosLease lease = bench.host.lease();
      PaxosHold before = bench.acquire(lease, bench.host, AcquireTerms.of(mode));
      killed = killed(bench, lease, transfer, (of, _) -> of.release(ReleaseTerms.PLAIN).attempt());
      PaxosLease next = successor(bench).lease();
      Optional<PaxosHold> found = next.resume(mode, NO_WAIT);
      if (found.isPresent()) {
        assertThat(found.get().leader()).isEqualTo(before.leader());
        assertThat(found.get().dblock()).isEqualTo(before.dblock());
        assertThat(next.release(ReleaseTerms.PLAIN).attempt()).isEqualTo(DONE);
      } else {
        next.takeBack().ifPresent(left -> assertThat(left.attempt()).isEqualTo(DONE));
      }
      othersHave(bench, true);
    }
    assertThat(transfer).isGreaterThan(2);
  }

  @Test
  void aLeaseThatSomebodyElseHasIsNotResumed() throws Exception {
    Bench bench = new Bench();
    bench.owned(2, 1, 4);
    PaxosLease next = bench.host.lease();
    assertThat(next.resume(HoldMode.EXCLUSIVE, NO_WAIT)).isEmpty();
    assertThat(next.resume(HoldMode.SHARED, NO_WAIT)).isEmpty();
    assertThat(next.takeBack()).isEmpty();
    // Nor one of an earlier join of this host: others may have taken it since.
    bench.owned(1, 2, 5);
    assertThat(next.resume(HoldMode.EXCLUSIVE, NO_WAIT)).isEmpty();
  }

  /** That host gave up before the third one finished its ballot: nobody has the lease alone. */
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void whoSharesALeaseGoesOnBesideAHostThatGaveUp(boolean gaveUp) throws Exception {
    Bench bench = new Bench();
    long next = bench.acquire(HoldMode.SHARED).leader().lver() + 1;
    bench.hosts.alive(2, 1);
    bench.owned(2, 1, next);
    bench.leader(l -> l.writeId(3));
    Dblock proposal = Dblock.phase1(2, next).phase2(2, 1, 77);
    bench.sector(2, gaveUp ? proposal.released() : proposal, ModeBlock.NONE);
    PaxosHold found = successor(bench).lease().resume(HoldMode.SHARED, NO_WAIT).orElseThrow();
    assertThat(found.leader().isFree()).isEqualTo(gaveUp);
  }

  /** The other host has won a ballot, and lost the storage before it could give up. */
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aSharerWaitsForARivalThatOutlivesAnOutage(boolean givesUp) throws Exception {
    Bench bench = new Bench();
    long next = bench.acquire(HoldMode.SHARED).leader().lver() + 1;
    bench.hosts.record(2, 1, 1000, 10);
    LeaderRecord unresponsive =
        bench.hosts.readDelta(2).inLeaseholdFormat(Optional.of(new OutageTerms(80, 980, Set.of())));
    bench.hosts.record(2, unresponsive);
    bench.hosts.scan(2, 5);
    bench.owned(2, 1, next);
    long begun = bench.world.now();
    FakePause pause = new FakePause(bench.world);
    pause.during(() -> {
      long seconds = Duration.ofNanos(bench.world.now() - begun).toSeconds();
      if (seconds >= 300) {
        bench.hosts.record(2, unresponsive.toBuilder().timestamp(1000 + seconds).build());
      }
      if (seconds >= 320 && givesUp) {
        bench.leader(l -> l.timestamp(0));
      }
    });
    PaxosHold found = successor(bench).lease().resume(HoldMode.SHARED, pause).orElseThrow();
    assertThat(found.leader().isFree()).isEqualTo(givesUp);
    assertThat(Duration.ofNanos(bench.world.now() - begun).toSeconds()).isBetween(320L, 370L);
  }

  // --- the host lease --------------------------------------------------------------------------

  private final SoloWorld world = new SoloWorld(5000);
  private final Lockspace lockspace = new Lockspace(world);
  private final Joiner first = lockspace.joiner("host-a");

  private DeltaHold joined() throws LeaseException {
    return first.lease.acquire(ReacquirePolicy.WAIT, first.pause, AreaObserver.NONE);
  }

  private static RenewalResult renew(Joiner joiner) {
    return joiner.lease.renew(HostEvent.NONE, HostBitmap.EMPTY, AreaObserver.NONE);
  }

  @Test
  void theHostLeaseResumesItsGeneration() throws Exception {
    DeltaHold noted = joined();
    world.sleep(Duration.ofSeconds(20));
    RenewalResult.Renewed later = (RenewalResult.Renewed) renew(first);
    world.sleep(Duration.ofSeconds(30));
    Joiner next = lockspace.joiner("host-a");
    DeltaHold resumed = next.lease.resume(noted, Duration.ofSeconds(10));
    assertThat(resumed.member()).isEqualTo(noted.member());
    assertThat(resumed.timestamp()).isEqualTo(later.hold().timestamp());
    assertThat(resumed.bootNanos())
        .isBetween(later.hold().bootNanos() - 1_000_000_000L, later.hold().bootNanos());
    assertThat(next.store.trace()).hasSize(1);
    assertThat(renew(next)).isInstanceOf(RenewalResult.Renewed.class);
    assertThat(lockspace.record().ownerGeneration()).isEqualTo(1);
    assertThat(next.lease.release()).isTrue();
  }

  @Test
  void whoComesTooLateIsToldSo() throws Exception {
    DeltaHold noted = joined();
    world.sleep(Duration.ofSeconds(81));
    Joiner next = lockspace.joiner("host-a");
    assertThat(next.lease.resume(noted, Duration.ofSeconds(10))).isEqualTo(noted);
    assertThat(((RenewalResult.Renewed) renew(next)).late()).isTrue();
  }

  private ErrorCode refused(DeltaHold noted) {
    Joiner next = lockspace.joiner("host-a");
    return catchThrowableOfType(
            LeaseException.class, () -> next.lease.resume(noted, Duration.ofSeconds(10)))
        .code();
  }

  @Test
  void aRecordThatIsNotAsItWasLeftIsNotResumed() throws Exception {
    DeltaHold noted = joined();
    lockspace.record(r -> r.timestamp(0));
    assertThat(refused(noted)).isEqualTo(ErrorCode.RENEW_OWNER);
    lockspace.record(r -> r.timestamp(noted.timestamp() - 1));
    assertThat(refused(noted)).isEqualTo(ErrorCode.RENEW_OWNER);
    lockspace.record(r -> r.timestamp(noted.timestamp()).ownerGeneration(2));
    assertThat(refused(noted)).isEqualTo(ErrorCode.RENEW_OWNER);
    lockspace.record(r -> r.ownerGeneration(1).resourceName(Name.ofOwner("host-b")));
    assertThat(refused(noted)).isEqualTo(ErrorCode.RENEW_OWNER);
    lockspace.record(r -> r.resourceName(Name.ofOwner("host-a")));
    assertThat(lockspace.joiner("host-a").lease.resume(noted, Duration.ofSeconds(10)))
        .isEqualTo(noted);
  }
}
