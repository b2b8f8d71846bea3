// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.leases;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

/** What the next daemon reads is what this one wrote. */
class GuestMemoTest {

  @Test
  void disksAndLeaseElementsComeBackAsTheyWere() {
    List<Wanted> announced =
        List.of(
            new Wanted.Disk("/srv/a b%\n.raw", false),
            new Wanted.Element("/leases/e", "LS", "e", true));
    assertThat(GuestMemo.decode(GuestMemo.encode(announced))).isEqualTo(announced);
    assertThat(GuestMemo.decode("")).isEmpty();
  }

  @Test
  void linesAndWordsOfOtherVersionsAreSkipped() {
    assertThat(GuestMemo.decode("volume 17\ndisk \ndisk %zz true\ndisk %2Fa false 0 0 LS a \n"))
        .containsExactly(new Wanted.Disk("/a", false));
  }
}
