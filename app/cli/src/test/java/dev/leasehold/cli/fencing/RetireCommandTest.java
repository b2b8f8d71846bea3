// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.fencing;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.record.GuestRecord.End;
import org.junit.jupiter.api.Test;

class RetireCommandTest {
  @Test
  void aGuestWithoutHaThatWasLostIsNotCalledStopped() {
    assertThat(RetireCommand.state(false, End.NONE)).startsWith("was not shut down");
    assertThat(RetireCommand.state(false, End.CRASHED)).startsWith("was not shut down");
    assertThat(RetireCommand.state(false, End.ON_PURPOSE)).isEqualTo("is stopped");
    assertThat(RetireCommand.state(true, End.NONE)).isEqualTo("waits for its failover");
  }
}
