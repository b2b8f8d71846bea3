// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.lease.FencedHost.Step;
import dev.leasehold.lease.fake.FakeClock;
import dev.leasehold.lease.fake.FakePause;
import dev.leasehold.lease.fake.Host;
import dev.leasehold.lease.fake.Lockspace;
import dev.leasehold.lease.fake.MemStore;
import dev.leasehold.lease.fake.SoloWorld;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A host that is switched off loses its leases, one that lives keeps them. */
class FencedHostTest {
  private static final long RENEWED = 4000;

  private final SoloWorld world = new SoloWorld(5000);
  private final Lockspace lockspace = new Lockspace(world);
  private final FakePause pause = new FakePause(world);
  private final List<Step> steps = new ArrayList<>();
  private final FencedHost fenced =
      new FencedHost(
          new LeaseArea(new MemStore(lockspace.disk, world), 0, Geometry.SECTOR_512),
          Host.SPACE,
          Optional.of(new Member(2, 7)),
          "kvm2",
          Duration.ofSeconds(10),
          new FakeClock(world),
          pause);

  @BeforeEach
  void aHostHasJoined() {
    renewed(1, RENEWED);
  }

  private void renewed(long generation, long timestamp) {
    lockspace.taken("kvm1", generation, timestamp, 10);
  }

  private void run(Duration watched) throws LeaseException {
    fenced.run(List.of(lockspace.record()), watched, steps::add);
  }

  /** Does something once, as soon as a step was made that often. */
  private void after(int made, Runnable action) {
    int[] left = {1};
    pause.during(() -> {
      if (steps.size() == made && left[0]-- == 1) {
        action.run();
      }
    });
  }

  private void assertLives(Duration watched) {
    assertThatThrownBy(() -> run(watched))
        .isInstanceOfSatisfying(
            LeaseException.class, e -> assertThat(e.code()).isEqualTo(ErrorCode.HOSTID_BUSY));
    assertThat(lockspace.record().isFree()).isFalse();
  }

  @Test
  void anUnresponsiveHostIsFreeAfterTwoIntervals() throws Exception {
    long begun = world.now();
    long[] free = new long[1];
    fenced.run(
        List.of(lockspace.record()),
        Duration.ZERO,
        step -> {
          steps.add(step);
          free[0] = step == Step.FREE ? world.now() : free[0];
        });
    assertThat(steps).containsExactly(Step.MARKED, Step.FREE);
    assertThat(Duration.ofNanos(free[0] - begun)).isEqualTo(Duration.ofSeconds(64));
    LeaderRecord record = lockspace.record();
    record.verifyDelta(Host.SPACE);
    assertThat(record.isFree()).isTrue();
    assertThat(record.ownerGeneration()).isEqualTo(1);
    assertThat(record.resourceName()).hasToString("fenced by kvm2");
  }

  @Test
  void whatWasWatchedBeforeCounts() throws Exception {
    long begun = world.now();
    run(Duration.ofMinutes(5));
    assertThat(Duration.ofNanos(world.now() - begun)).isEqualTo(Duration.ofSeconds(64));
  }

  @Test
  void aHostThatRenewsIsLeftAlone() {
    after(0, () -> renewed(1, RENEWED + 20));
    assertLives(Duration.ZERO);
    assertThat(steps).isEmpty();
    assertThat(lockspace.record().resourceName()).hasToString("kvm1");
  }

  /** It has written over the mark: nobody has got anything of it. */
  @Test
  void aRenewalThatWasOnItsWaySavesTheHost() {
    after(1, () -> renewed(1, RENEWED + 20));
    assertLives(Duration.ofMinutes(5));
    assertThat(steps).containsExactly(Step.MARKED);
  }

  @Test
  void aLateWriteAfterThatIsUndone() throws Exception {
    after(2, () -> renewed(1, RENEWED + 20));
    run(Duration.ofMinutes(5));
    assertThat(steps).containsExactly(Step.MARKED, Step.FREE, Step.REVIVED);
    assertThat(lockspace.record().isFree()).isTrue();
  }

  @Test
  void aHostThatHasJoinedAgainIsLeftAlone() throws Exception {
    after(2, () -> renewed(2, 30));
    run(Duration.ofMinutes(5));
    assertThat(steps).containsExactly(Step.MARKED, Step.FREE);
    assertThat(lockspace.record().ownerGeneration()).isEqualTo(2);
    assertThat(lockspace.record().timestamp()).isEqualTo(30);
  }

  /** Its leases may not expire by time, so a free record would not be enough. */
  @Test
  void inTheFormatOfSanlock5ItIsDeclaredDead() throws Exception {
    lockspace.record(record -> record.version(0x00050000));
    run(Duration.ofMinutes(5));
    assertThat(lockspace.record().hasFlag(LeaderRecord.DECLARED_DEAD)).isTrue();
    assertThat(lockspace.record().unused1()).isEqualTo(2 << 16 | 7);
  }

  /** It may have landed late on the delta lease of a host that is cut off and keeps its guests. */
  @Test
  void aClaimIsNotFreed() {
    LeaderRecord claim =
        lockspace
            .record()
            .inLeaseholdFormat(Optional.empty())
            .deltaAcquired(1, Name.of("kvm1"), RENEWED, 10);
    lockspace.record(_ -> claim.toBuilder());
    assertThatThrownBy(() -> run(Duration.ofMinutes(5)))
        .hasMessageContaining("not finished its join");
    assertThat(lockspace.record().isClaim()).isTrue();
    assertThat(steps).isEmpty();
  }
}
