// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** Another host's clock counts 1,000 s more than ours until a pause. */
class PauseDetectorTest {
  private static final long SECOND = 1_000_000_000L;
  private static final LeaderRecord FREE =
      LeaderRecord.freshDelta(Name.of("LS"), Geometry.SECTOR_512, 10);

  private final PauseDetector pauses = new PauseDetector();
  private OptionalLong before = OptionalLong.empty();

  private long missedSeconds(long second, LeaderRecord seen) {
    long missed = pauses.observe(seen, before, second * SECOND + 5);
    before = OptionalLong.of(second * SECOND);
    return missed / SECOND;
  }

  private static LeaderRecord joined(LeaderRecord before, long timestamp) {
    return before.deltaAcquired(2, Name.of("b"), timestamp, 10);
  }

  private static LeaderRecord renewed(LeaderRecord before, long timestamp) {
    return before.deltaRenewed(timestamp, 10, HostEvent.NONE);
  }

  @Test
  void aMemberOfLongStandingProvesAPause() {
    LeaderRecord first = joined(FREE, 1010);
    assertThat(missedSeconds(20, first)).isZero();
    assertThat(missedSeconds(40, renewed(first, 1030))).isZero();
    assertThat(missedSeconds(60, renewed(first, 1050))).isZero();
    assertThat(missedSeconds(80, renewed(first, 1270))).isBetween(180L, 220L);
  }

  @Test
  void aMemberThatHasJustComeBackProvesItToo() {
    LeaderRecord old = joined(FREE, 910);
    assertThat(missedSeconds(20, old)).isZero();
    assertThat(missedSeconds(40, old.deltaReleased())).isZero();
    LeaderRecord again = joined(old.deltaReleased(), 1050);
    assertThat(missedSeconds(60, again)).isZero();
    assertThat(missedSeconds(80, renewed(again, 1270))).isBetween(180L, 220L);
  }

  @Test
  void nothingIsKnownOfWhenTheFirstRecordWasMade() {
    LeaderRecord first = joined(FREE, 1010);
    assertThat(missedSeconds(20, first)).isZero();
    assertThat(missedSeconds(40, renewed(first, 1230))).isZero();
  }

  @Test
  void anOlderContentOfTheSectorProvesNothing() {
    LeaderRecord first = joined(FREE, 1010);
    assertThat(missedSeconds(20, first)).isZero();
    assertThat(missedSeconds(40, renewed(first, 1030))).isZero();
    assertThat(missedSeconds(60, first)).isZero();
    assertThat(missedSeconds(80, renewed(first, 1270))).isZero();
  }
}
