// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ShellWordTest {
  @ParameterizedTest
  @ValueSource(strings = {"kvm7", "kvm-7.example.org", "rack_2", "3f"})
  void aUsualNameOfAHostStays(String name) {
    assertThat(ShellWord.ofHost(name, 9, Stream.of("kvm1", name))).isEqualTo(name);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"", "12", "-y", "kvm7; reboot", "$(reboot)", "`reboot`", "kvm7\nreboot", "kvm7\n"})
  void anyOtherIsLeftOutForTheHostId(String name) {
    assertThat(ShellWord.ofHost(name, 9, Stream.of("kvm1", name))).isEqualTo("9");
  }

  @Test
  void aNameThatTwoHostIdsHaveOrNoneIsLeftOutForTheHostId() {
    assertThat(ShellWord.ofHost("kvm7", 9, Stream.of("kvm7", "KVM7"))).isEqualTo("9");
    assertThat(ShellWord.ofHost("kvm7", 9, Stream.of("kvm1"))).isEqualTo("9");
  }

  @Test
  void theShellTakesAWordAsItIs() {
    assertThat(ShellWord.of("web1")).isEqualTo("web1");
    assertThat(ShellWord.of("web 1")).isEqualTo("'web 1'");
    assertThat(ShellWord.of("$(reboot)")).isEqualTo("'$(reboot)'");
    assertThat(ShellWord.of("a'; reboot '")).isEqualTo("'a'\\''; reboot '\\'''");
    assertThat(ShellWord.of("")).isEqualTo("''");
  }
}
