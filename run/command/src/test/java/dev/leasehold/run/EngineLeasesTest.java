// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Queue;
import org.junit.jupiter.api.Test;

class EngineLeasesTest {
  private static final Refusal LATE = refusal(ErrorCode.AIO_TIMEOUT);
  private static final Refusal HELD = refusal(ErrorCode.ACQUIRE_IDLIVE);
  private static final LeaseHolder SHARER =
      new LeaseHolder(
          7,
          1,
          Optional.of("kvm7"),
          Optional.of(true),
          false,
          HoldMode.SHARED,
          OptionalInt.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          Optional.empty(),
          false);

  private static Refusal refusal(ErrorCode code) {
    return refusal(code, Optional.empty());
  }

  private static Refusal refusal(ErrorCode code, Optional<LeaseHolder> culprit) {
    return new Refusal(code, OptionalInt.empty(), Optional.empty(), "" + code, culprit);
  }

  /** Why the lease is refused if the attempts fail so, one after the other; empty if it is had. */
  private static Optional<Refusal> why(int ioTimeout, Refusal... failures) {
    Queue<Refusal> left = new ArrayDeque<>(List.of(failures));
    return EngineLeases.inTime(ioTimeout, () -> Optional.ofNullable(left.poll()));
  }

  @Test
  void aBusyMomentIsNoReasonToRefuseTheCommand() {
    assertThat(why(1)).isEmpty();
    assertThat(why(1, LATE)).isEmpty();
    assertThat(why(1, refusal(ErrorCode.DBLOCK_READ))).isEmpty();
    assertThat(why(1, LATE, HELD)).contains(HELD);
  }

  @Test
  void whatTheFirstAttemptLeftIsNotTheReason() {
    assertThat(why(1, LATE, refusal(ErrorCode.EAGAIN))).contains(LATE);
    Refusal shared = refusal(ErrorCode.EAGAIN, Optional.of(SHARER));
    assertThat(why(1, LATE, shared)).contains(shared);
  }

  @Test
  void aLeaseThatIsHeldIsNotAskedForTwice() {
    assertThat(why(1, HELD)).contains(HELD);
    assertThat(why(10, LATE)).contains(LATE);
  }
}
