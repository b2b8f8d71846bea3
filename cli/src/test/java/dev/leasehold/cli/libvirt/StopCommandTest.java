// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.record.Request;
import org.junit.jupiter.api.Test;

class StopCommandTest {
  @Test
  void aCancellationCannotBeForced() {
    StopCommand command = new StopCommand();
    command.cancels = true;
    command.force = true;

    assertThatThrownBy(command::kind)
        .isInstanceOf(UsageException.class)
        .hasMessageContaining("exclude each other");
  }

  @Test
  void aCancellationIsSentInsteadOfAStop() throws UsageException {
    StopCommand command = new StopCommand();
    assertThat(command.kind()).isEqualTo(Request.Kind.STOP);
    command.cancels = true;
    assertThat(command.kind()).isEqualTo(Request.Kind.CANCEL);
  }
}
