// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.fencing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.Failure;
import dev.leasehold.ha.record.GuestRecord.End;
import java.util.List;
import org.junit.jupiter.api.Test;

class RetireCommandTest {
  @Test
  void severalHostIdsOfOneNameAreFencedOnlyIfEachIsConfirmed() throws Failure {
    assertThat(RetireCommand.operandToFence("kvm2", List.of(2L), true)).isEqualTo("kvm2");
    assertThat(RetireCommand.operandToFence("kvm2", List.of(2L, 3L), false)).isEqualTo("2");
    assertThatThrownBy(() -> RetireCommand.operandToFence("kvm2", List.of(2L, 3L), true))
        .hasMessageContaining("the name kvm2 has the host ids 2, 3");
  }

  @Test
  void aGuestWithoutHaThatWasLostIsNotCalledStopped() {
    assertThat(RetireCommand.state(false, End.NONE)).startsWith("was not shut down");
    assertThat(RetireCommand.state(false, End.CRASHED)).startsWith("was not shut down");
    assertThat(RetireCommand.state(false, End.ON_PURPOSE)).isEqualTo("is stopped");
    assertThat(RetireCommand.state(true, End.NONE)).isEqualTo("waits for its failover");
  }
}
