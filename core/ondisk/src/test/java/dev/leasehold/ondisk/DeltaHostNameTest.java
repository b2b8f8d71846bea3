// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class DeltaHostNameTest {
  private static final String RANDOM = "01234567-89ab-cdef-0123-456789abcdef.";

  @Test
  void aWholeNameStandsOnlyForItself() {
    DeltaHostName name = DeltaHostName.in(RANDOM + "kvm1");

    assertThat(name.standsFor("KVM1")).isTrue();
    assertThat(name.standsFor("kvm10")).isFalse();
    assertThat(name.standsFor("kvm")).isFalse();
  }

  @Test
  void aCutNameStandsForEachHostThatWouldBeCutToIt() {
    DeltaHostName name = DeltaHostName.in(RANDOM + "hypervisor");

    assertThat(name.standsFor("hypervisor01")).isTrue();
    assertThat(name.standsFor("Hypervisor02.example.org")).isTrue();
    assertThat(name.standsFor("hyper")).isFalse();
    assertThat(name.standsFor("hypervisxr01")).isFalse();
  }
}
