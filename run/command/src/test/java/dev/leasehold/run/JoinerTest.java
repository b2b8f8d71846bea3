// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import org.junit.jupiter.api.Test;

class JoinerTest {
  private static final LeaseException LATE = new LeaseException(ErrorCode.AIO_TIMEOUT, "late");
  private static final LeaseException BUSY = new LeaseException(ErrorCode.EAGAIN, "busy");

  /** Attempts that fail in these ways, then one that succeeds. */
  private static Joiner.Attempt<String> failing(LeaseException... failures) {
    Queue<LeaseException> left = new ArrayDeque<>(List.of(failures));
    return () -> {
      LeaseException failure = left.poll();
      if (failure != null) {
        throw failure;
      }
      return "joined";
    };
  }

  private static String join(int ioTimeout, boolean isUndone, LeaseException... failures)
      throws Exception {
    return Joiner.inTime(ioTimeout, () -> isUndone, failing(failures));
  }

  @Test
  void aBusyMomentIsNoReasonToRefuseTheCommand() throws Exception {
    assertThat(join(1, true, LATE)).isEqualTo("joined");
    assertThatThrownBy(() -> join(1, true, LATE, BUSY)).isSameAs(BUSY);
    assertThatThrownBy(() -> join(1, true, BUSY)).isSameAs(BUSY);
  }

  /** Else two host ids would be taken, and nobody would give back the first. */
  @Test
  void whatTheFirstAttemptHasWrittenMustBeGone() {
    assertThatThrownBy(() -> join(1, false, LATE)).isSameAs(LATE);
  }

  /** Who has waited for ten seconds wants to know. */
  @Test
  void storageThatHangsIsNotWaitedForTwice() {
    assertThatThrownBy(() -> join(10, true, LATE)).isSameAs(LATE);
  }
}
