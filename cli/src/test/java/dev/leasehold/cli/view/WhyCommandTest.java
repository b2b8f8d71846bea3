// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class WhyCommandTest {
  @Test
  void virshStartIsAdvisedOnlyForAGuestThatIsDefinedHere() {
    assertThat(WhyCommand.start("web1", true, true)).isEqualTo("start it: virsh start web1");
    assertThat(WhyCommand.start("web1", false, false))
        .isEqualTo("start it on a host where it is defined");
    assertThat(WhyCommand.start("web1", false, true))
        .doesNotContain("virsh start")
        .endsWith("leasehold guests web1 --xml | virsh define /dev/stdin");
  }
}
