// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.lockspace.HostIdChooser.Slot;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;

class HostIdChooserTest {
  private static LeaderRecord claim(long hostId) {
    return LeaderRecord.freshDelta(Lab.NAME, Geometry.SECTOR_512, 10)
        .inLeaseholdFormat(Optional.empty())
        .deltaAcquired(hostId, Name.ofOwner("kvm" + hostId), 5, 10);
  }

  /** A claim is waited for much longer than the record of a member. */
  @Test
  void aStaleClaimIsTakenOverOnlyIfNothingElseIsStale() {
    LeaderRecord member = claim(2).deltaRenewed(6, 10, HostEvent.NONE);
    List<Slot> slots =
        List.of(
            new Slot(1, HostIdChooser.Use.HELD, claim(1)),
            new Slot(2, HostIdChooser.Use.HELD, member));
    HostIdChooser chooser = new HostIdChooser(AutoHostId.ANY, new Random(1));
    assertThat(chooser.nextStale(slots, slots, Set.of())).hasValue(2);
    chooser.busy(2);
    assertThat(chooser.nextStale(slots, slots, Set.of())).hasValue(1);
  }
}
