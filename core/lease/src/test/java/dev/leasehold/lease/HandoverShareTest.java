// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.fake.Bench;
import dev.leasehold.lease.fake.Host;
import dev.leasehold.lease.fake.TransferOutcome;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.ModeBlock;
import java.time.Duration;
import java.util.Optional;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Host 1 is the destination of a migration, and host 2 is its source, which holds version 1. {@link
 * InterleavingTest} tries the other orders of their transfers.
 */
class HandoverShareTest {
  private static final AcquireTerms EXCLUSIVE = AcquireTerms.of(HoldMode.EXCLUSIVE);
  private static final AcquireTerms HANDOVER =
      AcquireTerms.of(HoldMode.SHARED).with(Term.HANDOVER, 1);

  private final Bench bench = new Bench();
  private final Host source = bench.live(2);
  private final Host rival = bench.live(3);
  private final PaxosLease atSource = source.lease();
  private final PaxosLease atDestination = bench.host.lease();

  @BeforeEach
  void theSourceHoldsTheLease() throws Exception {
    bench.hosts.alive(1, 3);
    bench.acquire(atSource, source, EXCLUSIVE);
  }

  private void handOver() throws AcquireException {
    atSource.convertToShared(Optional.empty(), source.pause());
  }

  /** Lets the source make only the first of its two writes. */
  private void handOverWithoutFreeingTheLeader() {
    source
        .store()
        .fates(
            op -> op.write() && op.offset() == 0 ? TransferOutcome.fails(5) : TransferOutcome.DONE);
    assertThat(refusal(this::handOver)).isEqualTo(ErrorCode.EIO);
    assertThat(bench.leader().isFree()).isFalse();
  }

  private void convertBack() throws AcquireException {
    atSource.convertToExclusive(false, source.pause(), OwnerWait.Listener.SILENT);
  }

  private PaxosHold take() throws AcquireException {
    return bench.acquire(atDestination, bench.host, HANDOVER);
  }

  private static ErrorCode refusal(ThrowingCallable call) {
    return catchThrowableOfType(AcquireException.class, call).code();
  }

  /**
   * Runs {@code action} when the destination has seen the handover and is about to write its mark.
   */
  private void beforeTheMark(ThrowingCallable action) {
    bench
        .host
        .store()
        .before(op -> {
          if (op.write()) {
            bench.host.store().before(_ -> {});
            assertThatCode(action).doesNotThrowAnyException();
          }
        });
  }

  private void assertRefusedWithoutAMark() {
    assertThat(refusal(this::take)).isEqualTo(ErrorCode.ACQUIRE_IDLIVE);
    assertThat(bench.sector(1).mode().isShared()).isFalse();
  }

  @Test
  void needsOneWriteOfEachHost() throws Exception {
    int before = Bench.writes(source).size();
    handOverWithoutFreeingTheLeader();
    assertThat(Bench.writes(source).get(before)).endsWith("RELEASED SHARED");
    assertThat(take().lver()).isEqualTo(1);
    assertThat(bench.writes())
        .containsExactly("W host 1: lver 2 mbal 2001 bal 0 owner 0/0/0 SHARED");
    assertThat(bench.host.pause().waits()).isEmpty();
  }

  @Test
  void noticesALateHandoverSoon() throws Exception {
    long begun = bench.world.now();
    bench.world.later(Duration.ofSeconds(1), this::handOverWithoutFreeingTheLeader);
    assertThat(take().lver()).isEqualTo(1);
    assertThat(Duration.ofNanos(bench.world.now() - begun)).isLessThan(Duration.ofMillis(1100));
  }

  @Test
  void keepsTheSourceAndRivalsOutUntilItIsReleased() throws Exception {
    handOver();
    take();
    assertThat(refusal(this::convertBack)).isEqualTo(ErrorCode.EAGAIN);
    atSource.release(ReleaseTerms.PLAIN).attempt();
    assertThat(refusal(() -> bench.acquire(rival, EXCLUSIVE))).isEqualTo(ErrorCode.EAGAIN);
    atDestination.release(ReleaseTerms.PLAIN).attempt();
    assertThat(bench.sector(1).dblock().lver()).as("the trace of the share").isEqualTo(2);
    assertThat(bench.acquire(rival, EXCLUSIVE).mode()).isEqualTo(HoldMode.EXCLUSIVE);
  }

  @Test
  void becomesExclusiveInTheNextVersion() throws Exception {
    handOver();
    take();
    atSource.release(ReleaseTerms.PLAIN).attempt();
    PaxosHold hold =
        atDestination.convertToExclusive(false, bench.host.pause(), OwnerWait.Listener.SILENT);
    assertThat(hold.lver()).isEqualTo(2);
  }

  @Test
  void aMarkThatAnExclusiveOwnerHasNotClearedIsNoHandover() {
    bench.sector(2, bench.sector(2).dblock(), ModeBlock.shared(1));
    assertRefusedWithoutAMark();
    assertThat(bench.writes()).isEmpty();
  }

  @Test
  void givesWayToASourceThatHasConvertedBack() throws Exception {
    handOver();
    beforeTheMark(this::convertBack);
    assertRefusedWithoutAMark();
  }

  @Test
  void givesWayToAWinnerWhoseLeaderRecordALateWriteHasSetBack() throws Exception {
    handOver();
    LeaderRecord handedOver = bench.leader();
    beforeTheMark(() -> {
      atSource.release(ReleaseTerms.PLAIN).attempt();
      bench.acquire(rival, EXCLUSIVE);
      bench.leader(handedOver);
    });
    assertRefusedWithoutAMark();
  }

  @Test
  void givesWayToAWinnerWhoseDblockWasErased() throws Exception {
    handOver();
    beforeTheMark(() -> {
      convertBack();
      bench.sector(2, Dblock.EMPTY, ModeBlock.NONE);
    });
    assertRefusedWithoutAMark();
  }

  @Test
  void holdsABallotIfAReaderComesBetween() throws Exception {
    handOver();
    beforeTheMark(() -> bench.acquire(rival, AcquireTerms.of(HoldMode.SHARED)));
    assertThat(take().lver()).isEqualTo(3);
  }

  @Test
  void neverOverwritesAValueThatItHasAccepted() throws Exception {
    handOver();
    bench.sector(1, Dblock.phase1(2001, 2).phase2(3, 1, 77), ModeBlock.NONE);
    assertRefusedWithoutAMark();
    assertThat(bench.leader().ownerId()).isEqualTo(3);
  }

  @Test
  void retractsAMarkThatLandsLate() throws Exception {
    handOver();
    TransferOutcome.Late late = new TransferOutcome.Late();
    bench
        .host
        .store()
        .fates(op -> op.write() ? new TransferOutcome.OnCommand(late) : TransferOutcome.DONE);
    PendingRelease retract =
        catchThrowableOfType(AcquireException.class, this::take).retract().orElseThrow();
    bench.host.store().fates(_ -> TransferOutcome.DONE);
    late.land();
    assertThat(bench.sector(1).mode().isShared()).isTrue();
    retract.attempt();
    assertThat(bench.sector(1).mode().isShared()).isFalse();
  }

  @Test
  void aRestartedDaemonDoesNotTakeAStalledSourceForARival() throws Exception {
    handOverWithoutFreeingTheLeader();
    take();
    PaxosHold resumed =
        bench.host.lease().resume(HoldMode.SHARED, bench.host.pause()).orElseThrow();
    assertThat(resumed.leader().isFree()).isTrue();
  }
}
