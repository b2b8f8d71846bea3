// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.leases.Announcements.Announcement;
import dev.leasehold.libvirt.leases.Announcements.Stage;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** What the next daemon reads is what this one wrote. */
class GuestMemoTest {
  private static Announcement saved(Wanted wanted, Stage stage) {
    return new Announcement(wanted, Optional.empty(), stage);
  }

  @Test
  void disksAndLeaseElementsComeBackAsTheyWere() {
    List<Announcement> announced =
        List.of(
            saved(new Wanted.Disk("/srv/a b%\n.raw", false), Stage.GRANTED),
            saved(new Wanted.Element("/leases/e", "LS", "e", true), Stage.RELEASED));
    assertThat(GuestMemo.decode(GuestMemo.encode(announced))).isEqualTo(announced);
    assertThat(GuestMemo.decode("")).isEmpty();
  }

  @Test
  void linesAndWordsOfOtherVersionsAreSkipped() {
    assertThat(GuestMemo.decode("volume 17\ndisk \ndisk %zz true\ndisk %2Fa false 0 0 LS a \n"))
        .containsExactly(saved(new Wanted.Disk("/a", false), Stage.GRANTED));
  }
}
