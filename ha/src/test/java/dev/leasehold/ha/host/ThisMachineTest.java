// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ThisMachineTest {
  @TempDir Path state;

  private String id(String name, String... cards) throws IOException {
    return ThisMachine.of(state, name, Set.of(cards)).id();
  }

  @Test
  void aHostKeepsItsIdIfItIsRenamedOrGetsOtherCards() throws IOException {
    assertThat(ThisMachine.hasId(state)).isFalse();
    String first = id("kvm1", "aa", "bb");
    assertThat(ThisMachine.hasId(state)).isTrue();
    assertThat(id("kvm1.example.org", "bb", "cc")).isEqualTo(first);
    assertThat(id("kvm1", "dd")).isEqualTo(first);
  }

  @Test
  void aCloneGetsItsOwnIdWithItsOwnNameEvenIfItHasRunUnderTheOldOne() throws IOException {
    String first = id("kvm1", "aa");
    var _ = id("kvm1", "dd");
    assertThat(id("kvm2", "dd")).isNotEqualTo(first);
  }

  @Test
  void withoutCardsOnlyTheNameTellsHostsApart() throws IOException {
    assertThat(id("kvm1")).isNotEqualTo(id("kvm2"));
  }
}
