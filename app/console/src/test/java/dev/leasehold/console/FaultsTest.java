// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.ErrorCode;
import org.junit.jupiter.api.Test;

class FaultsTest {
  private static final ErrorCode CODE = ErrorCode.LEADER_MAGIC;

  @Test
  void theSubjectAndTheRemedyAreSaidOnce() {
    String expected = "/leases/a: no lockspace here\n" + CODE.remedy() + " (LEADER_MAGIC)";
    assertThat(Faults.words("/leases/a", CODE, "no lockspace here")).isEqualTo(expected);
    assertThat(Faults.words("/leases/a", CODE, "/leases/a: no lockspace here; " + CODE.remedy()))
        .isEqualTo(expected);
  }
}
