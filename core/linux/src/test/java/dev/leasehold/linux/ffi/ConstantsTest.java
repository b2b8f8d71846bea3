// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import org.junit.jupiter.api.Test;

class ConstantsTest {

  @Test
  void knowsTheTwoProcessorsByAllTheirNames() {
    assertThat(Architecture.of("amd64")).isEqualTo(Architecture.X86_64);
    assertThat(Architecture.of("x86_64")).isEqualTo(Architecture.X86_64);
    assertThat(Architecture.of("aarch64")).isEqualTo(Architecture.AARCH64);
    assertThat(Architecture.of("arm64")).isEqualTo(Architecture.AARCH64);
  }

  @Test
  void refusesAProcessorWhoseConstantsItDoesNotKnow() {
    assertThatExceptionOfType(UnsupportedOperationException.class)
        .isThrownBy(() -> Architecture.of("riscv64"))
        .withMessageContaining("riscv64");
  }

  @Test
  void describesErrorsByNameOrNumber() {
    assertThat(Errno.describe(Errno.EIO)).isEqualTo("EIO, input/output error");
    assertThat(Errno.describe(4095)).isEqualTo("errno 4095");
  }
}
