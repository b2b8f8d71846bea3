// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.leasehold.lease.AcquireTerms.Term;
import dev.leasehold.lease.fake.Bench;
import dev.leasehold.lease.fake.Host;
import dev.leasehold.lease.fake.Op;
import dev.leasehold.lease.fake.TransferOutcome;
import dev.leasehold.ondisk.Dblock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.ModeBlock;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/**
 * A write of the leader record that lands long after it was made brings back a record that is over,
 * and with it a num_hosts that was raised since (docs/spec/algorithms.md 3.13).
 */
class LateLeaderTest {
  private static final AcquireTerms EXCLUSIVE = AcquireTerms.of(HoldMode.EXCLUSIVE);
  private static final AcquireTerms SHARED = AcquireTerms.of(HoldMode.SHARED);
  private static final AcquireTerms RAISING = EXCLUSIVE.with(Term.NEW_NUM_HOSTS, 16);

  private final Bench bench = new Bench();
  private final TransferOutcome.Late late = new TransferOutcome.Late();

  private static boolean isLeader(Op op) {
    return op.write() && op.offset() == 0;
  }

  private static AcquireException refused(Bench bench, Host who, AcquireTerms terms) {
    return catchThrowableOfType(AcquireException.class, () -> bench.acquire(who, terms));
  }

  /**
   * Host 2 loses a ballot to {@code winner}, who is slow to write the leader record. So host 2
   * writes it, and that write hangs. The winner gets on with it, and gives the lease back.
   */
  private void loses(long winner, long lver, long numHosts) {
    bench.hosts.alive(winner, 1);
    Dblock accepted = Dblock.phase1(winner, lver).phase2(winner, 1, 77);
    bench.sector(winner, accepted, ModeBlock.NONE);
    Host loser = bench.live(2);
    loser
        .store()
        .fates(op -> isLeader(op) ? new TransferOutcome.OnCommand(late) : TransferOutcome.DONE);
    assertThat(refused(bench, loser, EXCLUSIVE).code()).isEqualTo(ErrorCode.AIO_TIMEOUT);
    bench.owned(winner, 1, lver);
    bench.leader(l -> l.timestamp(0).numHosts(numHosts));
    bench.sector(winner, accepted.released(), ModeBlock.NONE);
  }

  private void use(Host host, AcquireTerms terms) throws Exception {
    PaxosLease lease = host.lease();
    bench.acquire(lease, host, terms);
    assertThat(lease.release(ReleaseTerms.PLAIN).attempt())
        .isInstanceOf(PendingRelease.Attempt.Done.class);
  }

  private PaxosLease heldBy(long hostId, AcquireTerms terms) throws Exception {
    Host host = bench.live(hostId);
    PaxosLease lease = host.lease();
    assertThat(bench.acquire(lease, host, terms).lver()).isEqualTo(3);
    late.land();
    assertThat(bench.leader().numHosts()).isEqualTo(8);
    return lease;
  }

  @Test
  void aRaisedNumHostsThatIsSetBackHidesNobody() throws Exception {
    loses(1, 1, 8);
    use(bench.live(3), RAISING);
    PaxosLease held = heldBy(12, EXCLUSIVE);
    assertThat(refused(bench, bench.live(4), EXCLUSIVE).code()).isEqualTo(ErrorCode.ACQUIRE_OTHER);
    // The record names the holder again, and has room for it: C hosts look no further than that.
    assertThat(bench.leader().lver()).isEqualTo(3);
    assertThat(bench.leader().ownerId()).isEqualTo(12);
    assertThat(bench.leader().numHosts()).isEqualTo(12);
    held.release(ReleaseTerms.PLAIN).attempt();
    assertThat(bench.acquire(bench.live(4), EXCLUSIVE).lver()).isEqualTo(4);
  }

  @Test
  void norWhereItWasRaisedInTheVeryVersionThatIsBroughtBack() throws Exception {
    use(bench.live(1), EXCLUSIVE);
    loses(3, 2, 16);
    heldBy(12, EXCLUSIVE);
    assertThat(bench.leader().lver()).isEqualTo(2);
    assertThat(refused(bench, bench.live(4), EXCLUSIVE).code()).isEqualTo(ErrorCode.ACQUIRE_OTHER);
  }

  @Test
  void norWhoSharesTheLease() throws Exception {
    loses(1, 1, 8);
    use(bench.live(3), RAISING);
    heldBy(12, SHARED);
    assertThat(refused(bench, bench.live(4), EXCLUSIVE).code()).isEqualTo(ErrorCode.EAGAIN);
  }

  @Test
  void aVersionThatIsOverIsNotTheOneThatIsWanted() {
    // Host 3 has begun a ballot for version 5 and died; then the record of version 1 came back.
    bench.owned(2, 1, 1);
    bench.leader(l -> l.timestamp(0));
    bench.sector(3, Dblock.phase1(2003, 5), ModeBlock.NONE);
    AcquireException e = refused(bench, bench.live(4), EXCLUSIVE.with(Term.WANTED_LVER, 1));
    assertThat(e.code()).isEqualTo(ErrorCode.ACQUIRE_LVER);
  }

  @Test
  void whoLosesLeavesTheRecordToTheWinner() throws Exception {
    Host winner = bench.live(1);
    Host loser = bench.live(2);
    List<AcquireException> lost = new ArrayList<>();
    LeaderRecord[] theirs = new LeaderRecord[1];
    loser.pause().during(() -> bench.leader(theirs[0]));
    winner
        .store()
        .before(op -> {
          if (isLeader(op)) {
            theirs[0] = LeaderRecord.decode(MemorySegment.ofArray(op.content()), 0);
            lost.add(refused(bench, loser, EXCLUSIVE));
          }
        });
    assertThat(bench.acquire(winner, EXCLUSIVE).lver()).isEqualTo(1);
    assertThat(lost)
        .singleElement()
        .extracting(AcquireException::code)
        .isEqualTo(ErrorCode.ACQUIRE_OWNED);
    assertThat(Bench.writes(loser)).noneMatch(w -> w.startsWith("W leader"));
  }
}
