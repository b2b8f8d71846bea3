// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class SystemProgramTest {
  @Test
  void aProgramThatPrintsTooMuchHasFailed() {
    assertThat(SystemProgram.within(300).run("head", "-c", "2M", "/dev/zero").isPresent())
        .isFalse();
  }

  @Test
  void aProgramThatHangsIsEnded() {
    assertThat(SystemProgram.within(1).run("sh", "-c", "echo x; exec sleep 1000")).isEmpty();
    assertThat(SystemProgram.within(300).run("echo", "x")).contains(List.of("x"));
  }
}
