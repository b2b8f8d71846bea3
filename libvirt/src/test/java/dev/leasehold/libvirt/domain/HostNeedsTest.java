// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** The hardware with which a trial guest is defined and undefined. */
class HostNeedsTest {
  @Test
  void theHardwareDoesNotNameTheStateOfTheTpm() {
    String xml =
        """
        <domain><devices><tpm model='tpm-crb'>
          <backend type='emulator'><source type='dir' path='/share/tpm/web'/></backend>
        </tpm></devices></domain>
        """;
    assertThat(HostNeeds.parse(xml).orElseThrow().hardware())
        .contains("tpm-crb", "emulator")
        .doesNotContain("/share/tpm/web");
  }
}
