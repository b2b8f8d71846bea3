// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.shutdown;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.outage.OutageView;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.ondisk.ErrorCode;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** A daemon whose transfer hangs cannot exit, so it must not end for a restart. */
class GracefulShutdownTest {
  @Test
  void aRenewalHangsAlsoBeforeItsDeadline() {
    assertThat(GracefulShutdown.hangs(Optional.empty(), 100, 120, 125)).isTrue();
    assertThat(GracefulShutdown.hangs(Optional.empty(), 100, 120, 121)).as("just begun").isFalse();
    assertThat(GracefulShutdown.hangs(Optional.empty(), 120, 120, 135)).as("succeeded").isFalse();
  }

  @Test
  void aRenewalThatFailsAtOnceDoesNotHang() {
    assertThat(GracefulShutdown.hangs(Optional.of(ErrorCode.EIO), 100, 200, 201)).isFalse();
    assertThat(GracefulShutdown.hangs(Optional.of(ErrorCode.AIO_TIMEOUT), 100, 200, 201)).isTrue();
    assertThat(GracefulShutdown.hangs(Optional.of(ErrorCode.EAGAIN), 100, 200, 201)).isTrue();
  }

  private static OutageView view(boolean isOverdue, AnswerKind answer) {
    return new OutageView(
        true,
        List.of(),
        Optional.empty(),
        Duration.ZERO,
        isOverdue,
        isOverdue,
        false,
        false,
        Duration.ZERO,
        Duration.ZERO,
        List.of(new OutageView.WitnessView(2, Optional.of(answer))),
        Optional.empty());
  }

  @Test
  void aFarewellIsReliedOnOnlyInAnOutage() {
    assertThat(GracefulShutdown.reliesOnFarewell(view(true, AnswerKind.FAREWELL))).isTrue();
    assertThat(GracefulShutdown.reliesOnFarewell(view(false, AnswerKind.FAREWELL))).isFalse();
    assertThat(GracefulShutdown.reliesOnFarewell(view(true, AnswerKind.PROMISED))).isFalse();
  }
}
