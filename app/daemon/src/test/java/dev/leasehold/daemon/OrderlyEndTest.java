// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.ErrorCode;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** A daemon whose transfer hangs cannot exit, so it must not end for a restart. */
class OrderlyEndTest {
  @Test
  void aRenewalHangsAlsoBeforeItsDeadline() {
    assertThat(OrderlyEnd.hangs(Optional.empty(), 100, 120, 125)).isTrue();
    assertThat(OrderlyEnd.hangs(Optional.empty(), 100, 120, 121)).as("just begun").isFalse();
    assertThat(OrderlyEnd.hangs(Optional.empty(), 120, 120, 135)).as("succeeded").isFalse();
  }

  @Test
  void aRenewalThatFailsAtOnceDoesNotHang() {
    assertThat(OrderlyEnd.hangs(Optional.of(ErrorCode.EIO), 100, 200, 201)).isFalse();
    assertThat(OrderlyEnd.hangs(Optional.of(ErrorCode.AIO_TIMEOUT), 100, 200, 201)).isTrue();
    assertThat(OrderlyEnd.hangs(Optional.of(ErrorCode.EAGAIN), 100, 200, 201)).isTrue();
  }
}
