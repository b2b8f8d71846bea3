// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** The kernel's answers. The kernel itself is asked in testing/lab/selinux.sh. */
class SeLinuxTest {
  @Test
  void refusesWhatIsNotAllowedUnlessTheDomainIsPermissive() {
    assertThat(SeLinux.refuses("200000 ffffffff 0 ffffffff 2 0", 22)).isFalse();
    assertThat(SeLinux.refuses("ffdfffff ffffffff 0 ffffffff 2 0", 22)).isTrue();
    assertThat(SeLinux.refuses("0 ffffffff 0 ffffffff 2 1", 22)).isFalse();
  }
}
