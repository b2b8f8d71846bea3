// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ondisk.ErrorCode;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;

class ProcessLeasesTest {
  @Test
  void aRefusalWithoutAHolderDoesNotSoundLikeAFault() {
    Refusal refusal =
        new Refusal(
            ErrorCode.EEXIST,
            OptionalInt.empty(),
            Optional.empty(),
            "this host's daemon refuses the lease: It exists already (-17)",
            Optional.empty());
    assertThat(ProcessLeases.busy("job", refusal).message())
        .isEqualTo("lease job was in use, and its holder could not be found out");
  }
}
