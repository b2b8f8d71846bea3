// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fence;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fence.FenceAttempts.Result;
import org.junit.jupiter.api.Test;

class FenceAttemptsTest {
  private final FenceAttempts attempts = new FenceAttempts();
  private long now;

  /** Makes an attempt that fails, and returns false if none was allowed. */
  private boolean fail(long lastRenewal) {
    now += FenceAttempts.PAUSE.toNanos();
    boolean isAllowed = attempts.begin(lastRenewal, now);
    if (isAllowed) {
      attempts.end(Result.FAILED, now);
    }
    return isAllowed;
  }

  @Test
  void aHostThatHasSurvivedThreeStallsGetsThreeAttemptsWhenItDies() {
    for (long lastRenewal : new long[] {100, 200, 300, 400, 400, 400}) {
      assertThat(fail(lastRenewal)).isTrue();
    }
    assertThat(fail(400)).isFalse();
  }

  @Test
  void aHostThatWasGivenUpIsFencedInItsNextStall() {
    assertThat(attempts.begin(100, now)).isTrue();
    attempts.end(Result.REFUSED, now);

    assertThat(fail(100)).isFalse();
    assertThat(fail(200)).isTrue();
  }

  @Test
  void aFailureAtOnceIsNotRepeatedAndLeavesAllLaterAttempts() {
    assertThat(attempts.begin(100, now)).isTrue();
    attempts.end(Result.FAILED_AT_ONCE, now);

    assertThat(attempts.mayTryAtOnce(100)).isFalse();
    assertThat(attempts.mayTryAtOnce(200)).isTrue();
    for (int i = 0; i < FenceAttempts.MAX_FAILURES; i++) {
      assertThat(fail(100)).isTrue();
    }
  }

  @Test
  void attemptsNeitherOverlapNorFollowAtOnce() {
    assertThat(attempts.begin(100, now)).isTrue();
    assertThat(attempts.begin(200, now)).isFalse();
    attempts.end(Result.NOT_COUNTED, now);
    assertThat(attempts.begin(200, FenceAttempts.PAUSE.toNanos() - 1)).isFalse();
    assertThat(attempts.begin(200, FenceAttempts.PAUSE.toNanos())).isTrue();
  }
}
